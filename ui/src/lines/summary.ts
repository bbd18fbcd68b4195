// The short form of a row, for lists.

import type { Row } from "../api/logs";
import { fieldsOf, isStructured } from "./fields";

export type Tone = "error" | "warning" | "info" | "debug" | "other";

export interface Summary {
  message: string;
  /** `name=value` for the other fields of the line. */
  rest: string;
}

/** Lists show this much of a line. Laying out hundreds of longer texts would freeze the page. */
export const SHOWN_LENGTH = 2048;

/** From the most to the least severe. */
export const TONES: Tone[] = ["error", "warning", "info", "debug", "other"];

const MESSAGE_FIELDS = ["msg", "message", "_m", "_mt", "Message", "MESSAGE", "event", "body", "log", "text"];
/** The row has a column for these. */
const REPEATED_FIELD = /^(level|lvl|severity|_l|time|timestamp|_timestamp|ts|_t)(_extracted)?$/i;
// biome-ignore lint/suspicious/noControlCharactersInRegex: colour codes of terminals start with one
const COLOUR_CODE = /\u001b\[[\d;]*m/g;
/** Control characters, and those that reverse the direction of the text after them. */
const DECEPTIVE_CHARACTER = /[^\P{Cc}\t\n]|[\u202a-\u202e\u2066-\u2069]/gu;

export function levelOf(row: Row): string {
  return row.metadata?.detected_level ?? row.labels.detected_level ?? "";
}

export function toneOf(level: string): Tone {
  if (/^(err|fatal|crit|panic|alert|emerg)/i.test(level)) return "error";
  if (/^warn/i.test(level)) return "warning";
  if (/^(info|notice)/i.test(level)) return "info";
  return /^(debug|trace)/i.test(level) ? "debug" : "other";
}

/** The message of a structured line comes first. Fields in `columns` are left out. */
export function summarize(row: Row, columns: string[]): Summary {
  const fields = fieldsOf(row).filter(({ source }) => !source || source === "json" || source === "logfmt");
  if (fields.length === 0 || !isStructured(row.line)) return { message: shorten(row.line), rest: "" };
  const message = MESSAGE_FIELDS.flatMap((name) => fields.filter((field) => field.name === name))[0];
  const pairs = [];
  for (const field of fields) {
    if (field === message || columns.includes(field.name) || REPEATED_FIELD.test(field.name)) continue;
    const value = field.value.slice(0, SHOWN_LENGTH);
    pairs.push(`${field.name.replace(/_extracted$/, "")}=${value.includes(" ") ? `"${value}"` : value}`);
  }
  if (!message) return { message: shorten(pairs.join(" ") || row.line), rest: "" };
  return {
    message: shorten(message.value),
    rest: shorten(pairs.join(" "), SHOWN_LENGTH - message.value.length),
  };
}

/** Makes a text safe to read: nothing in it is hidden, or changes its neighbours. */
export function visible(text: string): string {
  return text
    .replace(COLOUR_CODE, "")
    .replaceAll("\r\n", "\n")
    .replace(
      DECEPTIVE_CHARACTER,
      (character) => `\\u${character.charCodeAt(0).toString(16).padStart(4, "0")}`,
    );
}

export function shorten(text: string, length = SHOWN_LENGTH): string {
  return visible(text.length > length ? `${text.slice(0, Math.max(length, 0))}…` : text).trimEnd();
}
