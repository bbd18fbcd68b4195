// Turns the query into an alerting rule, and shows when that would have fired.

import { useMemo, useState } from "preact/hooks";
import { createAlert } from "../api/rules";
import { Chart } from "../chart/chart";
import { isMetric, type Search } from "../explore/search";
import { countable } from "../logql/edit";
import { countQuery } from "../logql/text";
import { Button } from "../parts/Button";
import { Dialog } from "../parts/Dialog";
import { Choice, CodeBlock, TextField } from "../parts/Parts";
import { Problem, Warnings } from "../parts/Problem";
import { say } from "../parts/Toast";
import { isUtc } from "../state/preferences";
import { useAction, useResource } from "../state/resource";
import { may } from "../state/session";
import { sum } from "../sum";
import { formatDuration, formatSecond, plural } from "../time/format";
import { DAY, MINUTE, parseDuration, stepFor } from "../time/range";
import { firingTimes } from "./firing";
import styles from "./Panels.module.css";
import { type Graph, readGraph } from "./series";

type Condition = ">" | "<" | "any";

/** With a day of minutes, the preview evaluates the rule as often as the ruler does by default. */
const PREVIEW_POINTS = DAY / MINUTE;
const DRAWN_SERIES = 20;

function durations(...texts: string[]): [string, string][] {
  return texts.map((text) => [text, text === "0s" ? "At once" : formatDuration(parseDuration(text) ?? 0)]);
}

export function CreateAlert({ search, onClose }: { search: Search; onClose(): void }) {
  const hasComparison = isMetric.value && /[<>=]\s*[\d.]+[\s)]*$/.test(search.query);
  const [form, setForm] = useState({
    name: "",
    namespace: "alerts",
    condition: (hasComparison ? "any" : ">") as Condition,
    threshold: "0",
    window: "5m",
    hold: "0s",
    by: "",
  });
  const field = <K extends keyof typeof form>(key: K) => ({
    value: form[key],
    onChange: (value: (typeof form)[K]) => setForm({ ...form, [key]: value }),
  });
  const { condition, threshold } = form;
  const value = isMetric.value ? search.query : countLines(search.query, form.window, form.by, condition);
  const rule = {
    alert: form.name.trim(),
    expr: condition === "any" ? value : `${enclosed(value)} ${condition} ${Number(threshold)}`,
    for: form.hold,
  };
  const maySave = may("rules", "whole");
  const save = useAction(async (caller) => {
    await createAlert(caller, form.namespace.trim(), rule);
    say(`Created ${rule.alert}. The page Alerts shows it after its first evaluation.`);
    onClose();
  });

  const conditions: [Condition, string][] = [
    [">", "is above"],
    ["<", "is below"],
  ];
  if (isMetric.value) conditions.push(["any", "exists"]);
  return (
    <Dialog title="Create an alert" width={720} onClose={onClose}>
      <form class="down" onSubmit={save.start}>
        <div class="across">
          <TextField label="Name" placeholder="PaymentErrors" required {...field("name")} />
          <TextField label="Namespace" required {...field("namespace")} />
          {!isMetric.value && (
            <Choice
              label="Alerts"
              options={[
                ["", "One for all lines"],
                ["service_name", "One per service"],
              ]}
              {...field("by")}
            />
          )}
        </div>
        <div class="across">
          {!isMetric.value && (
            <Choice
              label="The number of lines in"
              options={durations("1m", "5m", "15m", "1h", "6h")}
              {...field("window")}
            />
          )}
          <Choice label="Condition" options={conditions} {...field("condition")} />
          {condition !== "any" && (
            <TextField label="Threshold" type="number" required {...field("threshold")} />
          )}
          <Choice label="Fire after" options={durations("0s", "1m", "5m", "15m", "1h")} {...field("hold")} />
        </div>
        <Preview
          search={search}
          query={value}
          condition={condition}
          threshold={Number(threshold)}
          hold={parseDuration(form.hold) ?? 0}
        />
        <CodeBlock
          name="the rule"
          text={`- alert: ${JSON.stringify(rule.alert)}\n  expr: |\n    ${rule.expr.replaceAll("\n", "\n    ")}\n  for: ${rule.for}`}
        />
        <Problem error={save.error} />
        <div class="across">
          <span class="grow muted">
            {!maySave && "You lack the role rules. Send this rule to somebody who has it."}
          </span>
          <Button type="submit" kind="primary" disabled={!maySave || save.isRunning}>
            Create
          </Button>
        </div>
      </form>
    </Dialog>
  );
}

/** Without lines there is no count, and so "below" would miss the worst case. */
function countLines(query: string, window: string, by: string, condition: Condition): string {
  const length = parseDuration(window) ?? 0;
  const count = (span: number) => countQuery(countable(query), span, by ? [by] : []);
  if (condition !== "<") return count(length);
  // A service counts as silent for a day after its last line.
  return `${count(length)} or ${by ? `${count(DAY)} * 0` : "vector(0)"}`;
}

/** A comparison binds more tightly than `or`, and a comment would swallow it. */
function enclosed(query: string): string {
  if (query.includes("#")) return `(${query}\n)`;
  return /\b(or|and|unless)\b/i.test(query) ? `(${query})` : query;
}

interface PreviewProps {
  search: Search;
  query: string;
  condition: Condition;
  threshold: number;
  hold: number;
}

function Preview({ search, query, condition, threshold, hold }: PreviewProps) {
  const range = {
    start: Math.max(Math.min(search.range.start, search.range.end - DAY), 0),
    end: search.range.end,
  };
  const step = stepFor(range, PREVIEW_POINTS);
  const graph = useResource((caller) => readGraph(caller, query, range, step), [query, range]);
  const data = graph.isLoading ? undefined : graph.data;
  const drawn = useMemo(() => data?.series.slice(0, DRAWN_SERIES) ?? [], [data]);
  const fired = useMemo(
    () => (data ? replay(data, condition, threshold, hold) : []),
    [data, condition, threshold, hold],
  );

  const last = fired.reduce((time, { end }) => Math.max(time, end), 0);
  const ending =
    last >= range.end
      ? "and is firing at the end"
      : `last until ${formatSecond(last, isUtc.value).slice(5, 16)}`;
  const period = `In the ${formatDuration(range.end - range.start).replace("1 day", "24 hours")} before ${formatSecond(range.end, isUtc.value).slice(0, 16)}`;
  const length = formatDuration(sum(fired, ({ start, end }) => end - start));
  const outcome = `${fired.length === 1 ? "once" : plural(fired.length, "time")}, for ${length} in all, ${ending}`;
  const sentence = `${period}, it would ${fired.length > 0 ? `have fired ${outcome}` : "not have fired"}.`;
  return (
    <div>
      <Problem error={graph.error} retry={graph.reload} />
      <Warnings texts={data?.warnings} />
      <div class={styles.preview}>
        {data && (
          <Chart
            kind="lines"
            range={data.range}
            buckets={data.buckets}
            series={drawn}
            threshold={condition === "any" ? undefined : threshold}
            highlights={fired}
            description="The value of the rule, with the times of its alerts"
          />
        )}
      </div>
      <p role="status">
        {graph.isLoading ? "Looking for the times at which it would have fired…" : data && sentence}
      </p>
    </div>
  );
}

function replay({ buckets, series }: Graph, condition: Condition, threshold: number, hold: number) {
  const holds = (value?: number | null) =>
    value != null && (condition === "any" || (condition === ">" ? value > threshold : value < threshold));
  return series.flatMap(({ values }) => firingTimes(buckets, (index) => holds(values[index]), hold));
}
