// The page Patterns: groups of similar lines, with the new ones first.

import { readLabels } from "../api/logs";
import { shorten, toneOf } from "../lines/summary";
import { ALL_SERVICES, quote, selectorOf } from "../logql/text";
import { NoResult } from "../panels/Empty";
import { Button } from "../parts/Button";
import { Badge, Link, Notice } from "../parts/Parts";
import { Problem } from "../parts/Problem";
import { RangePicker } from "../parts/RangePicker";
import { isUtc } from "../state/preferences";
import { useResource } from "../state/resource";
import { go, rangeOrProblem, run, runTime, type View, view } from "../state/view";
import { formatCount, formatShort, formatSpan } from "../time/format";
import type { Range } from "../time/range";
import { Page, Section } from "./Layout";
import styles from "./Pages.module.css";
import { NOTABLE_RISE, readTrends, rise, type Trend } from "./trends";

export function Patterns() {
  const range = rangeOrProblem.value;
  if (typeof range !== "string") return <PatternsOf range={range} />;
  return (
    <Notice title="This link has no valid time range">
      <p>{range}</p>
      <RangePicker onChoose={run} />
    </Notice>
  );
}

function PatternsOf({ range }: { range: Range }) {
  const { service } = view.value;
  const selector = service ? selectorOf({ service_name: service }) : ALL_SERVICES;
  const services = useResource((caller) => readLabels(caller, range, "service_name"), [range]);
  const result = useResource(
    (caller) => readTrends(caller, selector, range),
    [selector, range, runTime.value],
  );
  const data = result.isLoading ? undefined : result.data;
  const earlier = data && formatSpan(data.earlier.start, data.earlier.end, isUtc.value);

  const tools = (
    <>
      <select
        aria-label="Service"
        value={service}
        onChange={(event) => go({ service: event.currentTarget.value })}
      >
        <option value="">All services</option>
        {[...new Set([...(services.data ?? []), ...(service ? [service] : [])])].map((name) => (
          <option key={name} value={name}>
            {shorten(name, 40)}
          </option>
        ))}
      </select>
      <RangePicker onChoose={run} />
      <Button kind="primary" onClick={() => run()}>
        Run
      </Button>
    </>
  );
  return (
    <Page isLoading={result.isLoading}>
      <Section title="Patterns" tools={tools}>
        <Problem error={result.error} retry={result.reload} />

        {result.isLoading && <p class="muted">Grouping the lines…</p>}
        {data?.trends.length === 0 && (
          <NoResult
            search={{ query: selector, range, runTime: runTime.value }}
            title="Too few lines for patterns"
          />
        )}
        {data && data.trends.length > 0 && (
          <>
            <p class="muted">
              {data.hasEarlier
                ? `Compared with ${earlier}.`
                : `There are no lines from ${earlier} to compare with.`}
            </p>
            <ul aria-label="Patterns">
              {data.trends.map((trend) => (
                <TrendLine key={trend.pattern} trend={trend} selector={selector} />
              ))}
            </ul>
          </>
        )}
      </Section>
    </Page>
  );
}

function TrendLine({ trend, selector }: { trend: Trend; selector: string }) {
  const factor = rise(trend);
  const most = Math.max(...trend.counts);
  const bars = trend.counts.map((count, index) =>
    count > 0 ? `M${index + 0.5} 20V${19 - (19 * count) / most}` : "",
  );
  return (
    <li class={styles.trend} data-tone={toneOf(trend.level)}>
      <span>
        {trend.isUnchecked && <strong title="Choose its service to find out">New?</strong>}
        {factor >= NOTABLE_RISE ? (
          <strong class={styles.notable}>
            {trend.before === 0 ? "New" : `${formatShort(Math.round(factor))}×`}
          </strong>
        ) : (
          trend.before !== undefined && <span class="muted">{formatChange(factor)}</span>
        )}
      </span>
      <svg viewBox={`0 0 ${trend.counts.length} 20`} preserveAspectRatio="none" aria-hidden="true">
        <path d={bars.join("")} />
      </svg>
      <span class="number">
        {formatCount(trend.total)}
        <span class="unseen"> lines</span>
      </span>
      <Badge tone={toneOf(trend.level)}>{shorten(trend.level, 8)}</Badge>
      <PatternLink pattern={trend.pattern} selector={selector} />
    </li>
  );
}

function formatChange(factor: number): string {
  const percent = Math.round((factor - 1) * 100);
  return `${percent > 0 ? "+" : ""}${percent}%`;
}

export function PatternLink({
  pattern,
  selector,
  range,
}: {
  pattern: string;
  selector: string;
  range?: Partial<View>;
}) {
  return (
    <Link class={styles.plainLink} to={{ page: "explore", q: `${selector} |> ${quote(pattern)}`, ...range }}>
      <code>
        {shorten(pattern.replace(/^<_>(?=\w)(.*)<_>$/, "$1"))
          .split(/(<_>)/)
          .map((part) => (part === "<_>" ? <span class={styles.wildcard}>*</span> : part))}
      </code>
    </Link>
  );
}
