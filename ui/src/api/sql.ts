// The endpoint for SQL. docs/sql.md describes it.

import type { Range } from "../time/range";
import { type Caller, getJson, openResponse, type Reviver } from "./http";
import { type Cost, rangeParameters, withCost } from "./logs";
import type { Table } from "./types";

export const SQL_ROUTE = "GET /larch/api/v1/sql";

/** Times are texts, and so are integers that a number would round. */
export type Cell = Table["rows"][number][number];

export type FileFormat = "csv" | "jsonl" | "parquet";

export async function readTable(caller: Caller, query: string, range: Range): Promise<Table & Cost> {
  const { data, cost } = await withCost(
    getJson(SQL_ROUTE, { ...caller, parameters: { query, ...rangeParameters(range) } }, keepDigits),
  );
  return { ...cost, columns: data.columns, rows: data.rows };
}

/** The server breaks the connection if the statement fails after its first rows. */
export function openFile(caller: Caller, query: string, range: Range, format: FileFormat): Promise<Response> {
  return openResponse(SQL_ROUTE, { ...caller, parameters: { query, ...rangeParameters(range), format } });
}

const keepDigits: Reviver = (_, value, { source = "" } = {}) =>
  typeof value === "number" && !Number.isSafeInteger(value) && /^-?\d+$/.test(source) ? source : value;
