// Counts the lines of a search by time and level.

import type { Caller } from "../api/http";
import { type Metrics, readMetrics, readMetricsAt } from "../api/logs";
import { TONES, toneOf } from "../lines/summary";
import { countable } from "../logql/edit";
import { countQuery } from "../logql/text";
import { sum } from "../sum";
import { buckets, MINUTE, type Range, stepFor } from "../time/range";

/** Bars stay wide enough to click. */
const MAX_BUCKETS = 120;

export interface LevelCounts {
  range: Range;
  buckets: Range[];
  /** The most severe first. */
  levels: { level: string; counts: number[]; total: number }[];
  total: number;
  warnings: string[];
}

export async function countLevels(caller: Caller, query: string, range: Range): Promise<LevelCounts> {
  try {
    return await countBy(["detected_level"], caller, query, range);
  } catch (error) {
    // One application that invents hundreds of levels must not take the histogram from everybody.
    if (String(error).includes("number of series")) return countBy([], caller, query, range);
    throw error;
  }
}

/** The server aligns steps to the clock. So the partial buckets at both ends get queries of their own. */
async function countBy(labels: string[], caller: Caller, query: string, range: Range): Promise<LevelCounts> {
  const step = stepFor(range, MAX_BUCKETS);
  const all = buckets(range, step);
  const whole = all.filter(({ start, end }) => end - start === step);
  // A window of LogQL has its end but not its start, unlike a range. That matters for times in whole seconds. With
  // steps of minutes it hardly does, and the offset would keep the server from using its ready counts.
  const offset = step < MINUTE ? " offset 1ns" : "";
  const count = (length: number) => countQuery(countable(query), length, labels, offset);

  const requests: Promise<Metrics>[] = [];
  const first = whole[0];
  const last = whole.at(-1);
  if (first && last)
    requests.push(readMetrics(caller, count(step), { start: first.end, end: last.end }, step));
  for (const { start, end } of all) {
    if (end - start < step) requests.push(readMetricsAt(caller, count(end - start), end));
  }
  const answers = await Promise.all(requests);

  const byLevel = new Map<string, number[]>();
  for (const { labels: found, points } of answers.flatMap(({ series }) => series)) {
    const level = found.detected_level ?? "";
    const counts = byLevel.get(level);
    byLevel.set(
      level,
      all.map(({ end }, index) => (counts?.[index] ?? 0) + (points.get(end) ?? 0)),
    );
  }
  const levels = [...byLevel].map(([level, counts]) => ({ level, counts, total: sum(counts, Number) }));
  levels.sort((a, b) => TONES.indexOf(toneOf(a.level)) - TONES.indexOf(toneOf(b.level)) || b.total - a.total);
  const total = sum(levels, (level) => level.total);
  return { range, buckets: all, levels, total, warnings: answers.flatMap(({ warnings }) => warnings) };
}
