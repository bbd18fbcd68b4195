// Suggests the words of SQL, and the labels, fields and values of the logs.

import type { Completion, CompletionContext, CompletionResult } from "@codemirror/autocomplete";
import type { Caller } from "../../api/http";
import { rangeParameters, readFields, readLabels, readRows } from "../../api/logs";
import type { TopField } from "../../api/types";
import { logfmtKeys } from "../../lines/fields";
import { shorten } from "../../lines/summary";
import { columnOf, quoteName, quoteText, selectionOf } from "../../sql/text";
import { COLUMNS, FUNCTIONS, KEYWORDS } from "../../sql/tokens";
import { tenant } from "../../state/session";
import { formatShort } from "../../time/format";
import { MINUTE, type Range } from "../../time/range";
import { type Place, placeOf } from "./place";

/** The server reads every line for a list of fields, so they come from the end of a long range. */
const SAMPLE_LENGTH = 15 * MINUTE;
/** As many as Explore reads at first. */
const SAMPLE_ROWS = 200;
/** The most that the server returns. */
const MAX_VALUES = 100;
const NAME = /^[\p{L}\w@]*$/u;
const FIRST_WORDS = [
  "SELECT",
  "DISTINCT",
  "CASE",
  "WHEN",
  "CAST",
  "EXTRACT",
  "INTERVAL",
  "NOT",
  "NULL",
  "TRUE",
  "FALSE",
];

const words = (labels: string[]): Completion[] => labels.map((label) => ({ label }));

const OPTIONS = {
  statement: words(["SELECT", "WITH", "EXPLAIN"]),
  table: words(["logs"]),
  keyword: KEYWORDS.map((label) => ({
    label: ["GROUP", "ORDER", "PARTITION"].includes(label) ? `${label} BY` : label,
    boost: ["FROM", "WHERE", "AND", "GROUP", "ORDER", "LIMIT"].includes(label) ? 1 : 0,
  })),
  expression: [
    ...COLUMNS.map((label) => ({ label, detail: "column", boost: 2 })),
    ...FUNCTIONS.map((label) => ({ label, detail: "function", apply: `${label}(` })),
    ...words(FIRST_WORDS),
  ],
};

export function completeWords(context: CompletionContext): CompletionResult | null {
  const place = placeAt(context);
  if (!place || place.kind === "value") return null;
  return { from: place.from, options: OPTIONS[place.kind], validFor: NAME };
}

export async function completeFromLogs(
  context: CompletionContext,
  range: Range,
): Promise<CompletionResult | null> {
  const place = placeAt(context);
  if (place?.kind !== "expression" && place?.kind !== "value") return null;
  const controller = new AbortController();
  context.addEventListener("abort", () => controller.abort());
  const caller = { tenant: tenant.peek(), signal: controller.signal };
  const source = { query: selectionOf(context.state.doc.toString(), place.from), range };
  try {
    const names = await namesOf(source);
    if (place.kind !== "value") return { from: place.from, options: nameOptions(names), validFor: NAME };
    const options = await valueOptions(caller, source, names, place);
    return { from: place.from, options, validFor: place.isQuoted ? /^[^']*$/ : /^$/ };
  } catch {
    // Run shows the errors that matter.
    return null;
  }
}

/** A list opens by itself only inside a word or a text. */
function placeAt({ state, pos, explicit }: CompletionContext): Place | undefined {
  const place = placeOf(state.doc.toString(), pos);
  const hasStarted =
    place?.kind === "value"
      ? place.isQuoted
      : /[\p{L}\w@."]/u.test(state.sliceDoc(Math.max(pos - 1, 0), pos));
  return explicit || hasStarted ? place : undefined;
}

/** The lines that suggestions come from. */
interface Source {
  query: string;
  range: Range;
}

interface Names {
  labels: string[];
  fields: TopField[];
  /** The range that the fields come from. */
  sample: Range;
}

let cached: { key: string; names: Promise<Names> } | undefined;

/** Each word of a statement needs the same names, so their request outlives a suggestion. */
function namesOf(source: Source): Promise<Names> {
  const caller = { tenant: tenant.peek() };
  const key = JSON.stringify([caller, source]);
  if (cached?.key !== key) cached = { key, names: readNames(caller, source) };
  return cached.names;
}

async function readNames(caller: Caller, { query, range }: Source): Promise<Names> {
  const end = { start: Math.max(range.start, range.end - SAMPLE_LENGTH), end: range.end };
  const [labels, fields] = await Promise.all([
    readLabels(caller, range).catch(() => []),
    readFieldPaths(caller, query, end),
  ]);
  if (fields.length > 0 || end.start === range.start) return { labels, fields, sample: end };
  return { labels, fields: await readFieldPaths(caller, query, range), sample: range };
}

/** SQL needs the keys as lines spell them. The server lists these only for JSON, so those of logfmt come from the newest lines. */
async function readFieldPaths(caller: Caller, query: string, range: Range): Promise<TopField[]> {
  try {
    const [{ fields }, { rows }] = await Promise.all([
      readFields(caller, query, range, { limit: 1 }),
      readRows(caller, { query, ...rangeParameters(range), limit: SAMPLE_ROWS }),
    ]);
    const keys = new Map(rows.flatMap(({ line }) => logfmtKeys(line)));
    return fields.map((field) => ({
      ...field,
      jsonPath: field.jsonPath ?? keys.get(field.name)?.split("."),
    }));
  } catch {
    // A limit can refuse these requests, and the labels still help.
    return [];
  }
}

function nameOptions({ labels, fields }: Names): Completion[] {
  const details = new Map<string, string>();
  for (const field of fields)
    details.set(columnOf(field), field.sources.join(", ").replace("stream", "label"));
  for (const label of labels) details.set(quoteName(label), "label");
  return [...details]
    .filter(([label]) => !COLUMNS.includes(label))
    .map(([label, detail]) => ({ label, detail, boost: 1, apply: replacing(label, '"') }));
}

async function valueOptions(
  caller: Caller,
  source: Source,
  names: Names,
  { name, isQuoted }: Place & { kind: "value" },
): Promise<Completion[]> {
  const option = (value: string) => ({
    label: shorten(value, 200),
    apply: replacing(quoteText(value).slice(isQuoted ? 1 : 0), "'"),
  });
  const label = names.labels.find((label) => label === name || quoteName(label) === name);
  if (label) return (await readLabels(caller, source.range, label)).map(option);

  const field =
    names.fields.find((field) => columnOf(field) === name)?.name ??
    (name === "level" ? "detected_level" : "");
  if (!field) return [];
  const { fields } = await readFields(caller, source.query, names.sample, {
    field: [field],
    limit: MAX_VALUES,
  });
  return (fields[0]?.values ?? []).map(({ value, rows }, index) => ({
    ...option(value),
    detail: formatShort(rows),
    boost: -index,
  }));
}

/** Also replaces the closing quote that the editor has put after the cursor. */
function replacing(insert: string, quote: string): Completion["apply"] {
  return (view, _, from, to) => {
    const end = view.state.sliceDoc(to, to + 1) === quote ? to + 1 : to;
    view.dispatch({ changes: { from, to: end, insert }, selection: { anchor: from + insert.length } });
  };
}
