import { useState } from "preact/hooks";
import { now } from "../api/http";
import { isUtc } from "../state/preferences";
import { absolute, go, rangeOrProblem, run, view } from "../state/view";
import { formatDuration, formatSecond, formatSpan } from "../time/format";
import { durationText, isoTime, parseDuration, parseRange, parseTime, type Range } from "../time/range";
import { Button } from "./Button";
import { closeMenu, Menu, MenuItem } from "./Menu";
import { TextField } from "./Parts";
import styles from "./RangePicker.module.css";
import { useShortcuts } from "./shortcuts";

export const PRESETS = ["5m", "15m", "1h", "6h", "24h", "7d", "30d"];

export function RangePicker() {
  const range = rangeOrProblem.value;
  const onRange = (change: (range: Range) => void) =>
    typeof range === "string" ? undefined : () => change(range);
  useShortcuts({
    t: () => document.getElementById("range")?.click(),
    "[": onRange((old) => shift(old, -1)),
    "]": onRange((old) => shift(old, 1)),
    "-": onRange(zoomOut),
    "+": onRange(zoomIn),
  });
  const text = <span class="cut">{describeRange()}</span>;
  return (
    <Menu id="range" class={styles.opener} icon="clock" text={text} title="Time range (t)">
      <div class={styles.picker}>
        <div>
          {PRESETS.map((preset) => (
            <MenuItem
              key={preset}
              isChosen={view.value.from === `now-${preset}` && view.value.to === "now"}
              onClick={() => run({ from: `now-${preset}`, to: "now" })}
            >
              {describePreset(preset)}
            </MenuItem>
          ))}
        </div>
        <RangeForm />
      </div>
    </Menu>
  );
}

export function describePreset(preset: string): string {
  const text = formatDuration(parseDuration(preset) ?? 0);
  return `Last ${text === "1 day" ? "24 hours" : text.replace(/^1 /, "")}`;
}

export function describeRange(): string {
  const { from, to } = view.value;
  const range = rangeOrProblem.value;
  if (typeof range === "string") return "Invalid range";
  if (to === "now" && from.startsWith("now-")) return describePreset(from.slice(4));
  return formatSpan(range.start, range.end, isUtc.value);
}

/** Doubles the range around its middle, but not into the future. */
export function zoomOut({ start, end }: Range) {
  const half = Math.ceil((end - start) / 2);
  if (view.value.to === "now") go({ from: `now-${durationText(Math.ceil(half / 250) * 1000)}` });
  else go(absolute({ start: Math.max(start - half, 0), end: Math.max(end, Math.min(end + half, now())) }));
}

/** Shows a part of the range. The time before that part is the baseline of Compare. */
export function zoomTo(part: Range, whole: Range) {
  const baseline = Math.min(whole.start, 2 * part.start - part.end);
  go({ ...absolute(part), baseline: isoTime(baseline), live: "" });
}

function zoomIn(range: Range) {
  const quarter = Math.floor((range.end - range.start) / 4);
  zoomTo({ start: range.start + quarter, end: range.end - quarter }, range);
}

function shift({ start, end }: Range, direction: number) {
  const step = direction * Math.ceil((end - start) / 2);
  go({ ...absolute({ start: start + step, end: end + step }), live: "" });
}

function RangeForm() {
  const [from, setFrom] = useState(editable(view.value.from));
  const [to, setTo] = useState(editable(view.value.to));
  const [problem, setProblem] = useState("");

  function apply(event: Event) {
    event.preventDefault();
    const range = parseRange(from, to, now(), isUtc.value);
    if (typeof range === "string") return setProblem(range);
    // A link must mean the same in every time zone.
    const kept = (text: string, time: number) =>
      text.trim().startsWith("now") ? text.trim() : isoTime(time);
    closeMenu(event);
    run({ from: kept(from, range.start), to: kept(to, range.end), live: "" });
  }

  return (
    <form class="down" onSubmit={apply}>
      <TextField label="From" value={from} onChange={setFrom} />
      <TextField label="To" value={to} onChange={setTo} />
      <p class={problem ? "toned" : "muted"} data-tone="error" role="status">
        {problem ||
          `Write now-2h, or a time in ${isUtc.value ? "UTC" : "your zone"} such as 2026-11-30 09:30.`}
      </p>
      <Button type="submit">Apply</Button>
    </form>
  );
}

function editable(text: string): string {
  const time = text.startsWith("now") ? undefined : parseTime(text, 0);
  return time === undefined ? text : formatSecond(time, isUtc.value);
}
