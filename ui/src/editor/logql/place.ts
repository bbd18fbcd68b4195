// Decides what can be completed at the cursor. Unfinished queries have no useful syntax tree, so this reads the text.

export type Place = { from: number } & (
  | { kind: "label"; selector?: string }
  | { kind: "label value"; selector?: string; name: string; isQuoted: boolean }
  | { kind: "field value"; logQuery: string; name: string; isQuoted: boolean }
  | { kind: "stage" | "field"; logQuery: string }
  | { kind: "function" | "window" }
);

const STRING_OR_COMMENT = /"(?:[^"\\]|\\.)*("|$)|`[^`]*(`|$)|#.*/g;

/** `before` is the text up to the cursor. */
export function placeOf(before: string): Place | undefined {
  // The same text with blanks inside strings, so that their content is not read as syntax.
  let openString: number | undefined;
  const code = before.replace(STRING_OR_COMMENT, (text, quote, backtick, index) => {
    if (quote === "" || backtick === "") openString = index;
    return text.startsWith("#") ? " ".repeat(text.length) : `"${" ".repeat(text.length - 1)}`;
  });
  const from = openString === undefined ? code.search(/\w*$/) : openString + 1;
  const head = code.slice(0, openString ?? from).trimEnd();
  const comparison = /(\w+)\s*(?:=~|!~|!=|=)$/.exec(head);
  const value = comparison && { from, name: comparison[1] ?? "", isQuoted: openString !== undefined };

  const selectorStart = code.lastIndexOf("{");
  if (selectorStart > code.lastIndexOf("}")) {
    const lastComma = code.lastIndexOf(",");
    const selector = lastComma > selectorStart ? `${before.slice(selectorStart, lastComma)}}` : undefined;
    if (value) return { kind: "label value", selector, ...value };
    return openString === undefined && /[{,]$/.test(head) ? { kind: "label", from, selector } : undefined;
  }

  const stageStart = code.slice(0, from).search(/\|(?![=~>])[^|]*$/);
  const logQuery = before.slice(
    selectorStart,
    stageStart > selectorStart ? stageStart : code.lastIndexOf("}") + 1,
  );
  const isInStage = selectorStart >= 0 && stageStart > selectorStart && !code.includes("[", stageStart);
  // `| json != "text"` is a line filter.
  if (value && isInStage && !/^(json|logfmt|unpack|decolorize)$/.test(value.name)) {
    return { kind: "field value", logQuery, ...value };
  }
  if (openString !== undefined) return undefined;
  if (head.endsWith("[")) return { kind: "window", from };
  if (/\b(by|without)\s*\([\w\s,]*$/.test(head)) return { kind: "field", from, logQuery };
  if (isInStage && head.endsWith("|")) return { kind: "stage", from, logQuery };
  if (isInStage && /(\b(and|or|unwrap|drop|keep)|,)$/.test(head)) return { kind: "field", from, logQuery };
  return /^$|[(,]$|\)\s*([-+*/]|and|or|unless)$/.test(head) ? { kind: "function", from } : undefined;
}
