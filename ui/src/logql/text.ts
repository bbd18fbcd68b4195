// Writes LogQL: strings, searches for plain words, and counts.

import { durationText } from "../time/range";

/** The server gives each pushed stream a `service_name`. */
export const ALL_SERVICES = '{service_name=~".+"}';

const RANGE_FUNCTIONS = "count bytes sum avg min max first last stddev stdvar quantile absent"
  .split(" ")
  .map((name) => `${name}_over_time`)
  .concat("rate", "bytes_rate", "rate_counter");
const AGGREGATIONS = "sum avg min max count topk bottomk approx_topk stddev stdvar sort sort_desc".split(" ");
export const FUNCTIONS = [...RANGE_FUNCTIONS, ...AGGREGATIONS, "label_replace", "vector"];

const METRIC_START = new RegExp(`^(${FUNCTIONS.join("|")})\\s*(\\(|(by|without)\\s*\\()`, "i");
/** Comments and parentheses before the first token. */
const PRELUDE = /^(\s|\(|#.*\n)*/;
const ID_FIELD = /(trace|request|correlation|req)_?id$|^traceparent$/i;
const KEYWORD =
  /^(by|without|bool|on|ignoring|group_left|group_right|or|and|unless|offset|json|logfmt|regexp|pattern|unpack|unwrap|line_format|label_format|decolorize|drop|keep)$/i;
/** An optional minus, and then `name=value`, a quoted phrase, or words joined by `OR`. */
const SEARCH_TERM =
  /(-(?=[\p{L}"]))?(?:([a-zA-Z_]\w*)=("[^"]+"|[^\s"=]+)(?!\S)|"([^"]+)"(?!\S)|(\S+(?:\s+OR\s+\S+)*))/gu;

export type QueryKind = "logs" | "metric" | "words";

export function kindOf(text: string): QueryKind {
  const rest = text.replace(PRELUDE, "");
  // Nobody's selector starts with a quote, but pasted JSON does.
  if (/^\{(?!\s*")/.test(rest)) return "logs";
  return METRIC_START.test(rest) || /^[\d.]+\s*[-+*/%^<>=!].*\w\s*\(\s*\{/s.test(rest) ? "metric" : "words";
}

/** Go, and so LogQL, reads JSON's strings. Backticks keep regular expressions readable. */
export function quote(text: string): string {
  return /["\\]/.test(text) && !/[`\p{Cc}]/u.test(text) ? `\`${text}\`` : JSON.stringify(text);
}

export function unquote(literal: string): string {
  try {
    return literal.startsWith("`") ? literal.slice(1, -1) : JSON.parse(literal);
  } catch {
    return literal.slice(1, -1);
  }
}

export function escapeRegex(text: string): string {
  return text.replace(/[\\^$.*+?()[\]{}|]/g, "\\$&");
}

/** The LogQL for the text of the editor. */
export function toQuery(text: string): string {
  return kindOf(text) === "words" ? searchWords(text.trim()) : text.trim();
}

/**
 * Words match in any case, quotes keep a phrase and its case, and a minus excludes:
 * `timeout "Card 4" -retry` is `{service_name=~".+"} |~ "(?i)timeout" |= "Card 4" !~ "(?i)retry"`.
 * Rows show the fields of JSON as `name=value`, so that form selects by a field.
 */
function searchWords(text: string): string {
  if (/^(?=.*\d)[\w-]{12,}$/.test(text) && !text.startsWith("-")) return searchId(text);
  let lineFilters = "";
  let fieldFilters = "";
  for (const [term, minus, name = "", value = "", phrase, words = ""] of text.matchAll(SEARCH_TERM)) {
    if (name && !isKeyword(name))
      fieldFilters += ` | ${name}${minus ? "!=" : "="}${quote(value.replace(/^"|"$/g, ""))}`;
    else if (name || phrase) lineFilters += ` ${minus ? "!" : "|"}= ${quote(phrase ?? `${name}=${value}`)}`;
    else if (term !== "AND") lineFilters += ` ${minus ? "!" : "|"}${wordFilter(words.split(/\s+OR\s+/))}`;
  }
  return ALL_SERVICES + lineFilters + (fieldFilters && ` | json | logfmt${fieldFilters}`);
}

/** The end of a line filter that matches any of the words. */
function wordFilter(words: string[]): string {
  const [first = ""] = words;
  if (words.length === 1 && first.toLowerCase() === first.toUpperCase()) return `= ${quote(first)}`;
  return `~ ${quote(`(?i)${words.map(escapeRegex).join("|")}`)}`;
}

/** `| offset="5"` is a syntax error. */
export function isKeyword(name: string): boolean {
  return KEYWORD.test(name);
}

export function isIdField(name: string): boolean {
  return ID_FIELD.test(name);
}

/** Some services write an id into the line, and others only into its metadata. The index finds both. */
export function searchId(id: string, ...names: string[]): string {
  const filters = [...new Set(["in_line", "trace_id", "request_id", ...names])].map(
    (name) => `${name}=${quote(id)}`,
  );
  return `${ALL_SERVICES} | regexp ${quote(`(?P<in_line>${escapeRegex(id)})`)} | ${filters.join(" or ")}`;
}

export function selectorOf(labels: Record<string, string>): string {
  const matchers = Object.entries(labels).map(([name, value]) => `${name}=${quote(value)}`);
  return `{${matchers.join(", ")}}`;
}

/** `sum by (a) (count_over_time(QUERY [5m]))`. `modifier` follows the window. */
export function countQuery(logQuery: string, window: number, by: string[] = [], modifier = ""): string {
  const grouping = by.length > 0 ? ` by (${by.join(", ")}) ` : "";
  return `sum${grouping}(count_over_time(${logQuery} [${durationText(window)}]${modifier}))`;
}
