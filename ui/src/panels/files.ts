import { MINUTE } from "../time/range";

/** Spreadsheets run a cell that starts with one of `=+-@`, so such texts get an apostrophe before them. */
export function csvLine(cells: (string | number)[]): string {
  const texts = cells.map((cell) => {
    const isFormula = typeof cell === "string" && /^[=+\-@\t\r]/.test(cell) && Number.isNaN(Number(cell));
    const text = isFormula ? `'${cell}` : String(cell);
    return /[",;\r\n]/.test(text) ? `"${text.replaceAll('"', '""')}"` : text;
  });
  return `${texts.join(",")}\r\n`;
}

export function download(name: string, parts: BlobPart[]) {
  const link = document.createElement("a");
  link.href = URL.createObjectURL(new Blob(parts, { type: "application/octet-stream" }));
  link.download = name;
  link.click();
  // The browser may still ask the user where to save it.
  setTimeout(() => URL.revokeObjectURL(link.href), 5 * MINUTE);
}
