// Decides what can be completed at the cursor of a statement.

import { type Token, tokensOf } from "../../sql/tokens";

export type Place = { from: number } & (
  | { kind: "statement" | "table" | "expression" | "keyword" }
  /** `from` is after the opening quote, if there is one. */
  | { kind: "value"; name: string; isQuoted: boolean }
);

/** A clause or an operator follows these keywords, as it follows a value. */
const LAST_WORDS = [
  "END",
  "NULL",
  "TRUE",
  "FALSE",
  "ASC",
  "DESC",
  "GROUP",
  "ORDER",
  "PARTITION",
  "LEFT",
  "RIGHT",
  "FULL",
  "INNER",
  "CROSS",
  "OUTER",
  "IS",
  "NULLS",
];

export function placeOf(statement: string, cursor: number): Place | undefined {
  const tokens = tokensOf(statement.slice(0, cursor));
  const last = tokens.at(-1);
  const typed =
    last && last.kind !== "symbol" && last.from + last.text.length === cursor ? tokens.pop() : undefined;
  if (typed?.kind === "comment" || typed?.kind === "number") return undefined;
  const head = tokens.filter(({ kind }) => kind !== "comment");
  const aliases = aliasesOf(statement);
  const withoutAlias = (name: string) =>
    name.slice(aliases.find((alias) => name.startsWith(alias))?.length ?? 0);

  const compared = comparedName(head);
  if (typed?.kind === "text") {
    const isOpen = typed.text.split("'").length % 2 === 0;
    if (!isOpen || !compared) return undefined;
    return { kind: "value", from: typed.from + 1, name: withoutAlias(compared), isQuoted: true };
  }
  if (compared && !typed)
    return { kind: "value", from: cursor, name: withoutAlias(compared), isQuoted: false };
  const kind = kindAfter(head);
  return kind && { kind, from: cursor - withoutAlias(typed?.text ?? "").length };
}

function kindAfter(head: Token[]) {
  const before = head.at(-2);
  const last = head.at(-1);
  if (!last) return "statement";
  const word = last.text.toUpperCase();
  if (word === "AS" || word === "LIMIT" || word === "::") return undefined;
  if (word === "FROM" || word === "JOIN") return "table";
  if (["EXPLAIN", "UNION", "ALL"].includes(word)) return "statement";
  if (last.kind === "keyword") return LAST_WORDS.includes(word) ? "keyword" : "expression";
  const isAllColumns = word === "*" && (before?.kind === "keyword" || before?.text === ",");
  return last.kind !== "symbol" || word === ")" || isAllColumns ? "keyword" : "expression";
}

/** The name in `name =`, `name LIKE` and `name NOT IN ('a',`. */
function comparedName(head: Token[]): string | undefined {
  let index = head.length - 1;
  const word = () => head[index]?.text.toUpperCase() ?? "";
  while (word() === "," && head[index - 1]?.kind === "text") index -= 2;
  const operators = word() === "(" ? ["IN"] : ["=", "!=", "<>", "LIKE"];
  if (word() === "(") index -= 1;
  if (!operators.includes(word())) return undefined;
  index -= 1;
  if (word() === "NOT") index -= 1;
  return head[index]?.kind === "name" ? head[index]?.text : undefined;
}

/** `a.` for `FROM logs a`. */
function aliasesOf(statement: string): string[] {
  const mentions = statement.matchAll(/\b(?:from|join)\s+(logs|stream)\b(?=(?:\s+as)?\s+(\w+)|)/gi);
  return [...mentions].flatMap(([, table, alias = table]) => [`${table}.`, `${alias}.`]);
}
