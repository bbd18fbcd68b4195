// Sums up the pieces of a query, and says what would make it faster.

import type { PieceReport } from "../api/types";
import { sum } from "../sum";
import { formatShare, plural } from "../time/format";

/** A query that reads no more takes a few milliseconds, whatever it does with them. */
const FEW_CHUNKS = 4;

/** The chunks that are left after each way of skipping them. */
export function funnel(pieces: PieceReport[]): { name: string; chunks: number }[] {
  const all = sum(pieces, ({ plan }) => plan?.chunks);
  const inRange = all - sum(pieces, ({ plan }) => plan?.skipped_by_time);
  const ofStreams = inRange - sum(pieces, ({ plan }) => plan?.skipped_by_streams);
  return [
    { name: "In the segments", chunks: all },
    { name: "In the time range", chunks: inRange },
    { name: "With these labels", chunks: ofStreams },
    {
      name: "With these words and ids",
      chunks: ofStreams - sum(pieces, ({ plan }) => plan?.skipped_by_filters),
    },
    { name: "Read", chunks: sum(pieces, ({ read }) => read?.chunks) },
  ];
}

export function advise(pieces: PieceReport[], isMetric: boolean): string {
  if (pieces.some(({ read }) => !read)) {
    return "Counts of chunks and lines are withheld, because your access is limited to some streams.";
  }
  const [, inRange = 0, ofStreams = 0, withWords = 0, read = 0] = funnel(pieces).map(({ chunks }) => chunks);
  const reasons = pieces.flatMap(({ why_not_faster }) => why_not_faster ?? []);
  const reason = (path: string) =>
    reasons.find((text) => text.startsWith(`${path}: `))?.slice(path.length + 2);
  const time = (part: "queued" | "waited" | "fetched" | "run") =>
    sum(pieces, ({ nanoseconds }) => nanoseconds?.[part]);

  if (reason("needles")) return `${reason("needles")}.`;
  if (inRange === 0)
    return "All lines of this range are still in memory, so the query reads nothing from storage.";
  if (read <= FEW_CHUNKS)
    return `This query is as fast as it gets: it reads ${plural(read, "stored chunk")}.`;
  if (time("queued") + time("waited") > time("fetched") + time("run")) {
    return "The query mostly waited for its turn. Run fewer queries at once, or add queriers.";
  }
  if (reason("columns"))
    return `It is evaluated row by row, because ${reason("columns")}. Without that, it runs on columns.`;
  if (read < withWords / 2 && !isMetric)
    return "It stops as soon as it has the first lines, so a longer range costs no more.";
  if (ofStreams > inRange * 0.9 && withWords === ofStreams) {
    return "It reads the lines of nearly all streams. Choose a service, or search for a rare word or an id.";
  }
  if (isMetric && reason("histograms")) return `Ready counts would be faster, but ${reason("histograms")}.`;
  return `Labels and the index skip ${formatShare(1 - withWords / inRange)} of the chunks. A shorter range or a rarer word skips more.`;
}
