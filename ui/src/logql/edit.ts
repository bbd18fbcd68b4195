// Reads and changes log queries through their syntax tree. The text around a change stays as the user wrote it.

import { parser } from "@grafana/lezer-logql";
import type { SyntaxNode } from "@lezer/common";
import type { FieldSource } from "../api/logs";
import { ALL_SERVICES, escapeRegex, isKeyword, quote, unquote } from "./text";

/** `stage` marks a field that the query itself makes. */
export type Source = FieldSource | "stage";

export interface Filter {
  name: string;
  value: string;
  sources: Source[];
  excludes: boolean;
}

interface Place {
  from: number;
  to: number;
}

/** `name="value"` in the selector, or as a whole stage. */
interface Matcher extends Place {
  name: string;
  operator: string;
  value: string;
}

interface LogQuery {
  selector: Place;
  matchers: Matcher[];
  stages: (Place & { node: SyntaxNode; matcher?: Matcher })[];
  /** The end of the last stage, before parentheses and comments. */
  end: number;
}

/** The server cuts the values of fields at 1024 bytes, without splitting a character. */
const CUT_VALUE_BYTES = 1021;

export function selectorText(query: string): string {
  const { selector } = parse(query);
  return query.slice(selector.from, selector.to);
}

/** Whether the query includes or excludes this value with a filter of its own. */
export function filterOn(query: string, name: string, value: string): "includes" | "excludes" | undefined {
  const found = allMatchers(parse(query)).find((matcher) => matcher.name === name && matcher.value === value);
  return found?.operator === "=" ? "includes" : found?.operator === "!=" ? "excludes" : undefined;
}

/** Adds the filter in place of those that contradict it. */
export function withFilter(query: string, filter: Filter): string {
  const { name, value, excludes } = filter;
  if (filterOn(query, name, value) === (excludes ? "excludes" : "includes")) return query;
  const rest = withoutFilter(excludes ? query : withAllValues(query, name), filter);
  return addFilter(rest, filter);
}

export function withoutFilter(query: string, { name, value }: Filter): string {
  return removeMatchers(query, name, (old) => old.value === value && ["=", "!="].includes(old.operator));
}

/** Whether the rows of the query differ from the stored ones in their lines or labels. */
export function rewritesRows(query: string): boolean {
  return parse(query).stages.some((stage) => isRewriting(query, stage));
}

/** Removes the filters that select one value of a field, so that its other values can be counted. */
export function withAllValues(query: string, name: string): string {
  return removeMatchers(query, name, (old) => old.operator === "=");
}

function addStage(query: string, stage: string): string {
  const { end } = parse(query);
  return splice(query, { from: end, to: end }, ` ${stage}`);
}

/** The lines that both queries select, if their stages only filter. */
export function combine(query: string, other: string): string {
  const added = parse(other);
  let combined = query;
  for (const { from, to } of added.matchers) combined = addMatcher(combined, other.slice(from, to));
  for (const { from, to } of added.stages) combined = addStage(combined, other.slice(from, to));
  return combined;
}

/** The query for use inside a metric query, which fails on lines that a parser could not read. */
export function countable(query: string): string {
  const { selector, stages, end } = parse(query);
  const canFail = stages.some(({ node, matcher }) => !matcher && !node.getChild("LineFilters"));
  return query.slice(selector.from, end) + (canFail ? " | drop __error__, __error_details__" : "");
}

/** The log query inside a metric query. */
export function innerLogQuery(query: string): string | undefined {
  const range = find(parser.parse(query).topNode, "LogRangeExpr")[0];
  const parts = range && [...range.getChildren("Selector"), ...range.getChildren("PipelineExpr")];
  return parts?.map(({ from, to }) => query.slice(from, to)).join(" ");
}

/** The texts that the query searches for. Regular expressions count only if they are plain words. */
export function searchedTexts(query: string): string[] {
  const texts = [];
  for (const { node } of parse(query).stages) {
    for (const filter of [...find(node, "LineFilter"), ...find(node, "LabelParser")]) {
      const operator = query.slice(filter.from, filter.from + 2);
      for (const { from, to } of find(filter, "String")) {
        const text = unquote(query.slice(from, to));
        if (operator === "|=") texts.push(text);
        else if (operator === "|~") texts.push(plainText(text.replace(/^\(\?i\)/, "")));
        else texts.push(plainText(/^\(\?P<\w+>(.*)\)$/.exec(text)?.[1] ?? ""));
      }
    }
  }
  return texts.filter((text) => text !== "");
}

function plainText(regex: string): string {
  const text = regex.replace(/\\(.)/g, "$1");
  return escapeRegex(text) === regex ? text : "";
}

function addFilter(query: string, { name, value, sources, excludes }: Filter): string {
  // A field with the name of a keyword is copied first.
  const label = isKeyword(name) ? `${name}_` : name;
  const matcher =
    new TextEncoder().encode(value).length < CUT_VALUE_BYTES
      ? `${label}${excludes ? "!=" : "="}${quote(value)}`
      : `${label}${excludes ? "!~" : "=~"}${quote(`(?s)${escapeRegex(value)}.*`)}`;
  if (label === name && sources.length === 1 && sources[0] === "stream") return addMatcher(query, matcher);

  // A field of the stored row is filtered before any stage changes that row.
  const { selector, stages, end } = parse(query);
  const count = sources.includes("stage") ? -1 : stages.findIndex((stage) => isRewriting(query, stage));
  const before = count < 0 ? stages : stages.slice(0, count);
  const present = before.map(({ from, to }) => query.slice(from + 1, to).trim());
  const added: string[] = ["json", "logfmt"].filter(
    (format) => sources.some((source) => source === format) && !present.includes(format),
  );
  if (label !== name) added.push(`label_format ${label}="{{.${name}}}"`);
  const place = count < 0 ? end : (before.at(-1) ?? selector).to;
  return splice(
    query,
    { from: place, to: place },
    [...added, matcher].map((stage) => ` | ${stage}`).join(""),
  );
}

function isRewriting(query: string, { from, to }: Place): boolean {
  return /^\|\s*(line_format|label_format|keep|drop|unpack|decolorize)\b/.test(query.slice(from, to));
}

function addMatcher(query: string, matcher: string): string {
  const { selector, matchers } = parse(query);
  if (matchers.some(({ from, to }) => query.slice(from, to) === matcher)) return query;
  // `a=~".+"` says nothing beside `a="b"`.
  const loose = matchers.find(
    (old) => old.operator === "=~" && old.value === ".+" && matcher.startsWith(`${old.name}="`),
  );
  if (loose) return splice(query, loose, matcher);
  const end = matchers.at(-1)?.to ?? selector.from + 1;
  return splice(query, { from: end, to: end }, matchers.length > 0 ? `, ${matcher}` : matcher);
}

function removeMatchers(query: string, name: string, isRemoved: (matcher: Matcher) => boolean): string {
  const { selector, matchers, stages } = parse(query);
  const goes = (matcher?: Matcher) => matcher?.name === name && isRemoved(matcher);
  let changed = query;
  for (const { from, to, matcher } of stages.toReversed()) {
    if (goes(matcher)) changed = changed.slice(0, from).replace(/ +$/, "") + changed.slice(to);
  }
  if (!matchers.some(goes)) return changed;
  const kept = matchers.filter((matcher) => !goes(matcher));
  const texts = kept.map(({ from, to }) => query.slice(from, to));
  // The server wants one matcher that an absent label fails.
  const selects = ({ operator, value }: Matcher) =>
    operator.startsWith("=") && value !== "" && value !== ".*";
  if (!kept.some(selects)) texts.unshift(ALL_SERVICES.slice(1, -1));
  return splice(changed, selector, `{${texts.join(", ")}}`);
}

function allMatchers({ matchers, stages }: LogQuery): Matcher[] {
  return [...matchers, ...stages.flatMap(({ matcher }) => matcher ?? [])];
}

function parse(query: string): LogQuery {
  const tree = parser.parse(query).topNode;
  const selector = find(tree, "Selector")[0];
  const matchers = selector ? find(selector, "Matcher").map((node) => readMatcher(query, node)) : [];
  const stages = find(tree, "PipelineStage").map((node) => {
    const matcher = node.getChild("LabelFilter")?.getChild("Matcher");
    return { from: node.from, to: node.to, node, matcher: matcher ? readMatcher(query, matcher) : undefined };
  });
  // The server knows a few forms that this grammar does not.
  const isUnderstood = find(tree, "⚠").length === 0;
  const end = isUnderstood ? (stages.at(-1)?.to ?? selector?.to ?? 0) : query.length;
  return { selector: selector ?? { from: 0, to: 0 }, matchers, stages, end };
}

function readMatcher(query: string, node: SyntaxNode): Matcher {
  const text = (part?: SyntaxNode | null) => (part ? query.slice(part.from, part.to) : "");
  const name = text(node.firstChild);
  const operator = text(node.firstChild?.nextSibling);
  return { from: node.from, to: node.to, name, operator, value: unquote(text(node.getChild("String"))) };
}

/** The outermost nodes of a type, in the order of the text. */
function find(root: SyntaxNode, type: string): SyntaxNode[] {
  const found: SyntaxNode[] = [];
  root.cursor().iterate((node) => {
    if (node.name === type) found.push(node.node);
    return node.name !== type;
  });
  return found;
}

function splice(text: string, { from, to }: Place, insert: string): string {
  return text.slice(0, from) + insert + text.slice(to);
}
