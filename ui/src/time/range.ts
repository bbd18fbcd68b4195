// Time ranges. The bounds of a range are milliseconds. Times of rows are nanoseconds, and so are always texts.

export const SECOND = 1000;
export const MINUTE = 60 * SECOND;
export const HOUR = 60 * MINUTE;
export const DAY = 24 * HOUR;

/** `end` is excluded. */
export interface Range {
  start: number;
  end: number;
}

const UNITS: Record<string, number> = { w: 7 * DAY, d: DAY, h: HOUR, m: MINUTE, s: SECOND, ms: 1 };

/** The server counts nanoseconds in 64 bits, which end in the year 2262. */
const LAST_TIME = Date.UTC(2262, 0, 1);

/** Steps of charts. From a minute on they are whole minutes, for which the server has counts ready. */
const STEPS = "1s 2s 5s 10s 15s 30s 1m 2m 5m 10m 15m 30m 1h 2h 3h 6h 12h 1d 2d 1w".split(" ");

/** `1h30m` is 5,400,000. */
export function parseDuration(text: string): number | undefined {
  if (!/^(\d+(ms|[wdhms]))+$/.test(text)) return undefined;
  let total = 0;
  for (const [, count, unit = ""] of text.matchAll(/(\d+)(ms|[wdhms])/g)) {
    total += Number(count) * (UNITS[unit] ?? 0);
  }
  return total;
}

/** The shortest text with one unit that LogQL reads as this duration. */
export function durationText(duration: number): string {
  const [unit, size] = Object.entries(UNITS).find(([, size]) => duration % size === 0) ?? ["ms", 1];
  return `${duration / size}${unit}`;
}

/** Reads `now`, `now-1h`, a date with an optional time and zone, or milliseconds since 1970 as in Grafana's links. */
export function parseTime(text: string, now: number, isUtc = false): number | undefined {
  const time = parseAnyTime(text.trim(), now, isUtc);
  return time >= 0 && time < LAST_TIME ? time : undefined;
}

function parseAnyTime(text: string, now: number, isUtc: boolean): number {
  if (text === "now") return now;
  if (/^now[-+]/.test(text)) {
    return now + (text[3] === "-" ? -1 : 1) * (parseDuration(text.slice(4)) ?? Number.NaN);
  }
  if (/^\d{12,13}$/.test(text)) return Number(text);
  const parts = /^(\d{4}-\d\d-\d\d)(?:[T ](\d\d:\d\d(?::\d\d(?:\.\d+)?)?)(Z|[-+]\d\d:\d\d)?)?$/.exec(text);
  if (!parts) return Number.NaN;
  const [, date, clock = "00:00", zone = isUtc ? "Z" : ""] = parts;
  return Date.parse(`${date}T${clock}${zone}`);
}

/** Returns a sentence if the texts make no range. */
export function parseRange(from: string, to: string, now: number, isUtc = false): Range | string {
  const start = parseTime(from, now, isUtc);
  const end = parseTime(to, now, isUtc);
  if (start === undefined || end === undefined) {
    return `"${start === undefined ? from : to}" is not a time. Write now, now-1h or 2026-11-30 09:30.`;
  }
  return start < end ? { start, end } : "The range ends before it starts. Swap its two times.";
}

export function isoTime(time: number): string {
  return new Date(time).toISOString().replace(".000Z", "Z");
}

/** Drops the last six digits. */
export function millisOf(nanos: string): number {
  return Number(BigInt(nanos) / 1_000_000n);
}

/** The smallest step that divides the range into at most `count` parts. */
export function stepFor(range: Range, count: number): number {
  const least = (range.end - range.start) / count;
  for (const text of STEPS) {
    const step = parseDuration(text) ?? 0;
    if (step >= least) return step;
  }
  return Math.ceil(least / DAY) * DAY;
}

/** About one point for every five pixels of a wide chart. */
export function metricStep(range: Range): number {
  return stepFor(range, 240);
}

/** Cuts a range at the multiples of `step`. The first and the last bucket can be shorter than the others. */
export function buckets(range: Range, step: number): Range[] {
  const all = [];
  for (let start = Math.floor(range.start / step) * step; start < range.end; start += step) {
    all.push({ start: Math.max(start, range.start), end: Math.min(start + step, range.end) });
  }
  return all;
}
