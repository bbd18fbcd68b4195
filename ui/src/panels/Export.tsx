// Saves the results as a file.

import type { Caller } from "../api/http";
import type { Row } from "../api/logs";
import { columns, isMetric, type Search } from "../explore/search";
import { LARGEST_PAGE, MAX_ROWS, readPage } from "../explore/useRows";
import { fieldValue } from "../lines/fields";
import { levelOf } from "../lines/summary";
import { MenuItem } from "../parts/Menu";
import { copy } from "../parts/Toast";
import { view } from "../state/view";
import { formatCount, formatNanos, plural } from "../time/format";
import { isoTime } from "../time/range";
import { larchctlCommand } from "./commands";
import { fileName, MAX_BYTES, withProgress } from "./exporting";
import { csvLine, download } from "./files";
import { readGraph } from "./series";

const FORMATS = {
  // The same members as `larchctl export` writes.
  jsonl: (row: Row) =>
    `${JSON.stringify({ timestamp: timestamp(row), labels: row.labels, metadata: row.metadata ?? {}, line: row.line })}\n`,
  csv: (row: Row, names: string[]) =>
    csvLine([timestamp(row), levelOf(row), ...names.map((name) => fieldValue(row, name)), row.line]),
  log: (row: Row) => `${row.line}\n`,
};

export function Export({ search }: { search: Search }) {
  if (isMetric.value)
    return <MenuItem onClick={() => withProgress((caller) => saveSeries(caller, search))}>CSV</MenuItem>;
  const save = (format: keyof typeof FORMATS) => () =>
    withProgress((caller, report) => saveRows(caller, search, format, report));
  return (
    <>
      <MenuItem onClick={save("jsonl")}>JSON lines</MenuItem>
      <MenuItem onClick={save("csv")}>CSV with the columns</MenuItem>
      <MenuItem onClick={save("log")}>Text</MenuItem>
      <MenuItem onClick={() => copy(larchctlCommand(search, "export"), "the command")}>
        Copy a command for more than {formatCount(MAX_ROWS)} lines
      </MenuItem>
    </>
  );
}

async function saveRows(
  caller: Caller,
  search: Search,
  format: keyof typeof FORMATS,
  report: (text: string) => void,
) {
  const names = columns.value;
  const isForward = view.value.order === "oldest";
  const parts = [new Blob(format === "csv" ? [csvLine(["timestamp", "level", ...names, "line"])] : [])];
  let count = 0;
  let bytes = 0;
  let cursor: string | undefined;
  do {
    const page = await readPage(caller, search, isForward, Math.min(LARGEST_PAGE, MAX_ROWS - count), cursor);
    // A file must not look complete if it is not.
    if (page.warnings[0]) throw new Error(`${page.warnings[0]}.`);
    const part = new Blob(page.rows.map((row) => FORMATS[format](row, names)));
    parts.push(part);
    count += page.rows.length;
    bytes += part.size;
    cursor = page.next;
    report(`Exporting… ${plural(count, "line")}`);
  } while (cursor && count < MAX_ROWS && bytes < MAX_BYTES);

  const isCut =
    cursor !== undefined && (await readPage(caller, search, isForward, 1, cursor)).rows.length > 0;
  download(`${fileName(search)}${isCut ? `-first-${count}` : ""}.${format}`, parts);
  return isCut
    ? `Saved only the first ${plural(count, "line")}. larchctl export saves all.`
    : `Saved ${plural(count, "line")}`;
}

async function saveSeries(caller: Caller, search: Search) {
  const { buckets, series, warnings } = await readGraph(caller, search.query, search.range);
  if (warnings[0]) throw new Error(`${warnings[0]}.`);
  const lines = buckets.map(({ end }, index) =>
    csvLine([isoTime(end), ...series.map(({ values }) => values[index] ?? "")]),
  );
  download(`${fileName(search)}.csv`, [csvLine(["timestamp", ...series.map(({ name }) => name)]), ...lines]);
  return `Saved ${plural(series.length, "series", "series")}`;
}

function timestamp(row: Row): string {
  return `${formatNanos(row.time, true).replace(" ", "T")}Z`;
}
