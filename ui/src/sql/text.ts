// Reads and writes statements of SQL.

import type { TopField } from "../api/types";
import { innerLogQuery } from "../logql/edit";
import { ALL_SERVICES, kindOf, selectorOf } from "../logql/text";
import type { View } from "../state/view";
import { durationText, isoTime, parseTime, type Range, stepFor } from "../time/range";
import { COLUMNS, isKeyword, tokensOf } from "./tokens";

/** Ten screens of rows, and far below the 10,000 that the server allows. */
const FIRST_ROWS = 500;
/** As many as the histogram has. */
const FIRST_BUCKETS = 60;

export function firstWord(statement: string): string {
  const first = tokensOf(statement).find(({ kind, text }) => kind !== "comment" && text !== "(");
  return first?.text.toUpperCase() ?? "";
}

/** The view that runs a text that can be LogQL or SQL. */
export function viewOf(text: string): Partial<View> {
  // The history also has misspelt statements. LogQL that reads lines has a selector.
  const isSql =
    /^(SELECT|WITH|EXPLAIN)$/.test(firstWord(text)) || (kindOf(text) === "words" && !text.includes("{"));
  return isSql ? statementView(text) : { q: text };
}

/** A statement with a start of its own brings its time range along. */
export function statementView(sql: string): Partial<View> {
  const from = startOf(sql, Date.now());
  return { lang: "sql", sql, ...(from && { from, to: "now" }) };
}

export function quoteText(text: string): string {
  return `'${text.replaceAll("'", "''")}'`;
}

export function quoteName(name: string): string {
  // The server's parser knows `SELECT TOP 10`.
  const isReserved = isKeyword(name) || name.toLowerCase() === "top";
  return /^[a-z_]\w*$/i.test(name) && !isReserved ? name : `"${name.replaceAll('"', '""')}"`;
}

/** The expression for a field that the server lists under its name in LogQL. */
export function columnOf({ name, jsonPath }: Pick<TopField, "name" | "jsonPath">): string {
  const path = jsonPath ?? [name.replace(/_extracted$/, "")];
  const [key = ""] = path;
  // A label, metadata or a column of the same name would win.
  const isHidden =
    name === `${key}_extracted` || (COLUMNS.includes(key) && key !== "level" && key !== "message");
  return isHidden && path.length === 1 ? `field(${quoteText(key)})` : path.map(quoteName).join(".");
}

/** Lists the lines of a log query, or counts those of a metric query over time. */
export function statementFor(query: string, columns: string[], range: Range): string {
  const selection = kindOf(query) === "metric" ? innerLogQuery(query) : query;
  if (!selection) return "";
  const source =
    selection === ALL_SERVICES ? ["FROM logs"] : ["FROM logs", `WHERE logql(${quoteText(selection)})`];
  if (selection === query) {
    const names = new Set(["timestamp", "level", ...columns.map(quoteName), "message"]);
    return [`SELECT ${[...names].join(", ")}`, ...source, `ORDER BY timestamp DESC LIMIT ${FIRST_ROWS}`].join(
      "\n",
    );
  }
  const labels = /\bby\s*\(([\w\s,]*)\)/.exec(query)?.[1]?.match(/\w+/g) ?? [];
  const keys = ["time", ...labels.map(quoteName)].join(", ");
  return [
    `SELECT ${timeBucket(range)} AS ${keys}, count(*) AS lines`,
    ...source,
    `GROUP BY ${keys} ORDER BY time`,
  ].join("\n");
}

export function timeBucket(range: Range): string {
  return `time(${durationText(stepFor(range, FIRST_BUCKETS))})`;
}

/** A log query for the lines that the statement is about. The text around `cursor` is unfinished, and does not count. */
export function selectionOf(statement: string, cursor: number): string {
  const tokens = tokensOf(statement);
  const found = tokens.flatMap(({ kind, from, text }, index) => {
    if (kind !== "text" || (from < cursor && cursor <= from + text.length)) return [];
    const value = text.slice(1, -1).replaceAll("''", "'");
    const before = `${tokens[index - 2]?.text}${tokens[index - 1]?.text}`;
    if (before.toLowerCase() === "logql(") return [value];
    return before === "service_name=" ? [selectorOf({ service_name: value })] : [];
  });
  return (found.length === 1 && found[0]) || ALL_SERVICES;
}

const LOWER_BOUND =
  /(?:timestamp|@t) (?:>=?|between) (?:now \( \) - (?:interval ')?(\d+ ?[a-z]\w*)|(?:timestamp )?'(\d{4}-[^']*)')/gi;

/** The earliest start that the statement gives itself, as in `timestamp > now() - 6h`, in the form of the view's `from`. */
export function startOf(statement: string, now: number): string | undefined {
  const code = tokensOf(statement)
    .filter(({ kind }) => kind !== "comment")
    .map(({ text }) => text)
    .join(" ");
  const starts = [...code.matchAll(LOWER_BOUND)].flatMap(([, age, date = ""]) => {
    const relative =
      age && `now-${age.toLowerCase().replace(/ ?(second|minute|hour|day|week)s?/, (_, unit) => unit[0])}`;
    const time = parseTime(relative ?? date, now, true);
    return time === undefined ? [] : [{ time, from: relative ?? isoTime(time) }];
  });
  return starts.sort((a, b) => a.time - b.time)[0]?.from;
}
