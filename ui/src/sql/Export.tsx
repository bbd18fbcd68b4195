// Runs the statement again, and saves all its rows as a file.

import type { Caller } from "../api/http";
import { type FileFormat, openFile } from "../api/sql";
import type { Search } from "../explore/search";
import { fileName, MAX_BYTES, withProgress } from "../panels/exporting";
import { download, withoutFormulas } from "../panels/files";
import { MenuItem } from "../parts/Menu";
import { formatBytes } from "../time/format";

const FORMATS: [FileFormat, string][] = [
  ["csv", "CSV"],
  ["jsonl", "JSON lines"],
  ["parquet", "Parquet"],
];

export function Export({ search }: { search: Search }) {
  return (
    <>
      {FORMATS.map(([format, title]) => (
        <MenuItem
          key={format}
          onClick={() => withProgress((caller, report) => save(caller, search, format, report))}
        >
          {title}
        </MenuItem>
      ))}
    </>
  );
}

async function save(caller: Caller, search: Search, format: FileFormat, report: (text: string) => void) {
  const reader = (await openFile(caller, search.query, search.range, format)).body?.getReader();
  const parts: BlobPart[] = [];
  let bytes = 0;
  while (reader) {
    const { value } = await reader.read().catch(() => {
      throw new Error("The statement or the connection failed after the first rows.");
    });
    if (!value) break;
    parts.push(value);
    bytes += value.length;
    if (bytes > MAX_BYTES) {
      await reader.cancel();
      throw new Error(`The result exceeds the ${formatBytes(MAX_BYTES)} that this page can hold.`);
    }
    report(`Exporting… ${formatBytes(bytes)}`);
  }
  download(
    `${fileName(search)}.${format}`,
    format === "csv" ? [withoutFormulas(await new Blob(parts).text())] : parts,
  );
  return `Saved ${formatBytes(bytes)}`;
}
