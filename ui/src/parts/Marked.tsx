// Marks the searched texts in a line. Lines only ever become text nodes.

import { escapeRegex } from "../logql/text";

/** A hostile line could otherwise make an element for each of its letters. */
const MAX_MARKS = 50;

export function markPattern(texts: string[]): RegExp | undefined {
  return texts.length > 0 ? new RegExp(texts.map(escapeRegex).join("|"), "gi") : undefined;
}

export function Marked({ text, pattern }: { text: string; pattern?: RegExp }) {
  const parts = [];
  let end = 0;
  for (const { 0: found, index } of pattern ? text.matchAll(pattern) : []) {
    if (parts.length === 2 * MAX_MARKS) break;
    parts.push(text.slice(end, index), <mark>{found}</mark>);
    end = index + found.length;
  }
  return <>{[...parts, text.slice(end)]}</>;
}
