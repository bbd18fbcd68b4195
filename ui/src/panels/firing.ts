// Replays an alerting rule on the values of its query.

import type { Range } from "../time/range";

/** The times in which an alert of one series fires. It needs `isTrue` at every point for `hold` milliseconds. */
export function firingTimes(buckets: Range[], isTrue: (index: number) => boolean, hold: number): Range[] {
  const times: Range[] = [];
  let activeSince: number | undefined;
  for (const [index, { start, end }] of buckets.entries()) {
    activeSince = isTrue(index) ? (activeSince ?? end) : undefined;
    if (activeSince === undefined || end - activeSince < hold) continue;
    // It fires until the next evaluation.
    const next = end + (end - start);
    const last = times.at(-1);
    if (last?.end === end) last.end = next;
    else times.push({ start: end, end: next });
  }
  return times;
}
