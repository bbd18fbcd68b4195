// The endpoints that read logs. docs/api.md describes them.

import { durationText, isoTime, type Range, SECOND } from "../time/range";
import { type Caller, getJson, type Parameters } from "./http";
import type * as api from "./types";

export type Labels = Record<string, string>;
export type FieldSource = api.TopField["sources"][number];
export interface Row {
  /** Nanoseconds. */
  time: string;
  line: string;
  labels: Labels;
  metadata?: Labels;
  /** Made by the stages of the query. */
  parsed?: Labels;
  /** Rows of a live tail have none. */
  cursor?: string;
}

export interface Cost {
  milliseconds: number;
  bytes: number;
  warnings: string[];
}

export interface RowPage extends Cost {
  rows: Row[];
  next?: string;
}

export interface Series {
  labels: Labels;
  /** Values by their time in milliseconds. */
  points: Map<number, number>;
}

export interface Metrics extends Cost {
  series: Series[];
}

export function rangeParameters(range: Range) {
  return { start: isoTime(range.start), end: isoTime(range.end) };
}

/** Waits for the answer to a request that has just been sent. */
export async function withCost<T extends api.Cost>(
  request: Promise<{ data: T; warnings?: string[] }>,
): Promise<{ data: T; cost: Cost }> {
  const started = performance.now();
  const { data, warnings = [] } = await request;
  const bytes = data.stats?.summary.totalBytesProcessed ?? 0;
  return { data, cost: { milliseconds: performance.now() - started, bytes, warnings } };
}

function withLabels(rows: api.ListedRow[], streams: Labels[]): Row[] {
  return rows.map(({ stream, ...row }) => ({ ...row, labels: streams[stream] ?? {} }));
}

export async function readRows(
  caller: Caller,
  parameters: Parameters<"GET /larch/api/v1/rows">,
): Promise<RowPage> {
  const { data, cost } = await withCost(getJson("GET /larch/api/v1/rows", { ...caller, parameters }));
  return { ...cost, rows: withLabels(data.rows, data.streams), next: data.next };
}

/** `row` is missing if it was deleted. Its neighbours come oldest first. */
export async function readContext(caller: Caller, parameters: Parameters<"GET /larch/api/v1/context">) {
  const { data, cost } = await withCost(getJson("GET /larch/api/v1/context", { ...caller, parameters }));
  return {
    row: data.row && withLabels([data.row], data.streams)[0],
    before: withLabels(data.before, data.streams),
    after: withLabels(data.after, data.streams),
    warnings: cost.warnings,
  };
}

export async function readFields(
  caller: Caller,
  query: string,
  range: Range,
  more: Partial<Parameters<"GET /larch/api/v1/fields">> = {},
) {
  const parameters = { query, ...rangeParameters(range), ...more };
  const { data, cost } = await withCost(getJson("GET /larch/api/v1/fields", { ...caller, parameters }));
  return { ...data, warnings: cost.warnings };
}

export function readMetrics(caller: Caller, query: string, range: Range, step: number): Promise<Metrics> {
  const parameters = { query, ...rangeParameters(range), step: durationText(step) };
  return readSeries(getJson("GET /loki/api/v1/query_range", { ...caller, parameters }));
}

export function readMetricsAt(caller: Caller, query: string, time: number): Promise<Metrics> {
  return readSeries(
    getJson("GET /loki/api/v1/query", { ...caller, parameters: { query, time: isoTime(time) } }),
  );
}

async function readSeries(request: Promise<api.QueryDataAnswer>): Promise<Metrics> {
  const { data, cost } = await withCost(request);
  const series = [];
  for (const { metric, values } of seriesOf(data)) {
    const points = new Map<number, number>();
    for (const [seconds, text] of values) {
      points.set(Math.round(seconds * SECOND), Number(text.replace("Inf", "Infinity")));
    }
    series.push({ labels: metric, points });
  }
  return { ...cost, series };
}

function seriesOf(data: api.QueryData): api.Series[] {
  if (data.resultType === "vector")
    return data.result.map(({ metric, value }) => ({ metric, values: [value] }));
  if (data.resultType === "scalar") return [{ metric: {}, values: [data.result] }];
  return data.resultType === "matrix" ? data.result : [];
}

/** Lists the names of labels, or with `name` the values of one. */
export async function readLabels(caller: Caller, range: Range, name = "", query?: string): Promise<string[]> {
  const parameters = { query, ...rangeParameters(range) };
  const { data } = name
    ? await getJson("GET /loki/api/v1/label/{name}/values", {
        ...caller,
        parameters: { name, ...parameters },
      })
    : await getJson("GET /loki/api/v1/labels", { ...caller, parameters });
  return data ?? [];
}

export async function readPatterns(caller: Caller, query: string, range: Range, step: number) {
  const parameters = { query, ...rangeParameters(range), step: durationText(step) };
  return (await getJson("GET /loki/api/v1/patterns", { ...caller, parameters })).data;
}

/** Runs the query again, without the cache. */
export async function explain(
  caller: Caller,
  parameters: Parameters<"GET /loki/api/v1/query_range">,
): Promise<api.PieceReport[]> {
  const answer = await getJson("GET /loki/api/v1/query_range", {
    ...caller,
    parameters: { ...parameters, explain: true },
    headers: { "Cache-Control": "no-cache" },
  });
  return answer.data.explain?.pieces ?? [];
}

/** Throws the server's syntax error, if there is one. */
export async function checkSyntax(caller: Caller, query: string) {
  await getJson("GET /loki/api/v1/format_query", { ...caller, parameters: { query } });
}
