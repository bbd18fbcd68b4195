// Turns the answer to a metric query into what a chart draws.

import type { Caller } from "../api/http";
import { type Labels, type Metrics, readMetrics } from "../api/logs";
import { COLOURS } from "../chart/colours";
import type { ChartSeries } from "../chart/draw";
import { shorten } from "../lines/summary";
import { metricStep, type Range } from "../time/range";

export interface Graph extends Omit<Metrics, "series"> {
  range: Range;
  /** Each ends at the time of a point. */
  buckets: Range[];
  /** The highest first. */
  series: ChartSeries[];
}

export async function readGraph(
  caller: Caller,
  query: string,
  range: Range,
  step = metricStep(range),
): Promise<Graph> {
  // The server aligns points to the clock, and would add one outside the range at each end.
  const start = Math.ceil(range.start / step) * step;
  const end = Math.max(Math.floor(range.end / step) * step, start);
  const answer = await readMetrics(caller, query, { start, end }, step);
  const buckets: Range[] = [];
  for (let time = start; time <= end; time += step) buckets.push({ start: time - step, end: time });

  const ranked = answer.series.map(({ labels, points }) => {
    const values = buckets
      .map(({ end }) => points.get(end))
      .map((value) => (Number.isFinite(value) ? Number(value) : null));
    return {
      name: seriesName(labels),
      values,
      peak: Math.max(...values.map((value) => Math.abs(value ?? 0))),
    };
  });
  ranked.sort((a, b) => b.peak - a.peak);
  const series = ranked.map(({ name, values }, index) => ({
    name,
    values,
    colour: COLOURS[index % COLOURS.length] ?? "",
  }));
  return { ...answer, range, buckets, series };
}

export function seriesName(labels: Labels): string {
  const pairs = Object.entries(labels).map(([name, value]) => `${name}=${value}`);
  return shorten(pairs.join(", "), 400) || "value";
}

export function formatValue(value: number | null | undefined): string {
  if (value == null) return "";
  return value.toLocaleString(
    "en",
    Math.abs(value) >= 1000 ? { maximumFractionDigits: 0 } : { maximumSignificantDigits: 4 },
  );
}
