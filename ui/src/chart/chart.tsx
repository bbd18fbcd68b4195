// A chart over time, with a tooltip. Dragging selects a part of its range, and a click one bucket.

import { useLayoutEffect, useRef, useState } from "preact/hooks";
import { Badge } from "../parts/Parts";
import { isDark, isUtc } from "../state/preferences";
import { formatCount, formatSecond, formatSpan } from "../time/format";
import type { Range } from "../time/range";
import styles from "./Chart.module.css";
import { type Drawing, draw } from "./draw";

/** A shorter move is a click. In pixels. */
const MIN_DRAG = 4;
const LISTED_SERIES = 10;

interface ChartProps extends Drawing {
  /** For those who cannot see it. */
  description: string;
  onSelect?(range: Range): void;
}

/** It fills its parent. */
export function Chart({ description, onSelect, ...drawing }: ChartProps) {
  const { kind, isScattered, range, buckets, series, threshold, highlights } = drawing;
  const canvas = useRef<HTMLDivElement>(null);
  const [area, setArea] = useState({ left: 0, width: 1, height: 0 });
  // Both in pixels from the left edge of the area.
  const [pointer, setPointer] = useState<number>();
  const [dragStart, setDragStart] = useState<number>();

  useLayoutEffect(
    () => (canvas.current ? draw(canvas.current, drawing, setArea) : undefined),
    [kind, isScattered, range, buckets, series, threshold, highlights, isDark.value, isUtc.value],
  );

  const xOf = (time: number) => ((time - range.start) / (range.end - range.start)) * area.width;
  function indexAt(x: number): number {
    const half = (bucket: Range) => (kind === "lines" ? (bucket.end - bucket.start) / 2 : 0);
    const index = buckets.findIndex((bucket) => xOf(bucket.end + half(bucket)) > x);
    return index < 0 ? buckets.length - 1 : index;
  }
  function spanOf(a: number, b: number): Range | undefined {
    const first = buckets[indexAt(Math.min(a, b))];
    const last = buckets[indexAt(Math.max(a, b))];
    return first && last && { start: Math.max(first.start, range.start), end: last.end };
  }
  function place(event: PointerEvent): number {
    const left = (event.currentTarget as HTMLElement).getBoundingClientRect().left;
    return Math.max(0, Math.min(event.clientX - left, area.width));
  }
  function press(event: PointerEvent) {
    if (!onSelect || event.button !== 0) return;
    (event.currentTarget as HTMLElement).setPointerCapture(event.pointerId);
    setDragStart(place(event));
    setPointer(place(event));
  }
  function release(event: PointerEvent) {
    if (dragStart === undefined) return;
    const part = spanOf(dragStart, place(event));
    leave();
    if (part && (kind === "bars" || Math.abs(place(event) - dragStart) >= MIN_DRAG)) onSelect?.(part);
  }
  function leave() {
    setDragStart(undefined);
    setPointer(undefined);
  }

  const span = pointer === undefined ? undefined : spanOf(dragStart ?? pointer, pointer);
  const isPoint = kind === "lines" && dragStart === undefined;
  const left = span && xOf(isPoint ? span.end : span.start);
  return (
    <div class={styles.chart} role="img" aria-label={description}>
      <div ref={canvas} class={styles.canvas} />
      <div
        class={styles.area}
        style={{ left: `${area.left}px`, width: `${area.width}px`, height: `${area.height}px` }}
        onPointerDown={press}
        onPointerMove={(event) => setPointer(place(event))}
        onPointerUp={release}
        onPointerLeave={leave}
        onPointerCancel={leave}
      >
        {span && left !== undefined && pointer !== undefined && (
          <>
            <div class={styles.selection} style={{ left: `${left}px`, width: `${xOf(span.end) - left}px` }} />
            <div
              class={styles.tooltip}
              data-on-left={pointer > area.width / 2}
              style={{ left: `${pointer}px` }}
            >
              {isPoint ? formatSecond(span.end, isUtc.value) : formatSpan(span.start, span.end, isUtc.value)}
              {dragStart === undefined && <Values series={series} index={indexAt(pointer)} />}
            </div>
          </>
        )}
      </div>
    </div>
  );
}

function Values({ series, index }: { series: Drawing["series"]; index: number }) {
  const present = series.flatMap(({ name, colour, values }) => {
    const value = values[index];
    return value == null ? [] : [{ name, colour, value }];
  });
  if (present.length > LISTED_SERIES) present.sort((a, b) => b.value - a.value);
  return (
    <>
      {present.slice(0, LISTED_SERIES).map(({ name, colour, value }) => (
        <p key={name}>
          <Badge colour={colour}>
            <span class="cut">{name}</span>
          </Badge>
          {Number.isInteger(value) ? formatCount(value) : Number(value.toPrecision(4))}
        </p>
      ))}
    </>
  );
}
