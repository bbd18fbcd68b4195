// The endpoint for SQL. docs/sql.md describes it.

import type { Range } from "../time/range";
import { type Caller, openResponse, type Reviver } from "./http";
import { type Cost, rangeParameters, read } from "./logs";

export const SQL_PATH = "larch/api/v1/sql";

export interface Column {
  name: string;
  type: "text" | "integer" | "float" | "boolean" | "timestamp";
}

/** Times are texts, and so are integers that a number would round. */
export type Cell = string | number | boolean | null;

export interface Table {
  columns: Column[];
  rows: Cell[][];
}

export type FileFormat = "csv" | "jsonl" | "parquet";

export async function readTable(caller: Caller, query: string, range: Range): Promise<Table & Cost> {
  const { data, cost } = await read<Table>(
    caller,
    SQL_PATH,
    { query, ...rangeParameters(range) },
    keepDigits,
  );
  return { ...cost, columns: data.columns, rows: data.rows };
}

/** The server breaks the connection if the statement fails after its first rows. */
export function openFile(caller: Caller, query: string, range: Range, format: FileFormat): Promise<Response> {
  return openResponse(SQL_PATH, { ...caller, parameters: { query, ...rangeParameters(range), format } });
}

const keepDigits: Reviver = (_, value, { source = "" } = {}) =>
  typeof value === "number" && !Number.isSafeInteger(value) && /^-?\d+$/.test(source) ? source : value;
