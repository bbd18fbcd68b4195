// Lines over time, stacked by level. The legend filters, and dragging zooms.

import { useMemo } from "preact/hooks";
import { Chart } from "../chart/chart";
import styles from "../explore/Explore.module.css";
import { query, search, togglePanel } from "../explore/search";
import { shorten, toneOf } from "../lines/summary";
import { filterOn } from "../logql/edit";
import { Button } from "../parts/Button";
import { Badge } from "../parts/Parts";
import { zoomOut, zoomTo } from "../parts/RangePicker";
import { isNarrow, isUtc } from "../state/preferences";
import type { Resource } from "../state/resource";
import { view } from "../state/view";
import { formatCount, formatSecond, formatShort, plural } from "../time/format";
import { toggleFilter } from "./filter";
import type { LevelCounts } from "./levelCounts";

/** Applications can invent levels. These many fit beside the chart. */
const LISTED_LEVELS = 8;

export function Histogram({
  counts,
  onFields,
}: {
  counts?: Resource<LevelCounts | undefined>;
  onFields(): void;
}) {
  const data = counts?.data;
  const { baseline, panel } = view.value;
  const range = search.value?.range;
  return (
    <section class={styles.histogram} aria-label="Lines over time" aria-busy={counts?.isLoading}>
      <div class={styles.legend}>
        {data?.levels
          .filter(({ level }) => level !== "")
          .slice(0, LISTED_LEVELS)
          .map(({ level, total }) => (
            <Level key={level} level={level} total={total} />
          ))}
      </div>
      <div class={styles.bars}>
        {counts?.error ? (
          <p class="muted">
            The lines could not be counted: {shorten((counts.error as Error).message, 200)} Choose a shorter
            range, or run the query again.
          </p>
        ) : (
          data && data.total > 0 && <Bars counts={data} />
        )}
      </div>
      <div class={styles.actions}>
        {isNarrow.value && (
          <Button isSmall icon="filter" onClick={onFields}>
            Fields
          </Button>
        )}
        <Button
          isSmall
          kind={baseline && panel !== "compare" ? "primary" : undefined}
          aria-pressed={panel === "compare"}
          title="Rank the values that set this range apart from the time before it (c)"
          onClick={() => togglePanel("compare")}
        >
          Compare
        </Button>
        <Button isSmall title="Double the range (-)" onClick={() => range && zoomOut(range)}>
          Zoom out
        </Button>
      </div>
    </section>
  );
}

function Level({ level, total }: { level: string; total: number }) {
  const name = shorten(level, 40);
  return (
    <button
      type="button"
      aria-pressed={filterOn(query.value, "detected_level", level) === "includes"}
      title={`${plural(total, "line")}. Click to show only ${name}, or with Alt to hide it`}
      onClick={({ altKey }) =>
        toggleFilter({ name: "detected_level", value: level, sources: ["metadata"], excludes: altKey })
      }
    >
      <Badge tone={toneOf(level)}>
        <span class="cut">{name}</span>
      </Badge>{" "}
      <span class="muted">{formatShort(total)}</span>
    </button>
  );
}

function Bars({ counts }: { counts: LevelCounts }) {
  const series = useMemo(
    () =>
      counts.levels.map(({ level, counts: values }) => ({
        name: shorten(level, 40) || "lines",
        colour: `var(--bar-${toneOf(level)})`,
        values,
      })),
    [counts],
  );
  const totals = counts.buckets.map((_, index) =>
    series.reduce((sum, { values }) => sum + (values[index] ?? 0), 0),
  );
  const most = Math.max(...totals);
  const peak = formatSecond(counts.buckets[totals.indexOf(most)]?.start ?? 0, isUtc.value);
  return (
    <Chart
      kind="bars"
      range={counts.range}
      buckets={counts.buckets}
      series={series}
      description={`${plural(counts.total, "line")}. The highest bar has ${formatCount(most)}, at ${peak}.`}
      onSelect={(part) => zoomTo(part, counts.range)}
    />
  );
}
