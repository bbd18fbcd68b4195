// The result of a metric query, as lines, bars or a table.

import { useMemo } from "preact/hooks";
import { type Metrics, readMetricsAt } from "../api/logs";
import { Chart } from "../chart/chart";
import type { ChartSeries } from "../chart/draw";
import { useFailureReport } from "../explore/failure";
import { StatusBar } from "../explore/StatusBar";
import type { Search } from "../explore/search";
import { shorten } from "../lines/summary";
import { innerLogQuery } from "../logql/edit";
import { Button } from "../parts/Button";
import { Badge, Link } from "../parts/Parts";
import { Problem, Warnings } from "../parts/Problem";
import { zoomOut, zoomTo } from "../parts/RangePicker";
import { isUtc } from "../state/preferences";
import { useResource } from "../state/resource";
import { adjust, view } from "../state/view";
import { sum } from "../sum";
import { formatDuration, formatSecond, plural } from "../time/format";
import { metricStep } from "../time/range";
import { NoResult } from "./Empty";
import styles from "./Panels.module.css";
import { formatValue, type Graph, readGraph } from "./series";

/** More cannot be told apart. The table below the chart lists all, and a click draws one. */
const DRAWN_SERIES = 20;
const FORMS = { lines: "Lines", bars: "Bars", table: "Table" };

export function Metric({ search }: { search: Search }) {
  const { query, range } = search;
  const form = view.value.chart;
  const isTable = form === "table";
  const graph = useResource((caller) => readGraph(caller, query, range), [search], { waits: isTable });
  const table = useResource((caller) => readMetricsAt(caller, query, range.end), [search], {
    waits: !isTable,
  });
  const { data, error, isLoading, reload } = isTable ? table : graph;
  const logQuery = innerLogQuery(query);
  useFailureReport(query, error);

  return (
    <>
      <section class={`down ${styles.metric}`} aria-label="Result" aria-busy={isLoading}>
        <div class="across">
          {Object.entries(FORMS).map(([chart, text]) => (
            <Button key={chart} isSmall aria-pressed={chart === form} onClick={() => adjust({ chart })}>
              {text}
            </Button>
          ))}
          <span class={`grow muted ${styles.step}`}>
            {isTable
              ? `At ${formatSecond(range.end, isUtc.value)}`
              : `A point every ${formatDuration(metricStep(range))}`}
          </span>
          {logQuery && <Link to={{ q: logQuery }}>Show the log lines</Link>}
          <Button isSmall onClick={() => zoomOut(range)}>
            Zoom out
          </Button>
        </div>
        <Problem error={error} retry={reload} />
        <Warnings texts={data?.warnings} />
        {data?.series.length === 0 && !isLoading && <NoResult search={search} title="No series" />}
        {isTable && table.data && table.data.series.length > 0 && <Values metrics={table.data} />}
        {!isTable && graph.data && graph.data.series.length > 0 && (
          <Curves graph={graph.data} isBars={form === "bars"} />
        )}
      </section>
      <StatusBar cost={isLoading ? undefined : data}>
        {isLoading ? "Searching…" : data && plural(data.series.length, "series", "series")}
      </StatusBar>
    </>
  );
}

function Curves({ graph, isBars }: { graph: Graph; isBars: boolean }) {
  const chosen = view.value.series;
  const drawn = useMemo(() => {
    const alone = graph.series.filter(({ name }) => name === chosen);
    return alone.length > 0 ? alone : graph.series.slice(0, DRAWN_SERIES);
  }, [graph, chosen]);
  return (
    <>
      <div class={styles.graph}>
        <Chart
          kind={isBars ? "bars" : "lines"}
          range={graph.range}
          buckets={graph.buckets}
          series={drawn}
          description={`A chart of ${plural(drawn.length, "series", "series")}. The table below sums them up.`}
          onSelect={(part) => zoomTo(part, graph.range)}
        />
      </div>
      <table class={styles.curves}>
        <thead>
          <tr>
            <th>
              {graph.series.length > DRAWN_SERIES
                ? `Series (the chart has the highest ${DRAWN_SERIES})`
                : "Series"}
            </th>
            {["Last", "Least", "Mean", "Most"].map((title) => (
              <th key={title} class="number">
                {title}
              </th>
            ))}
          </tr>
        </thead>
        <tbody>
          {graph.series.map((series) => (
            <tr key={series.name}>
              <td>
                <button
                  type="button"
                  aria-pressed={series.name === chosen}
                  title="Draw only this series"
                  onClick={() => adjust({ series: series.name === chosen ? "" : series.name })}
                >
                  <Badge colour={drawn.includes(series) ? series.colour : "var(--divider)"}>
                    <code>{series.name}</code>
                  </Badge>
                </button>
              </td>
              <Figures series={series} />
            </tr>
          ))}
        </tbody>
      </table>
    </>
  );
}

function Figures({ series }: { series: ChartSeries }) {
  const values = series.values.filter((value) => value !== null);
  const cell = (value?: number) => <td class="number">{values.length > 0 && formatValue(value)}</td>;
  return (
    <>
      {cell(values.at(-1))}
      {cell(Math.min(...values))}
      {cell(sum(values, (value) => value) / values.length)}
      {cell(Math.max(...values))}
    </>
  );
}

function Values({ metrics }: { metrics: Metrics }) {
  const names = [...new Set(metrics.series.flatMap(({ labels }) => Object.keys(labels)))];
  const rows = metrics.series.map(({ labels, points }) => ({ labels, value: [...points.values()][0] ?? 0 }));
  // `sort` in the query has chosen an order.
  if (!/^\s*sort\s*\(/.test(view.value.q)) rows.sort((a, b) => b.value - a.value);
  return (
    <table>
      <thead>
        <tr>
          {names.map((name) => (
            <th key={name}>{name}</th>
          ))}
          <th class="number">Value</th>
        </tr>
      </thead>
      <tbody>
        {rows.map(({ labels, value }) => (
          <tr key={JSON.stringify(labels)}>
            {names.map((name) => (
              <td key={name}>
                <code>{shorten(Object.hasOwn(labels, name) ? String(labels[name]) : "", 400)}</code>
              </td>
            ))}
            <td class="number">{formatValue(value)}</td>
          </tr>
        ))}
      </tbody>
    </table>
  );
}
