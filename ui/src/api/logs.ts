// The endpoints that read logs. docs/api.md describes them.

import { durationText, isoTime, type Range, SECOND } from "../time/range";
import { type Caller, getJson, type Parameters, type Reviver } from "./http";

export type Labels = Record<string, string>;
export type FieldSource = "stream" | "metadata" | "json" | "logfmt";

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

export interface FieldCounts {
  rows: number;
  baselineRows?: number;
  incomplete: boolean;
  fields: CountedField[];
}

export interface CountedField {
  name: string;
  sources: FieldSource[];
  /** The keys that lead to a field of JSON. */
  jsonPath?: string[];
  rows: number;
  cardinality?: number;
  maxError: number;
  values: { value: string; rows: number; baselineRows?: number }[];
}

export interface Pattern {
  pattern: string;
  level: string;
  samples: [number, number][];
}

/** One part of a query. Callers whose grants have selectors get no counts. */
export interface Piece {
  question: string;
  start: string;
  end: string;
  shard: string | null;
  path: string;
  why_not_faster: string[] | null;
  ingesters: { rows: number } | null;
  plan: Record<"chunks" | `skipped_by_${"time" | "streams" | "filters" | "limit"}`, number> | null;
  read: { chunks: number; bytes: number } | null;
  rows: { looked_at: number; after_filters: number } | null;
  nanoseconds: Record<"queued" | "waited" | "planned" | "fetched" | "run", number> | null;
}

interface Answer<T> {
  data: T & { stats?: { summary: { totalBytesProcessed: number } } };
  warnings?: string[];
}

type SentRow = Omit<Row, "labels"> & { stream: number };
type Sample = [number, string];
type SentSeries = { metric: Labels; values?: Sample[]; value?: Sample };

export function rangeParameters(range: Range): Parameters {
  return { start: isoTime(range.start), end: isoTime(range.end) };
}

export async function read<T>(
  caller: Caller,
  path: string,
  parameters: Parameters,
  reviver?: Reviver,
): Promise<{ data: T; cost: Cost }> {
  const started = performance.now();
  const { data, warnings = [] } = await getJson<Answer<T>>(path, { ...caller, parameters }, reviver);
  const bytes = data?.stats?.summary.totalBytesProcessed ?? 0;
  return { data, cost: { milliseconds: performance.now() - started, bytes, warnings } };
}

function withLabels(rows: SentRow[], streams: Labels[]): Row[] {
  return rows.map(({ stream, ...row }) => ({ ...row, labels: streams[stream] ?? {} }));
}

export async function readRows(caller: Caller, parameters: Parameters): Promise<RowPage> {
  type Sent = { streams: Labels[]; rows: SentRow[]; next?: string };
  const { data, cost } = await read<Sent>(caller, "larch/api/v1/rows", parameters);
  return { ...cost, rows: withLabels(data.rows, data.streams), next: data.next };
}

/** `row` is missing if it was deleted. Its neighbours come oldest first. */
export async function readContext(caller: Caller, parameters: Parameters) {
  type Sent = { streams: Labels[]; row?: SentRow; before: SentRow[]; after: SentRow[] };
  const { data, cost } = await read<Sent>(caller, "larch/api/v1/context", parameters);
  return {
    row: data.row && withLabels([data.row], data.streams)[0],
    before: withLabels(data.before, data.streams),
    after: withLabels(data.after, data.streams),
    warnings: cost.warnings,
  };
}

export async function readFields(caller: Caller, query: string, range: Range, more: Parameters = {}) {
  const parameters = { query, ...rangeParameters(range), ...more };
  const { data, cost } = await read<FieldCounts>(caller, "larch/api/v1/fields", parameters);
  return { ...data, warnings: cost.warnings };
}

export function readMetrics(caller: Caller, query: string, range: Range, step: number): Promise<Metrics> {
  const parameters = { query, ...rangeParameters(range), step: durationText(step) };
  return readSeries(caller, "loki/api/v1/query_range", parameters);
}

export function readMetricsAt(caller: Caller, query: string, time: number): Promise<Metrics> {
  return readSeries(caller, "loki/api/v1/query", { query, time: isoTime(time) });
}

async function readSeries(caller: Caller, path: string, parameters: Parameters): Promise<Metrics> {
  const { data, cost } = await read<{ result: SentSeries[] }>(caller, path, parameters);
  const series = [];
  for (const { metric, value, values = value ? [value] : [] } of data.result) {
    const points = new Map<number, number>();
    for (const [seconds, text] of values) {
      points.set(Math.round(seconds * SECOND), Number(text.replace("Inf", "Infinity")));
    }
    series.push({ labels: metric, points });
  }
  return { ...cost, series };
}

/** Lists the names of labels, or with `name` the values of one. */
export async function readLabels(caller: Caller, range: Range, name = "", query?: string): Promise<string[]> {
  const path = name ? `loki/api/v1/label/${encodeURIComponent(name)}/values` : "loki/api/v1/labels";
  const { data } = await read<string[] | undefined>(caller, path, { query, ...rangeParameters(range) });
  return data ?? [];
}

export async function readPatterns(caller: Caller, query: string, range: Range, step: number) {
  const parameters = { query, ...rangeParameters(range), step: durationText(step) };
  const { data, cost } = await read<Pattern[] | null>(caller, "loki/api/v1/patterns", parameters);
  return { patterns: data ?? [], warnings: cost.warnings };
}

/** Runs the query again, without the cache. */
export async function explain(caller: Caller, parameters: Parameters): Promise<Piece[]> {
  const answer = await getJson<Answer<{ explain: { pieces: Piece[] } }>>("loki/api/v1/query_range", {
    ...caller,
    parameters: { ...parameters, explain: "true" },
    headers: { "Cache-Control": "no-cache" },
  });
  return answer.data.explain.pieces;
}

/** Throws the server's syntax error, if there is one. */
export async function checkSyntax(caller: Caller, query: string) {
  await getJson("loki/api/v1/format_query", { ...caller, parameters: { query } });
}
