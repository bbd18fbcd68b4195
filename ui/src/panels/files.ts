import { MINUTE } from "../time/range";

const CSV_CELL = /"([^"]*(?:""[^"]*)*)"|[^,\r\n]+/g;

export function csvLine(cells: (string | number)[]): string {
  return `${cells.map(csvCell).join(",")}\r\n`;
}

/** Makes a CSV file of the server as safe to open as those that this page writes. */
export function withoutFormulas(csv: string): string {
  return csv.replace(CSV_CELL, (cell, quoted?: string) =>
    quoted === "" ? cell : csvCell(quoted?.replaceAll('""', '"') ?? cell),
  );
}

/** Spreadsheets run a cell that starts with one of `=+-@`, so such texts get an apostrophe before them. */
function csvCell(cell: string | number): string {
  const isFormula = typeof cell === "string" && /^[=+\-@\t\r]/.test(cell) && Number.isNaN(Number(cell));
  const text = isFormula ? `'${cell}` : String(cell);
  return /[",;\r\n]/.test(text) ? `"${text.replaceAll('"', '""')}"` : text;
}

export function download(name: string, parts: BlobPart[]) {
  const link = document.createElement("a");
  link.href = URL.createObjectURL(new Blob(parts, { type: "application/octet-stream" }));
  link.download = name;
  link.click();
  // The browser may still ask the user where to save it.
  setTimeout(() => URL.revokeObjectURL(link.href), 5 * MINUTE);
}
