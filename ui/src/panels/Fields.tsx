// The fields beside the rows. Their names come from the first rows, and their values from the whole range.

import { signal } from "@preact/signals";
import { useMemo, useState } from "preact/hooks";
import { type Row, readFields } from "../api/logs";
import type { TopField } from "../api/types";
import { presentRange, type Search } from "../explore/search";
import { fieldsOf } from "../lines/fields";
import { shorten } from "../lines/summary";
import { filterOn, type Source, withAllValues } from "../logql/edit";
import { Button, Icon } from "../parts/Button";
import { Problem, Warnings } from "../parts/Problem";
import { isNarrow } from "../state/preferences";
import { useResource } from "../state/resource";
import { tenant } from "../state/session";
import { formatCount, formatShort, plural } from "../time/format";
import { ColumnButton } from "./ColumnButton";
import styles from "./Fields.module.css";
import { applyFilter, toggleFilter } from "./filter";

/** Typing finds the others. */
const LISTED_FIELDS = 200;
/** The fields of one odd line would crowd the list. */
const MIN_SHARE = 0.01;
const FIRST_VALUES = 10;
/** The most that the server returns. */
const MAX_VALUES = 100;

const openFields = signal<string[]>([]);
tenant.subscribe(() => {
  openFields.value = ["service_name"];
});

/** The places in which the rows on the screen have each field. One filter must cover them all. */
export const knownSources = new Map<string, Source[]>();

interface FieldsProps {
  search: Search;
  sample?: Row[];
  waits: boolean;
  onClose(): void;
}

export function Fields({ search, sample, waits, onClose }: FieldsProps) {
  const [typed, setTyped] = useState("");
  const [listedAllFor, setListedAllFor] = useState<Search>();
  const listsAll = listedAllFor === search;
  const all = useResource(
    (caller) => readFields(caller, search.query, presentRange(search), { limit: 1 }),
    [search],
    {
      waits: !listsAll,
    },
  );
  const counted = listsAll && !all.isLoading ? all.data : undefined;
  const showsRare = listsAll || typed !== "";
  const names = useMemo(
    () => listNames(sample ?? [], counted?.fields ?? [], showsRare),
    [sample, counted, showsRare],
  );
  const shown = [...new Set(["service_name", ...names, ...openFields.value])]
    .filter((name) => name.toLowerCase().includes(typed.toLowerCase()))
    .slice(0, LISTED_FIELDS);

  return (
    <aside class={styles.fields} aria-label="Fields">
      <div class={styles.top}>
        <input
          aria-label="Find a field"
          placeholder="Find a field"
          value={typed}
          onInput={(event) => setTyped(event.currentTarget.value)}
        />
        {isNarrow.value && <Button kind="quiet" icon="close" label="Close the fields" onClick={onClose} />}
      </div>
      <ul>
        {shown.map((name, index) => (
          <Field
            key={name}
            name={name}
            search={search}
            waits={waits}
            startsGroup={!isLabel(name) && isLabel(shown[index - 1] ?? "")}
          />
        ))}
      </ul>
      {listsAll && <Problem error={all.error} retry={all.reload} />}
      {counted?.incomplete && (
        <Warnings texts={["The lines have too many fields. Add a filter to list the others."]} />
      )}
      {!counted && sample && sample.length > 0 && (
        <Button
          isSmall
          kind="quiet"
          class={styles.more}
          disabled={listsAll}
          onClick={() => setListedAllFor(search)}
        >
          {listsAll && !all.error ? "Reading the range…" : "Find rarer fields"}
        </Button>
      )}
    </aside>
  );
}

/** Labels first, then the other fields, each by name: the list keeps its order from query to query. */
function listNames(sample: Row[], counted: TopField[], showsRare: boolean): string[] {
  knownSources.clear();
  const rows = new Map<string, number>();
  for (const { name, source } of sample.flatMap(fieldsOf)) {
    rows.set(name, (rows.get(name) ?? 0) + 1);
    const sources = knownSources.get(name) ?? [];
    if (source && source !== "stage" && !sources.includes(source))
      knownSources.set(name, [...sources, source]);
  }
  for (const { name, sources } of counted) knownSources.set(name, sources);
  // The histogram has the levels.
  const isListed = (name: string) => name !== "detected_level";
  const isCommon = (name: string) => showsRare || (rows.get(name) ?? 0) >= sample.length * MIN_SHARE;
  return [...knownSources.keys()]
    .filter(isListed)
    .filter(isCommon)
    .sort((a, b) => Number(isLabel(b)) - Number(isLabel(a)) || a.localeCompare(b));
}

function isLabel(name: string): boolean {
  return knownSources.get(name)?.includes("stream") ?? false;
}

interface FieldProps {
  name: string;
  search: Search;
  waits: boolean;
  startsGroup: boolean;
}

function Field({ name, search, waits, startsGroup }: FieldProps) {
  const isOpen = openFields.value.includes(name);
  function toggle() {
    openFields.value = isOpen
      ? openFields.value.filter((other) => other !== name)
      : [...openFields.value, name];
  }
  return (
    <li class={startsGroup ? styles.groupStart : undefined}>
      <div class={styles.line}>
        <button type="button" class={styles.name} aria-expanded={isOpen} onClick={toggle}>
          <Icon name={isOpen ? "down" : "right"} />
          <span class="cut">{name}</span>
        </button>
        <ColumnButton name={name} />
      </div>
      {isOpen && <Values name={name} search={search} waits={waits} />}
    </li>
  );
}

function Values({ name, search, waits }: { name: string; search: Search; waits: boolean }) {
  const [limit, setLimit] = useState(FIRST_VALUES);
  // The other values stay in the list after one is chosen, so that one click switches between them.
  const query = useMemo(() => withAllValues(search.query, name), [search.query, name]);
  const counts = useResource(
    (caller) => readFields(caller, query, presentRange(search), { field: [name], limit }),
    [search, limit],
    { waits },
  );
  const field = counts.data?.fields[0];
  const most = field?.values[0]?.rows ?? 1;
  const hasMore = field && field.values.length < (field.cardinality ?? Number.POSITIVE_INFINITY);
  return (
    <div class={styles.values} aria-busy={counts.isLoading && !waits}>
      <Problem error={counts.error} retry={counts.reload} />
      <Warnings texts={counts.data?.warnings} />
      {counts.data && !field && <p class="muted">No line has it.</p>}
      {field?.values.map(({ value, rows }) => (
        <Value key={value} field={field} value={value} rows={rows} share={rows / most} query={search.query} />
      ))}
      {field && field.maxError > 0 && (
        <p class="muted">Counts can be {formatCount(field.maxError)} too low.</p>
      )}
      {hasMore && limit < MAX_VALUES && (
        <Button isSmall kind="quiet" onClick={() => setLimit(MAX_VALUES)}>
          {field.cardinality ? `More of ${plural(field.cardinality, "value")}` : "More values"}
        </Button>
      )}
    </div>
  );
}

interface ValueProps {
  field: TopField;
  value: string;
  rows: number;
  share: number;
  query: string;
}

function Value({ field: { name, sources }, value, rows, share, query }: ValueProps) {
  const text = shorten(value, 200);
  const isIncluded = useMemo(() => filterOn(query, name, value) === "includes", [query, name, value]);
  return (
    <div class={styles.line}>
      <button
        type="button"
        class={styles.value}
        style={{ "--share": `${share * 100}%` }}
        title={`${text}: ${plural(rows, "line")}`}
        aria-pressed={isIncluded}
        onClick={() => toggleFilter({ name, value, sources, excludes: false })}
      >
        <span class="cut grow">{text}</span> <span class="muted">{formatShort(rows)}</span>
      </button>
      <Button
        isSmall
        kind="quiet"
        icon="minus"
        label={`Exclude ${name} ${text}`}
        onClick={() => applyFilter({ name, value, sources, excludes: true })}
      />
    </div>
  );
}
