// The chart above the rows of a result, if one fits.

import { useMemo } from "preact/hooks";
import type { Table } from "../api/types";
import { Chart } from "../chart/chart";
import { shorten } from "../lines/summary";
import { formatValue } from "../panels/series";
import { Button } from "../parts/Button";
import { Badge, Meter } from "../parts/Parts";
import { zoomTo } from "../parts/RangePicker";
import { adjust, view } from "../state/view";
import { formatCount, plural } from "../time/format";
import type { Range } from "../time/range";
import { numberOf, plotOf, type RowPlot, type TimePlot } from "./plot";
import styles from "./Sql.module.css";

/** They leave half of a laptop's screen to the table. */
const DRAWN_ROWS = 12;
const FORMS = { lines: "Lines", bars: "Bars", table: "No chart" };

type Form = keyof typeof FORMS;

export function Figure({ table, range }: { table: Table; range: Range }) {
  const plot = useMemo(() => plotOf(table), [table]);
  if (!plot) return null;
  // A bar over time needs a width.
  const forms: Form[] =
    plot.kind === "rows" ? ["bars", "table"] : plot.step ? ["lines", "bars", "table"] : ["lines", "table"];
  const form = forms.find((form) => form === view.value.chart) ?? forms[0];
  return (
    <figure class={styles.figure} aria-label="Chart">
      <div class={styles.choices}>
        <div class="across grow">
          {form !== "table" &&
            (plot.kind === "time" ? <Legend plot={plot} /> : <Measures table={table} plot={plot} />)}
        </div>
        <div class="across">
          {forms.map((chart) => (
            <Button key={chart} isSmall aria-pressed={chart === form} onClick={() => adjust({ chart })}>
              {chart === "lines" && !forms.includes("bars") ? "Points" : FORMS[chart]}
            </Button>
          ))}
        </div>
      </div>
      {form !== "table" && plot.kind === "time" && (
        <OverTime plot={plot} isBars={form === "bars"} whole={range} />
      )}
      {form !== "table" && plot.kind === "rows" && <Bars table={table} plot={plot} />}
    </figure>
  );
}

function Legend({ plot: { series, seriesCount } }: { plot: TimePlot }) {
  const chosen = view.value.series;
  return (
    <>
      {series.map(({ name, colour }) => (
        <Button
          key={colour}
          isSmall
          kind="quiet"
          aria-pressed={name === chosen}
          title="Draw only this series"
          onClick={() => adjust({ series: name === chosen ? "" : name })}
        >
          <Badge colour={colour}>{shorten(name, 32)}</Badge>
        </Button>
      ))}
      {seriesCount > series.length && (
        <span class="muted">
          The highest {series.length} of {formatCount(seriesCount)} series
        </span>
      )}
    </>
  );
}

function OverTime({ plot, isBars, whole }: { plot: TimePlot; isBars: boolean; whole: Range }) {
  const chosen = view.value.series;
  const drawing = useMemo(() => {
    const { times, step = 0 } = plot;
    // A bar starts at its time, and a line has its point at the end of a bucket.
    const buckets = times.map((time, index) =>
      isBars ? { start: time, end: time + step } : { start: times[index - 1] ?? time, end: time },
    );
    const alone = plot.series.filter(({ name }) => name === chosen);
    const range = { start: buckets[0]?.start ?? 0, end: (times.at(-1) ?? 0) + step };
    return { buckets, range, series: alone.length > 0 ? alone : plot.series };
  }, [plot, isBars, chosen]);
  return (
    <div class={styles.graph}>
      <Chart
        {...drawing}
        kind={isBars ? "bars" : "lines"}
        isScattered={!plot.step}
        description={`A chart of ${plural(drawing.series.length, "series", "series")} over time. The table below has its values.`}
        onSelect={(part) => part.start < part.end && zoomTo(part, whole)}
      />
    </div>
  );
}

function measureOf({ columns }: Table, { measures }: RowPlot): number {
  return measures.find((index) => columns[index]?.name === view.value.series) ?? measures[0] ?? 0;
}

function Measures({ table, plot }: { table: Table; plot: RowPlot }) {
  const drawn = measureOf(table, plot);
  return (
    <>
      {plot.measures.map((index) => {
        const name = table.columns[index]?.name ?? "";
        return (
          <Button
            key={index}
            isSmall
            kind="quiet"
            aria-pressed={index === drawn}
            title="Draw this column"
            onClick={() => adjust({ series: name })}
          >
            {shorten(name, 32)}
          </Button>
        );
      })}
      {plot.names.length > DRAWN_ROWS && <span class="muted">The first {DRAWN_ROWS} rows</span>}
    </>
  );
}

function Bars({ table, plot }: { table: Table; plot: RowPlot }) {
  const measure = measureOf(table, plot);
  const values = table.rows.slice(0, DRAWN_ROWS).map((row) => numberOf(row[measure]));
  const most = Math.max(...values.map((value) => Math.abs(value ?? 0)));
  return (
    <ul class={styles.bars}>
      {values.map((value, index) => (
        <li key={index}>
          <span class="cut">{shorten(plot.names[index] ?? "", 200)}</span>
          <span class="number">{value === undefined ? "NULL" : formatValue(value)}</span>
          <Meter share={Math.abs(value ?? 0) / most} tone={(value ?? 0) < 0 ? "error" : "good"} />
        </li>
      ))}
    </ul>
  );
}
