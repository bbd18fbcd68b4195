// One row: its line, its fields, and the lines around it.

import { useState } from "preact/hooks";
import type { Caller } from "../api/http";
import { type Row, readRows } from "../api/logs";
import { presentRange, type Search } from "../explore/search";
import { type Field, fieldsOf, isStructured } from "../lines/fields";
import { levelOf, SHOWN_LENGTH, shorten, toneOf, visible } from "../lines/summary";
import { rewritesRows, searchedTexts } from "../logql/edit";
import { isIdField, searchId } from "../logql/text";
import { Button } from "../parts/Button";
import { Marked, markPattern } from "../parts/Marked";
import { Badge, Link } from "../parts/Parts";
import { Problem } from "../parts/Problem";
import { copy } from "../parts/Toast";
import { isUtc } from "../state/preferences";
import { useResource } from "../state/resource";
import { tenant } from "../state/session";
import { absolute, sharedLink, view } from "../state/view";
import { formatCount, formatNanos } from "../time/format";
import { MINUTE, millisOf, type Range } from "../time/range";
import { ColumnButton } from "./ColumnButton";
import { knownSources } from "./Fields";
import { applyFilter } from "./filter";
import styles from "./Panels.module.css";
import { SidePanel } from "./SidePanel";
import { Surroundings, useSurroundings } from "./Surroundings";

/** The other lines of a request lie this close to any one of them, even if the range is narrower. */
const REQUEST_MARGIN = 5 * MINUTE;
/** A row of a tail is looked for among so many rows with its timestamp. */
const SAME_TIME_ROWS = 1000;

/** Without `row`, the view's cursor names a row that is not in the list. */
export function Details({ search, row: listed, onClose }: { search: Search; row?: Row; onClose(): void }) {
  const isFromTail = listed !== undefined && !listed.cursor;
  const stored = useResource(
    async (caller) => (isFromTail ? findStored(caller, search.query, listed) : undefined),
    [isFromTail && listed],
  );
  const known = isFromTail ? (stored.isLoading ? undefined : stored.data) : listed;
  const cursor = known?.cursor ?? view.value.row;
  // Filters and neighbours need the line and the labels as they are stored.
  const isRewritten = rewritesRows(search.query);
  const surroundings = useSurroundings(search, cursor, isRewritten ? undefined : known);
  const fetched = surroundings.data?.cursor === cursor ? surroundings.data : undefined;
  const original = fetched?.row && { ...fetched.row, parsed: known?.parsed };
  const row = isRewritten && cursor ? original : (known ?? listed ?? original);
  const level = row ? levelOf(row) : "";

  function copyLink() {
    const range = row ? including(presentRange(search), row, 1) : presentRange(search);
    void copy(sharedLink(tenant.value, range, { row: cursor, panel: "" }), "a link to this line");
  }

  const heading = (
    <>
      <h2 class={styles.time}>{row ? formatNanos(row.time, isUtc.value) : "Line"}</h2>
      <span class="cut grow">{level && <Badge tone={toneOf(level)}>{shorten(level, 20)}</Badge>}</span>
      <Button
        isSmall
        kind="quiet"
        icon="copy"
        label="Copy the line"
        onClick={() => row && copy(row.line, "the line")}
      />
      <Button
        isSmall
        kind="quiet"
        icon="link"
        label="Copy a link to this line"
        disabled={!cursor}
        onClick={copyLink}
      />
    </>
  );
  return (
    <SidePanel name="Details" heading={heading} onClose={onClose}>
      <div class={styles.scroller}>
        <Problem error={stored.error} retry={stored.reload} />
        {!row && fetched && <p>This line has been deleted, has expired, or is hidden from you.</p>}
        {row && <Content key={cursor} row={row} search={search} />}
      </div>
      {cursor && <Surroundings {...surroundings} />}
    </SidePanel>
  );
}

/** A tail sends no cursor, and does not tell labels from metadata. */
async function findStored(caller: Caller, query: string, tailed: Row): Promise<Row | undefined> {
  const end = String(BigInt(tailed.time) + 1n);
  const { rows } = await readRows(caller, { query, start: tailed.time, end, limit: SAME_TIME_ROWS });
  const hasLabels = (row: Row) =>
    Object.entries(row.labels).every(([name, value]) => tailed.labels[name] === value);
  return rows.find((row) => row.line === tailed.line && hasLabels(row));
}

function including(range: Range, row: Row, margin: number): Range {
  const time = millisOf(row.time);
  return { start: Math.min(range.start, time - margin), end: Math.max(range.end, time + margin) };
}

function Content({ row, search }: { row: Row; search: Search }) {
  const fields = fieldsOf(row);
  const isOuter = ({ source }: Field) => source === "stream" || source === "metadata";
  const groups = {
    Fields: fields.filter((field) => !isOuter(field)),
    Metadata: fields.filter(({ source }) => source === "metadata"),
    Labels: fields.filter(({ source }) => source === "stream"),
  };
  const requestRange = including(search.range, row, REQUEST_MARGIN);
  // Such a line is easier to read as a table, so that comes first.
  const hasOnlyFields = groups.Fields.length > 0 && isStructured(row.line);
  const line = (
    <div class={styles.line}>
      <LongText text={row.line} marks={markPattern(searchedTexts(search.query))} />
    </div>
  );
  return (
    <>
      {!hasOnlyFields && line}
      {Object.entries(groups).map(
        ([title, members]) =>
          members.length > 0 && (
            <section key={title}>
              <h3>{title}</h3>
              <ul>
                {members.map((field) => (
                  <FieldLine key={field.name} field={field} requestRange={requestRange} />
                ))}
              </ul>
            </section>
          ),
      )}
      {hasOnlyFields && (
        <section>
          <h3>Line</h3>
          {line}
        </section>
      )}
    </>
  );
}

function FieldLine({ field, requestRange }: { field: Field; requestRange: Range }) {
  const { name, value, source } = field;
  const sources = source ? [...new Set([source, ...(knownSources.get(name) ?? [])])] : [];
  const filter = (excludes: boolean) => () => applyFilter({ name, value, sources, excludes });
  const idName = name.replace(/_extracted$/, "");
  return (
    <li class={styles.field}>
      <span class="muted">{shorten(name, 200)}</span>
      {isIdField(idName) && value.length <= 200 ? (
        <Link
          to={{ q: searchId(value, idName), ...absolute(requestRange), order: "oldest", live: "", panel: "" }}
          title="Show all lines with this id, from all services"
        >
          <code>{visible(value)}</code>
        </Link>
      ) : (
        <LongText text={value} />
      )}
      <span class={styles.fieldButtons}>
        {source && (
          <Button isSmall kind="quiet" icon="plus" label={`Include ${name}`} onClick={filter(false)} />
        )}
        {source && (
          <Button isSmall kind="quiet" icon="minus" label={`Exclude ${name}`} onClick={filter(true)} />
        )}
        <ColumnButton name={name} />
        <Button isSmall kind="quiet" icon="copy" label={`Copy ${name}`} onClick={() => copy(value, name)} />
      </span>
    </li>
  );
}

/** The fields below a long text stay in reach. */
function LongText({ text, marks }: { text: string; marks?: RegExp }) {
  const [isWhole, setWhole] = useState(false);
  const isLong = text.length > SHOWN_LENGTH;
  return (
    <div>
      <pre>
        <Marked text={isWhole ? visible(text) : shorten(text)} pattern={marks} />
      </pre>
      {isLong && (
        <Button isSmall onClick={() => setWhole(!isWhole)}>
          {isWhole ? "Show less" : `Show all ${formatCount(text.length)} characters`}
        </Button>
      )}
    </div>
  );
}
