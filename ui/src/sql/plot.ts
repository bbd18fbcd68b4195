// Finds the chart that fits a result. Numbers are drawn, a time is the axis, and the other columns name the series.

import type { Cell } from "../api/sql";
import type { Table } from "../api/types";
import { COLOURS } from "../chart/colours";
import type { ChartSeries } from "../chart/draw";
import { shorten, toneOf } from "../lines/summary";
import { isNumeric } from "./cells";

/** More steps than a chart has pixels are not worth filling in. */
const MAX_STEPS = 2000;
const MAX_NAME_LENGTH = 200;

export interface TimePlot {
  kind: "time";
  /** Ascending. With a `step`, they include the times that have no row. */
  times: number[];
  step?: number;
  /** The highest first, and one for each colour at most. */
  series: ChartSeries[];
  seriesCount: number;
}

/** A bar for each row. */
export interface RowPlot {
  kind: "rows";
  names: string[];
  /** The indexes of the columns that can be drawn. */
  measures: number[];
}

export function plotOf({ columns, rows }: Table): TimePlot | RowPlot | undefined {
  const indexes = [...columns.keys()];
  const measures = indexes.filter((index) => columns[index] && isNumeric(columns[index]));
  const keys = indexes.filter(
    (index) => columns[index]?.type === "text" || columns[index]?.type === "boolean",
  );
  const axis = columns.findIndex(({ type }) => type === "timestamp");
  if (measures.length === 0 || rows.length < 2) return undefined;

  const names = rows.map((row) => keys.map((index) => String(row[index] ?? "NULL") || "''").join(", "));
  // With about one row for each name, as in `app, max(timestamp), count(*)`, nothing changes over time.
  const nameCount = new Set(names).size;
  const namesRepeat = nameCount < rows.length && nameCount <= Math.max(rows.length / 2, COLOURS.length);
  const plot = axis >= 0 && namesRepeat && timePlot({ columns, rows }, axis, measures, names);
  if (plot) return plot;
  return keys.length > 0 ? { kind: "rows", names, measures } : undefined;
}

export function numberOf(cell: Cell | undefined): number | undefined {
  return cell != null && Number.isFinite(Number(cell)) ? Number(cell) : undefined;
}

function timePlot(
  { columns, rows }: Table,
  axis: number,
  measures: number[],
  names: string[],
): TimePlot | undefined {
  const found = new Map<string, { points: Map<number, number>; peak: number }>();
  const present = new Set<number>();
  for (const [index, row] of rows.entries()) {
    const time = Date.parse(String(row[axis]));
    if (Number.isNaN(time)) continue;
    present.add(time);
    for (const measure of measures) {
      const value = numberOf(row[measure]);
      if (value === undefined) continue;
      const title = measures.length > 1 || !names[index] ? columns[measure]?.name : "";
      const name = [title, names[index]].filter(Boolean).join(": ");
      const series = found.get(name) ?? { points: new Map(), peak: 0 };
      // Of several rows in one millisecond, the chart must not hide the outlier.
      if (Math.abs(value) >= Math.abs(series.points.get(time) ?? 0)) series.points.set(time, value);
      found.set(name, { ...series, peak: Math.max(series.peak, Math.abs(value)) });
    }
  }
  if (present.size < 2 || found.size === 0) return undefined;

  const { times, step } = withGaps([...present].sort((a, b) => a - b));
  const highest = [...found].sort(([, a], [, b]) => b.peak - a.peak).slice(0, COLOURS.length);
  const tones = highest.map(([name]) => toneOf(name));
  const areLevels =
    columns.some(({ name }) => name.endsWith("level")) && new Set(tones).size === tones.length;
  const series = highest.map(([name, { points }], index) => ({
    name: shorten(name, MAX_NAME_LENGTH),
    colour: areLevels ? `var(--bar-${tones[index]})` : (COLOURS[index] ?? ""),
    values: times.map((time) => points.get(time) ?? null),
  }));
  return { kind: "time", times, step, series, seriesCount: found.size };
}

/** `GROUP BY time(5m)` has no row for five minutes without lines. A line across them would invent values. */
function withGaps(times: number[]): { times: number[]; step?: number } {
  const [first = 0] = times;
  const step = times.reduce(
    (least, time, index) => Math.min(least, time - (times[index - 1] ?? -Infinity)),
    Infinity,
  );
  const count = ((times.at(-1) ?? 0) - first) / step + 1;
  if (count > MAX_STEPS || times.some((time) => (time - first) % step !== 0)) return { times };
  return { times: Array.from({ length: count }, (_, index) => first + index * step), step };
}
