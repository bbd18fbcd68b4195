// Shows the values of a result as texts.

import type { Cell } from "../api/sql";
import type { Column, Table } from "../api/types";
import { shorten } from "../lines/summary";
import { formatTime } from "../time/format";

/** The widths of columns come from so many rows at each end. */
const MEASURED_ROWS = 200;
/** In characters. The details of a row have the whole value. */
const MAX_WIDTH = 60;
const MAX_LENGTH = 400;
const MAX_DECIMALS = 3;

export interface ShownColumn extends Column {
  /** In characters. */
  width: number;
  format(cell: Cell): string;
}

export function isNumeric({ type }: Column): boolean {
  return type === "integer" || type === "float";
}

/** All values of a column get the same number of digits, so that they line up. */
export function layOut({ columns, rows }: Table, isUtc: boolean): ShownColumn[] {
  return columns.map((column, index) => {
    const cells = rows.map((row) => row[index] ?? null);
    const formatValue = formatterOf(column, cells, isUtc);
    const format = (cell: Cell) => (cell === null ? "NULL" : formatValue(cell));
    // A number that is cut would mislead.
    const measured = isNumeric(column)
      ? cells
      : [...cells.slice(0, MEASURED_ROWS), ...cells.slice(-MEASURED_ROWS)];
    const longest = measured.reduce<number>(
      (most, cell) => Math.max(most, format(cell).length),
      column.name.length,
    );
    return { ...column, format, width: Math.min(longest, MAX_WIDTH) };
  });
}

/** The whole value: no digit and no character is left out. */
export function exactText(cell: Cell, { type }: Column, isUtc: boolean): string {
  if (type !== "timestamp" || cell === null) return String(cell ?? "NULL");
  return timeText(cell, isUtc) + (/\.\d{3}(\d+)/.exec(String(cell))?.[1] ?? "");
}

function formatterOf({ type }: Column, cells: Cell[], isUtc: boolean): (cell: Cell) => string {
  if (type === "timestamp") {
    const hasFractions = cells.some((cell) => /\.\d*[1-9]/.test(String(cell)));
    return (cell) => (hasFractions ? timeText(cell, isUtc) : timeText(cell, isUtc).replace(".000", ""));
  }
  if (type !== "float") return (cell) => shorten(String(cell), MAX_LENGTH);
  const decimals = cells.reduce<number>(
    (most, cell) => Math.max(most, /\.(\d+)/.exec(String(cell))?.[1]?.length ?? 0),
    0,
  );
  return (cell) => {
    if (typeof cell !== "number") return String(cell);
    const isTiny = cell !== 0 && Math.abs(cell) < 10 ** -MAX_DECIMALS;
    return isTiny ? cell.toExponential(2) : cell.toFixed(Math.min(decimals, MAX_DECIMALS));
  };
}

function timeText(cell: Cell, isUtc: boolean): string {
  const time = Date.parse(String(cell));
  return Number.isNaN(time) ? String(cell) : formatTime(time, isUtc);
}
