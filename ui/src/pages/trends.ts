// Finds the patterns of a range, and compares them with the day before.

import type { Caller } from "../api/http";
import { readMetricsAt, readPatterns } from "../api/logs";
import { TONES, toneOf } from "../lines/summary";
import { countQuery, quote } from "../logql/text";
import { sum } from "../sum";
import { buckets, DAY, type Range, SECOND, stepFor } from "../time/range";

/** A smaller rise is the usual difference between two days. */
export const NOTABLE_RISE = 3;
const MAX_BARS = 48;
/** The server mines no finer. */
const MIN_STEP = 10 * SECOND;
/** Each check is a query. */
const MAX_CHECKS = 24;
const CHECKS_AT_ONCE = 4;

export interface Trend {
  pattern: string;
  level: string;
  counts: number[];
  total: number;
  /** Its lines in the earlier range. Missing if they were not counted. */
  before?: number;
  /** It looks new or much more frequent, but too many others did too. */
  isUnchecked?: boolean;
}

export interface Trends {
  trends: Trend[];
  earlier: Range;
  /** Whether the earlier range has any lines. If not, nothing counts as new. */
  hasEarlier: boolean;
}

/** New patterns come first, then those that rose most, then the frequent ones. */
export async function readTrends(caller: Caller, selector: string, range: Range): Promise<Trends> {
  const shift = Math.ceil((range.end - range.start) / DAY) * DAY;
  const earlier = { start: range.start - shift, end: range.end - shift };
  const count = async (filter: string) => {
    const { series } = await readMetricsAt(
      caller,
      countQuery(selector + filter, earlier.end - earlier.start),
      earlier.end,
    );
    return sum([...(series[0]?.points.values() ?? [])], (lines) => lines);
  };
  const [today, yesterday] = await Promise.all([
    mine(caller, selector, range),
    mine(caller, selector, earlier),
  ]);
  const hasEarlier = yesterday.length > 0 || (await count("")) > 0;

  const known = new Map(yesterday.map(({ pattern, total }) => [pattern, total]));
  for (const trend of today) trend.before = known.get(trend.pattern);
  // Mining leaves out rare patterns, and can word the same lines differently. So the lines decide what is new.
  const doubtful = today.filter(({ total, before = 0 }) => hasEarlier && total >= NOTABLE_RISE * before);
  for (const trend of doubtful) Object.assign(trend, { before: undefined, isUnchecked: true });
  doubtful.sort((a, b) => TONES.indexOf(toneOf(a.level)) - TONES.indexOf(toneOf(b.level)));
  const unchecked = doubtful.slice(0, MAX_CHECKS);
  const check = async () => {
    for (let trend = unchecked.shift(); trend; trend = unchecked.shift()) {
      Object.assign(trend, { before: await count(` |> ${quote(trend.pattern)}`), isUnchecked: false });
    }
  };
  await Promise.all(Array.from({ length: CHECKS_AT_ONCE }, check));

  const rank = (trend: Trend) =>
    rise(trend) >= NOTABLE_RISE
      ? Math.min(rise(trend), Number.MAX_VALUE)
      : Number(trend.isUnchecked ?? false);
  const trends = today.toSorted((a, b) => rank(b) - rank(a));
  return { trends, earlier, hasEarlier };
}

/** How many times as frequent it has become. Infinite for a new pattern, and 1 if that is unknown. */
export function rise({ total, before }: Trend): number {
  return before === undefined ? 1 : total / before;
}

/** The most frequent first. The server lists a pattern once for each level. */
export async function mine(caller: Caller, selector: string, range: Range) {
  const step = Math.max(stepFor(range, MAX_BARS), MIN_STEP);
  const bars = buckets(range, step);
  const first = Math.floor(range.start / step);
  const patterns = await readPatterns(caller, selector, range, step);
  const byPattern = new Map<string, Trend>();
  const totalOf = (samples: [number, number][]) => sum(samples, ([, lines]) => lines);
  for (const { pattern, level, samples } of patterns.toSorted(
    (a, b) => totalOf(b.samples) - totalOf(a.samples),
  )) {
    const trend = byPattern.get(pattern) ?? { pattern, level, counts: bars.map(() => 0), total: 0 };
    byPattern.set(pattern, trend);
    for (const [seconds, lines] of samples) {
      const index = Math.max(0, Math.min(Math.floor((seconds * SECOND) / step) - first, bars.length - 1));
      trend.counts[index] = (trend.counts[index] ?? 0) + lines;
      trend.total += lines;
    }
  }
  return [...byPattern.values()].sort((a, b) => b.total - a.total);
}
