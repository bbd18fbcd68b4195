// Times, durations and amounts for people.

import { DAY, HOUR, MINUTE, millisOf, SECOND } from "./range";

/** `2026-11-30 09:30:12.345` */
export function formatTime(time: number, isUtc: boolean): string {
  const offset = isUtc ? 0 : new Date(time).getTimezoneOffset() * MINUTE;
  return new Date(time - offset).toISOString().slice(0, 23).replace("T", " ");
}

/** `2026-11-30 09:30:12` */
export function formatSecond(time: number, isUtc: boolean): string {
  return formatTime(time, isUtc).slice(0, 19);
}

/** `2026-11-30 09:30:12.345678901` */
export function formatNanos(nanos: string, isUtc: boolean): string {
  return formatTime(millisOf(nanos), isUtc) + nanos.padStart(6, "0").slice(-6);
}

/** `2026-11-30 09:30:00 to 09:45:00` */
export function formatSpan(start: number, end: number, isUtc: boolean): string {
  const first = formatSecond(start, isUtc);
  const last = formatSecond(end, isUtc);
  return `${first} to ${first.slice(0, 10) === last.slice(0, 10) ? last.slice(11) : last}${isUtc ? " UTC" : ""}`;
}

/** Rounds to one unit: `12 ms`, `1.5 s`, `4 minutes`. */
export function formatDuration(duration: number): string {
  if (duration < SECOND) return `${duration < 10 ? Number(duration.toFixed(1)) : Math.round(duration)} ms`;
  if (duration < MINUTE) return `${Number((duration / SECOND).toFixed(1))} s`;
  if (duration === DAY || duration >= 2 * DAY) return plural(Math.round(duration / DAY), "day");
  if (duration === HOUR || duration >= 2 * HOUR) return plural(Math.round(duration / HOUR), "hour");
  return plural(Math.round(duration / MINUTE), "minute");
}

export function formatCount(count: number): string {
  return String(Math.round(count)).replace(/\B(?=(\d{3})+$)/g, ",");
}

export function plural(count: number, noun: string, nouns = `${noun}s`): string {
  return `${formatCount(count)} ${count === 1 ? noun : nouns}`;
}

/** Three digits for narrow places: `0.0123`, `987`, `12.3k`, `4.5M`. */
export function formatShort(value: number): string {
  return Number.isFinite(value) ? scaled(value, 1000, ["", "k", "M", "G", "T", "P"]) : String(value);
}

export function formatBytes(bytes: number): string {
  return scaled(bytes, 1024, [" B", " KiB", " MiB", " GiB", " TiB", " PiB"]);
}

export function formatShare(share: number): string {
  if (share > 0 && share < 0.005) return "<1%";
  return share < 1 && share >= 0.995 ? ">99%" : `${Math.round(share * 100)}%`;
}

function scaled(value: number, base: number, units: string[]): string {
  let rest = value;
  let unit = 0;
  while (Math.abs(rest) >= 999.5 && unit < units.length - 1) {
    rest /= base;
    unit += 1;
  }
  return `${Number(rest.toPrecision(3))}${units[unit]}`;
}
