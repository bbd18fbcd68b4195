// Draws axes, lines and stacked bars on a canvas.

import uPlot from "uplot";
import { isUtc } from "../state/preferences";
import { formatShort, formatTime } from "../time/format";
import { DAY, MINUTE, type Range } from "../time/range";

export interface ChartSeries {
  name: string;
  /** A colour of CSS, or `var(--name)`. */
  colour: string;
  /** One for each bucket. */
  values: (number | null)[];
}

export interface Drawing {
  /** A bar covers its bucket. A line has a point at the end of each. */
  kind: "bars" | "lines";
  /** Leaves out the lines between points, for values that are single events. */
  isScattered?: boolean;
  range: Range;
  buckets: Range[];
  series: ChartSeries[];
  threshold?: number;
  /** Times with a red background. */
  highlights?: Range[];
}

/** The place of the data inside the axes, in pixels. */
export interface Area {
  left: number;
  width: number;
  height: number;
}

/** Keeps the chart as large as `parent`. Returns a function that removes it. */
export function draw(parent: HTMLElement, drawing: Drawing, onLayout: (area: Area) => void): () => void {
  const { kind, buckets, series } = drawing;
  const colour = (text: string) => {
    const name = /^var\((.*)\)$/.exec(text)?.[1];
    return name ? getComputedStyle(parent).getPropertyValue(name) : text;
  };
  const lines = kind === "lines" && !drawing.isScattered ? series : [];
  const axis = {
    stroke: colour("var(--muted)"),
    font: "11px system-ui, sans-serif",
    ticks: { show: false },
    gap: 4,
  };
  const options: uPlot.Options = {
    width: parent.clientWidth,
    height: parent.clientHeight,
    ms: 1,
    padding: [8, 8, 0, 0],
    cursor: { show: false },
    select: { show: false, left: 0, top: 0, width: 0, height: 0 },
    legend: { show: false },
    tzDate: isUtc.value ? (time) => uPlot.tzDate(new Date(time), "Etc/UTC") : undefined,
    scales: { x: { range: [drawing.range.start, drawing.range.end] }, y: { range: valueRange(drawing) } },
    axes: [
      { ...axis, size: 20, space: 72, grid: { show: false }, values: timeLabels },
      {
        ...axis,
        size: 44,
        space: Math.max(24, parent.clientHeight / 8),
        grid: { stroke: colour("var(--divider)"), width: 1 },
        values: valueLabels,
      },
    ],
    series: [
      {},
      ...lines.map((line) => ({ stroke: colour(line.colour), width: 1.5, points: { show: false } })),
      {},
    ],
    hooks: {
      draw: [
        (plot) => {
          drawAreas(plot, drawing, colour);
          const { left, top, width, height } = plot.bbox;
          const ratio = uPlot.pxRatio;
          onLayout({ left: left / ratio, width: width / ratio, height: (top + height) / ratio });
        },
      ],
    },
  };
  // The last series is empty. Without any, the library would draw no axis for the bars.
  const data = [buckets.map(({ end }) => end), ...lines.map(({ values }) => values), buckets.map(() => null)];
  const plot = new uPlot(options, data as uPlot.AlignedData, parent);
  const observer = new ResizeObserver(() =>
    plot.setSize({ width: parent.clientWidth, height: parent.clientHeight }),
  );
  observer.observe(parent);
  return () => {
    observer.disconnect();
    plot.destroy();
  };
}

function valueRange({ kind, buckets, series, threshold = 0 }: Drawing): [number, number] {
  let least = Math.min(threshold, 0);
  let most = Math.max(threshold, 0);
  for (const index of buckets.keys()) {
    const values = series.map((one) => one.values[index] ?? 0);
    const stack = (sign: number) => values.reduce((sum, value) => sum + (value * sign > 0 ? value : 0), 0);
    least = Math.min(least, ...(kind === "bars" ? [stack(-1)] : values));
    most = Math.max(most, ...(kind === "bars" ? [stack(1)] : values));
  }
  return least === most ? [0, 1] : [least * 1.05, most * 1.05];
}

function valueLabels(_: uPlot, values: number[]): string[] {
  return values.map(formatShort);
}

function timeLabels(_: uPlot, times: number[], _axis: number, _space: number, step: number): string[] {
  return times.map((time) => {
    const text = formatTime(time, isUtc.value);
    if (step >= DAY || text.endsWith("00:00:00.000")) return text.slice(5, 10);
    return text.slice(11, step >= MINUTE ? 16 : step >= 1000 ? 19 : 23);
  });
}

function drawAreas(plot: uPlot, drawing: Drawing, colour: (text: string) => string) {
  const { ctx, bbox } = plot;
  const x = (time: number) => Math.round(plot.valToPos(Math.max(time, drawing.range.start), "x", true));
  const y = (value: number) => Math.round(plot.valToPos(value, "y", true));
  const pixel = Math.round(uPlot.pxRatio);
  const colours = drawing.series.map((one) => colour(one.colour));
  ctx.save();
  for (const [index, { start, end }] of drawing.buckets.entries()) {
    const width = x(end) - x(start);
    const stacks = { up: 0, down: 0 };
    for (const [place, { values }] of drawing.series.entries()) {
      const value = values[index];
      if (value == null) continue;
      ctx.fillStyle = colours[place] ?? "";
      if (drawing.kind === "lines") {
        // A point without neighbours makes no line.
        const isAlone = values[index - 1] == null && values[index + 1] == null;
        if (isAlone || drawing.isScattered)
          ctx.fillRect(x(end) - 2 * pixel, y(value) - 2 * pixel, 4 * pixel, 4 * pixel);
      } else if (value !== 0) {
        const side = value > 0 ? "up" : "down";
        // One error among a million lines still gets two pixels.
        const height = Math.max(Math.abs(y(value) - y(0)), place === 0 ? 2 * pixel : 1);
        const top = side === "up" ? y(0) - stacks.up - height : y(0) + stacks.down;
        ctx.fillRect(x(start), top, width > 3 * pixel ? width - pixel : Math.max(width, pixel), height);
        stacks[side] += height;
      }
    }
  }
  ctx.fillStyle = colour("var(--bar-error)");
  if (drawing.threshold !== undefined) ctx.fillRect(bbox.left, y(drawing.threshold), bbox.width, pixel);
  ctx.globalAlpha = 0.2;
  for (const { start, end } of drawing.highlights ?? []) {
    ctx.fillRect(x(start), bbox.top, Math.max(x(end) - x(start), 2 * pixel), bbox.height);
  }
  ctx.restore();
}
