import { useState } from "preact/hooks";
import { now } from "../api/http";
import { isNarrow, isUtc } from "../state/preferences";
import { absolute, go, rangeOrProblem, type View, view } from "../state/view";
import { formatSecond, formatSpan, plural } from "../time/format";
import { durationText, isoTime, parseRange, parseTime, type Range, SECOND } from "../time/range";
import { Button } from "./Button";
import { closeMenu, Menu, MenuItem } from "./Menu";
import { TextField } from "./Parts";
import styles from "./RangePicker.module.css";
import { useShortcuts } from "./shortcuts";

export const PRESETS = ["5m", "15m", "1h", "6h", "24h", "7d", "30d"];

interface RangePickerProps {
  onChoose(change: Partial<View>): void;
}

export function RangePicker({ onChoose }: RangePickerProps) {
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
  const text = (
    <span class="cut">
      {isNarrow.value ? describeRange().replace(/^(Last |\d{4}-)/, "") : describeRange()}
    </span>
  );
  return (
    <Menu
      id="range"
      class={styles.opener}
      icon={isNarrow.value ? undefined : "clock"}
      text={text}
      title="Time range (t)"
    >
      <div class={styles.picker}>
        <div>
          {PRESETS.map((preset) => (
            <MenuItem
              key={preset}
              isChosen={view.value.from === `now-${preset}` && view.value.to === "now"}
              onClick={() => onChoose({ from: `now-${preset}`, to: "now" })}
            >
              {describePreset(preset)}
            </MenuItem>
          ))}
        </div>
        <RangeForm onChoose={onChoose} />
      </div>
    </Menu>
  );
}

export function describePreset(preset: string): string {
  const [, count = "", unit = ""] = /^(\d+)([smhdw])$/.exec(preset) ?? [];
  const noun = { s: "second", m: "minute", h: "hour", d: "day", w: "week" }[unit];
  return `Last ${noun ? plural(Number(count), noun).replace(/^1 /, "") : preset}`;
}

function describeRange(): string {
  const { from, to } = view.value;
  const range = rangeOrProblem.value;
  if (typeof range === "string") return "Invalid range";
  if (to === "now" && from.startsWith("now-")) return describePreset(from.slice(4));
  return formatSpan(range.start, range.end, isUtc.value);
}

/** Doubles the range around its middle, but not into the future. */
export function zoomOut({ start, end }: Range) {
  const half = Math.ceil((end - start) / 2);
  if (view.value.to === "now")
    go({ from: `now-${durationText(2 * Math.ceil((end - start) / SECOND) * SECOND)}` });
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

function RangeForm({ onChoose }: RangePickerProps) {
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
    onChoose({ from: kept(from, range.start), to: kept(to, range.end), live: "" });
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
