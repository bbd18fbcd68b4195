import { expect, test } from "vitest";
import { firingTimes } from "../panels/firing";
import { formatBytes, formatNanos, formatShort } from "./format";
import { buckets, DAY, parseRange, parseTime, stepFor } from "./range";

const NOW = Date.UTC(2026, 10, 30, 12);

test.each([
  ["now-1h30m", NOW - 5_400_000],
  ["2026-11-30 12:00", NOW],
  ["2026-11-30T13:00:00.5+01:00", NOW + 500],
  [String(NOW), NOW],
  ["now-", undefined],
  ["2026-13-01", undefined],
  ["now-9999w", undefined],
])("%s is read as a time", (text, time) => {
  expect(parseTime(text, NOW, true)).toBe(time);
});

test("ranges are checked and divided", () => {
  expect(parseRange("now", "now-1h", NOW)).toMatch(/ends before it starts/);
  expect(stepFor({ start: 0, end: 30 * DAY }, 120)).toBe(DAY / 4);
  expect(buckets({ start: 5, end: 21 }, 10).map(({ start, end }) => [start, end])).toEqual([
    [5, 10],
    [10, 20],
    [20, 21],
  ]);
});

test("nanoseconds and amounts are formatted", () => {
  expect(formatNanos("1790812822494853001", true)).toBe("2026-10-01 00:00:22.494853001");
  expect([999.6, 0.01234, 1_250_000].map(formatShort)).toEqual(["1k", "0.0123", "1.25M"]);
  expect(formatBytes(4 * 1024 * 1024)).toBe("4 MiB");
});

test("an alert fires when its condition has held long enough", () => {
  const minutes = buckets({ start: 0, end: 8 }, 1);
  const isTrue = (index: number) => "-xxxx-xx"[index] === "x";
  expect(firingTimes(minutes, isTrue, 0)).toEqual([
    { start: 2, end: 6 },
    { start: 7, end: 9 },
  ]);
  expect(firingTimes(minutes, isTrue, 2)).toEqual([{ start: 4, end: 6 }]);
});
