// The fields of a row, under the names that LogQL's `json` and `logfmt` give them.

import type { Row } from "../api/logs";
import type { Source } from "../logql/edit";

export interface Field {
  name: string;
  value: string;
  /** Arrays of JSON have none: LogQL makes no label of them. */
  source?: Source;
}

/** Like the server's limit on the fields of one answer. It bounds the work for a hostile line. */
const MAX_FIELDS = 1000;
const MAX_NAME_LENGTH = 1024;

const STRING = String.raw`"[^"\\]*(?:\\.[^"\\]*)*"`;
const JSON_TOKEN = new RegExp(String.raw`${STRING}|[{}[\]]|[^\s"{}[\],:]+`, "g");
const LOGFMT_PAIR = new RegExp(String.raw`\s*(?:([^\s="]+)=(${STRING}|[^\s="]*)(?!\S)|${STRING}|\S+)`, "gy");

const cache = new WeakMap<Row, Field[]>();

/** The fields of the line come first, then those of stages, metadata and labels. */
export function fieldsOf(row: Row): Field[] {
  const cached = cache.get(row);
  if (cached) return cached;
  const outer = [...entries(row.metadata, "metadata"), ...entries(row.labels, "stream")];
  const taken = new Map(outer.map(({ name, value }) => [name, value]));
  const inner = new Map<string, Field>();
  for (const field of parseLine(row.line)) {
    // A tail sends the results of parsers among its labels, so there the line wins.
    if (row.cursor && taken.get(field.name) === field.value) continue;
    if (row.cursor && taken.has(field.name)) field.name += "_extracted";
    if (!inner.has(field.name)) inner.set(field.name, field);
  }
  for (const field of entries(row.parsed, "stage")) {
    const isRepeated =
      inner.has(field.name) || taken.get(field.name.replace(/_extracted$/, "")) === field.value;
    if (!isRepeated && !field.name.startsWith("__error")) inner.set(field.name, field);
  }
  const fields = [...inner.values(), ...outer.filter(({ name }) => !inner.has(name))];
  cache.set(row, fields);
  return fields;
}

export function fieldValue(row: Row, name: string): string {
  return fieldsOf(row).find((field) => field.name === name)?.value ?? "";
}

export function parseLine(line: string): Field[] {
  return (isJsonObject(line) ? parseJson(line) : parseLogfmt(line)).filter(
    ({ name, value }) => name && value,
  );
}

/** Whether the line has nothing but fields. An access log that ends in `duration=3` has more. */
export function isStructured(line: string): boolean {
  return isJsonObject(line) || [...line.matchAll(LOGFMT_PAIR)].every(([, key]) => key);
}

/** The keys of a line of logfmt as it spells them, by their names in LogQL: `user_id` can be `user.id`. */
export function logfmtKeys(line: string): [string, string][] {
  const pairs = isJsonObject(line) ? [] : [...line.matchAll(LOGFMT_PAIR)].slice(0, MAX_FIELDS);
  return pairs.flatMap(([, key]): [string, string][] => (key ? [[labelName("", key), key]] : []));
}

function entries(labels: Record<string, string> | undefined, source: Source): Field[] {
  return Object.entries(labels ?? {}).map(([name, value]) => ({ name, value, source }));
}

function isJsonObject(line: string): boolean {
  try {
    return /^\s*\{/.test(line) && JSON.parse(line) !== null;
  } catch {
    return false;
  }
}

/** Works on tokens, because `JSON.parse` rounds large numbers such as ids and nanoseconds. */
function parseJson(line: string): Field[] {
  const fields: Field[] = [];
  const prefixes: string[] = [];
  let name: string | undefined;
  const array = { depth: 0, start: 0 };
  for (const { 0: token, index } of line.matchAll(JSON_TOKEN)) {
    if (fields.length === MAX_FIELDS) break;
    if (token === "[" && array.depth++ === 0) array.start = index;
    if (token === "]" && --array.depth === 0) {
      fields.push({ name: name ?? "", value: line.slice(array.start, index + 1) });
    } else if (array.depth > 0) {
      continue;
    } else if (token === "{") {
      prefixes.push(name ?? "");
    } else if (token === "}") {
      prefixes.pop();
    } else if (name === undefined) {
      name = labelName(prefixes.at(-1) ?? "", JSON.parse(token));
      continue;
    } else if (token !== "null") {
      fields.push({ name, value: token.startsWith('"') ? JSON.parse(token) : token, source: "json" });
    }
    name = undefined;
  }
  return fields;
}

function parseLogfmt(line: string): Field[] {
  const fields: Field[] = [];
  for (const [, key, text = ""] of line.matchAll(LOGFMT_PAIR)) {
    if (fields.length === MAX_FIELDS) break;
    if (key) fields.push({ name: labelName("", key), value: unquoted(text), source: "logfmt" });
  }
  return fields;
}

function unquoted(text: string): string {
  try {
    return text.startsWith('"') ? JSON.parse(text) : text;
  } catch {
    return text.slice(1, -1);
  }
}

/** `user` and `e-mail` make `user_e_mail`. */
function labelName(prefix: string, key: string): string {
  const part = key.trim().replace(/[^a-zA-Z0-9]/gu, "_");
  const separator = part && (prefix || /^\d/.test(part)) ? "_" : "";
  return (prefix + separator + part).slice(0, MAX_NAME_LENGTH);
}
