// Suggests labels, fields, their values, stages and functions.

import type { Completion, CompletionContext, CompletionResult } from "@codemirror/autocomplete";
import type { Caller } from "../../api/http";
import { rangeParameters, readFields, readLabels, readRows } from "../../api/logs";
import { fieldsOf } from "../../lines/fields";
import { shorten } from "../../lines/summary";
import { innerLogQuery } from "../../logql/edit";
import { ALL_SERVICES, FUNCTIONS } from "../../logql/text";
import { tenant } from "../../state/session";
import { formatShort } from "../../time/format";
import type { Range } from "../../time/range";
import { type Place, placeOf } from "./place";

const STAGES = {
  json: "read the fields of JSON",
  logfmt: "read key=value pairs",
  pattern: 'read fields, as in "<ip> <_> <path>"',
  regexp: "read the named groups of a regular expression",
  unpack: "read lines that a collector has packed",
  line_format: 'rewrite the line, as in "{{.msg}}"',
  label_format: "rename or compute labels",
  decolorize: "remove colour codes",
  drop: "remove labels",
  keep: "remove all other labels",
  unwrap: "use a field as the value",
};
const WINDOWS = ["1m", "5m", "15m", "1h", "6h", "1d"];
/** The names of fields come from so many of the newest lines, which is quick for any range. */
const SAMPLE_ROWS = 100;
/** The most that the server returns. */
const MAX_VALUES = 100;

export async function complete(context: CompletionContext, range: Range): Promise<CompletionResult | null> {
  const before = context.state.sliceDoc(0, context.pos);
  const place = placeOf(before);
  // Most searches start with a plain word, and want no list of functions.
  if (!place || (place.kind === "function" && !context.explicit && !wantsFunction(before))) return null;

  const controller = new AbortController();
  context.addEventListener("abort", () => controller.abort());
  const caller = { tenant: tenant.peek(), signal: controller.signal };
  // An unfinished query often fails. Run shows the errors that matter.
  const found = await suggest(caller, place, range, context).catch(() => []);
  const stages = Object.entries(place.kind === "stage" ? STAGES : {}).map(([label, detail]) => ({
    label,
    detail,
  }));
  const validFor = "isQuoted" in place ? /^[^"`]*$/ : /^\w*$/;
  return {
    from: place.from,
    options: [...stages.map((stage) => ({ ...stage, boost: 1 })), ...found],
    validFor,
  };
}

function wantsFunction(before: string): boolean {
  const word = /\w*$/.exec(before)?.[0] ?? "";
  return word.length >= (word === before ? 2 : 1) && FUNCTIONS.some((name) => name.startsWith(word));
}

async function suggest(caller: Caller, place: Place, range: Range, context: CompletionContext) {
  const next = context.state.sliceDoc(context.pos, context.pos + 1);
  switch (place.kind) {
    case "function":
      return FUNCTIONS.map((label) => ({ label, apply: `${label}(` }));
    case "window":
      return WINDOWS.map((label, index) => ({ label, boost: -index }));
    case "label":
      return (await readLabels(caller, range, "", place.selector)).map((label) => ({
        label,
        detail: "label",
      }));
    case "label value": {
      const values = await readLabels(caller, range, place.name, place.selector);
      return values.map((value) => valueOption(value, place.isQuoted, next));
    }
    case "field value": {
      const { fields } = await readFields(caller, place.logQuery, range, {
        field: [place.name],
        limit: MAX_VALUES,
      });
      return (fields[0]?.values ?? []).map(({ value, rows }, index) => ({
        ...valueOption(value, place.isQuoted, next),
        detail: formatShort(rows),
        boost: -index,
      }));
    }
    default: {
      // In `sum by (`, the selector comes after the cursor.
      const query = place.logQuery || innerLogQuery(context.state.doc.toString()) || ALL_SERVICES;
      const { rows } = await readRows(caller, { query, ...rangeParameters(range), limit: SAMPLE_ROWS });
      const fields = new Map(rows.flatMap(fieldsOf).map((field) => [field.name, field.source]));
      return [...fields].flatMap(([label, source]) => (source ? [fieldOption(label, source, place)] : []));
    }
  }
}

/** A field of the line needs its parser. The option adds it if the query lacks it. */
function fieldOption(label: string, source: string, place: Place): Completion {
  const isParsed = source === "json" || source === "logfmt";
  const lacksParser =
    isParsed && place.kind === "stage" && !new RegExp(`\\|\\s*${source}\\b`).test(place.logQuery);
  return {
    label,
    detail: source === "stream" ? "label" : source,
    apply: lacksParser ? `${source} | ${label}` : label,
  };
}

/** `next` is the character after the cursor. */
function valueOption(value: string, isQuoted: boolean, next: string): Completion {
  const literal = JSON.stringify(value);
  return {
    label: shorten(value, 200),
    apply(view, _, from, to) {
      const start = isQuoted ? from - 1 : from;
      const end = isQuoted && /["`]/.test(next) ? to + 1 : to;
      view.dispatch({
        changes: { from: start, to: end, insert: literal },
        selection: { anchor: start + literal.length },
      });
    },
  };
}
