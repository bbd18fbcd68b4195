// Ranks the values of fields that are more common in the range than before it.

import { useMemo } from "preact/hooks";
import { readFields } from "../api/logs";
import type { TopFields } from "../api/types";
import { presentRange, type Search } from "../explore/search";
import { shorten } from "../lines/summary";
import type { Filter } from "../logql/edit";
import { Button } from "../parts/Button";
import { Meter } from "../parts/Parts";
import { Problem, Warnings } from "../parts/Problem";
import { isUtc } from "../state/preferences";
import { useResource } from "../state/resource";
import { view } from "../state/view";
import { formatShare, formatSpan, plural } from "../time/format";
import { isoTime, parseTime } from "../time/range";
import { applyFilter } from "./filter";
import styles from "./Panels.module.css";
import { SidePanel } from "./SidePanel";

/** Smaller rises in share are mostly chance. */
const MIN_RISE = 0.03;
/** Fewer lines prove nothing. This also leaves out ids. */
const MIN_ROWS = 5;
const VALUES_PER_FIELD = 3;

interface Difference {
  filter: Filter;
  share: number;
  before: number;
}

export function Compare({ search, onClose }: { search: Search; onClose(): void }) {
  const range = useMemo(() => presentRange(search), [search]);
  const { start, end } = range;
  const chosen = parseTime(view.value.baseline, 0) ?? start;
  const baseline = chosen < start ? chosen : Math.max(2 * start - end, 0);
  const counts = useResource(
    (caller) =>
      readFields(caller, search.query, range, {
        limit: VALUES_PER_FIELD,
        baseline_start: isoTime(baseline),
        baseline_end: isoTime(start),
      }),
    [search, baseline],
  );
  const data = counts.isLoading ? undefined : counts.data;
  const differences = data ? rank(data) : [];
  const isApproximate = data?.incomplete ? ["The lines have too many fields, so some are left out."] : [];

  return (
    <SidePanel name="Compare" heading={<h2 class="grow">What is different here?</h2>} onClose={onClose}>
      <div class={styles.scroller} aria-busy={counts.isLoading}>
        <Problem error={counts.error} retry={counts.reload} />
        {counts.isLoading && <p class="muted">Counting every line of both ranges…</p>}
        {data && (
          <dl class={styles.ranges}>
            <dt>Here</dt>
            <dd>{formatSpan(start, end, isUtc.value)}</dd>
            <dd class="number">{plural(data.rows, "line")}</dd>
            <dt>Before</dt>
            <dd>{formatSpan(baseline, start, isUtc.value)}</dd>
            <dd class="number">{plural(data.baselineRows ?? 0, "line")}</dd>
          </dl>
        )}
        <Warnings texts={[...(data?.warnings ?? []), ...isApproximate]} />
        {data && differences.length === 0 && (
          <p>
            {data.baselineRows
              ? "No value is clearly more common here. Drag over a narrower spike, or filter by level first."
              : "The time before has no lines to compare with. Zoom out, and drag over the spike again."}
          </p>
        )}
        <ul>
          {differences.map((difference) => (
            <DifferenceLine key={`${difference.filter.name}=${difference.filter.value}`} {...difference} />
          ))}
        </ul>
      </div>
    </SidePanel>
  );
}

function rank({ rows, baselineRows, fields }: TopFields): Difference[] {
  if (!baselineRows) return [];
  const differences: Difference[] = [];
  for (const { name, sources, values } of fields) {
    for (const counted of values) {
      const share = counted.rows / rows;
      const before = (counted.baselineRows ?? 0) / baselineRows;
      if (counted.rows < MIN_ROWS || share - before < MIN_RISE) continue;
      differences.push({ filter: { name, value: counted.value, sources, excludes: false }, share, before });
    }
  }
  // The server derives the level from a field, which need not be listed again.
  const levels = differences
    .filter(({ filter }) => filter.name === "detected_level")
    .map(({ filter }) => filter.value);
  const isRepeated = ({ name, value }: Filter) => name === "level" && levels.includes(value.toLowerCase());
  return differences
    .filter(({ filter }) => !isRepeated(filter))
    .sort((a, b) => b.share - b.before - (a.share - a.before));
}

function DifferenceLine({ filter, share, before }: Difference) {
  const text = `${filter.name}=${shorten(filter.value, 200)}`;
  return (
    <li class={styles.difference}>
      <code>
        <span class="muted">{filter.name}=</span>
        {shorten(filter.value, 200)}
      </code>
      <span>
        <Button
          isSmall
          kind="quiet"
          icon="plus"
          label={`Include ${text}`}
          onClick={() => applyFilter(filter)}
        />
        <Button
          isSmall
          kind="quiet"
          icon="minus"
          label={`Exclude ${text}`}
          onClick={() => applyFilter({ ...filter, excludes: true })}
        />
      </span>
      <Meter share={share} />
      <span class="number">{formatShare(share)} here</span>
      <Meter share={before} tone="debug" />
      <span class="number muted">{formatShare(before)} before</span>
    </li>
  );
}
