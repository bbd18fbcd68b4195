// The page Alerts: each rule with its state, its history and its query.

import { useRef, useState } from "preact/hooks";
import { type Caller, now } from "../api/http";
import { type Labels, rangeParameters, readRows } from "../api/logs";
import { readTenant } from "../api/operations";
import { deleteGroup, type Rule, readRules } from "../api/rules";
import type { ShownAlert, ShownState } from "../api/types";
import { shorten } from "../lines/summary";
import { innerLogQuery } from "../logql/edit";
import { quote, selectorOf } from "../logql/text";
import { formatValue, seriesName } from "../panels/series";
import { Button, Icon } from "../parts/Button";
import { Badge, CodeBlock, Link, Notice } from "../parts/Parts";
import { Problem } from "../parts/Problem";
import { statementView } from "../sql/text";
import { isUtc } from "../state/preferences";
import { useResource } from "../state/resource";
import { may } from "../state/session";
import { adjust, view } from "../state/view";
import { formatDuration, formatSecond, plural } from "../time/format";
import { DAY, millisOf, SECOND } from "../time/range";
import { age, Confirm, Page, REFRESH_INTERVAL, Section, Table } from "./Layout";
import styles from "./Pages.module.css";

const TONES: Record<ShownState, string> = { firing: "error", pending: "warning", inactive: "good" };
const HISTORY_LENGTH = 7 * DAY;
/** Of rules, alerts and changes. Typing finds other rules. */
const LISTED = 200;

export function Alerts() {
  const [typed, setTyped] = useState("");
  const result = useResource(readRules, [], { every: REFRESH_INTERVAL });
  const all = result.data ?? [];
  const urgency = ({ state, lastError }: Rule) =>
    ["firing", "failed", "pending", "inactive", undefined].indexOf(lastError ? "failed" : state);
  const rules = all
    .filter((rule) => idOf(rule).toLowerCase().includes(typed.toLowerCase()))
    .sort((a, b) => urgency(a) - urgency(b));
  // The order stays while a rule is being read.
  const order = useRef<string[]>([]);
  if (!view.value.rule || order.current.length === 0) order.current = rules.map(idOf);
  const places = new Map(order.current.map((id, place) => [id, place]));
  rules.sort((a, b) => (places.get(idOf(a)) ?? places.size) - (places.get(idOf(b)) ?? places.size));
  const count = (state: ShownState) => all.filter((rule) => rule.state === state).length;

  if (result.data?.length === 0) {
    return (
      <Notice title="No rules yet">
        <p>
          Find the lines that matter in <Link to={{ page: "explore", lang: "" }}>Explore</Link>, and choose
          Create alert. Or upload Loki's rule files:
        </p>
        <CodeBlock name="the command" text="larchctl rules sync rules/" />
      </Notice>
    );
  }
  const find = (
    <input
      aria-label="Find a rule"
      placeholder="Find a rule"
      onInput={(event) => setTyped(event.currentTarget.value)}
    />
  );
  return (
    <Page isLoading={result.isLoading}>
      <Section title="Alerts" tools={find}>
        <Problem error={result.error} retry={result.reload} />
        {result.data && (
          <p class="muted">
            {plural(all.length, "rule")}: {count("firing")} firing, {count("pending")} pending.
            {rules.length > LISTED && ` The list has the first ${LISTED}.`}
          </p>
        )}
        <ul aria-label="Rules">
          {rules.slice(0, LISTED).map((rule) => (
            <RuleLine key={idOf(rule) + rule.query} rule={rule} all={all} onChange={result.reload} />
          ))}
        </ul>
      </Section>
    </Page>
  );
}

function idOf({ namespace, group, name }: Rule): string {
  return `${namespace}/${group}/${name}`;
}

function RuleLine({ rule, all, onChange }: { rule: Rule; all: Rule[]; onChange(): void }) {
  const isOpen = view.value.rule === idOf(rule);
  const since = rule.alerts?.map(({ activeAt }) => activeAt).sort()[0];
  return (
    <li class={styles.rule}>
      <button type="button" aria-expanded={isOpen} onClick={() => adjust({ rule: isOpen ? "" : idOf(rule) })}>
        <Icon name={isOpen ? "down" : "right"} />
        <State rule={rule} />
        <strong class="cut">{rule.name}</strong>
        <code class="cut muted">{rule.query}</code>
        <span class="muted number">{since && `for ${age(since, now())}`}</span>
      </button>
      {isOpen && <RuleDetails rule={rule} all={all} onChange={onChange} />}
    </li>
  );
}

function State({ rule: { state, health, lastError } }: { rule: Rule }) {
  if (lastError) return <Badge tone="error">failed</Badge>;
  if (!state) return <Badge tone="other">recording</Badge>;
  return health === "unknown" ? (
    <Badge tone="other">not run yet</Badge>
  ) : (
    <Badge tone={TONES[state]}>{state}</Badge>
  );
}

function RuleDetails({ rule, all, onChange }: { rule: Rule; all: Rule[]; onChange(): void }) {
  const [asksToDelete, setAsksToDelete] = useState(false);
  const { namespace, group, alerts = [] } = rule;
  const inGroup = all.filter((other) => other.namespace === namespace && other.group === group);
  const isSql = rule.language === "sql";
  const lines = isSql ? undefined : innerLogQuery(rule.query);
  const explore = { page: "explore", from: "now-1h", to: "now" };
  return (
    <div class="down">
      <CodeBlock name="the query" text={rule.query} />
      <div class="across">
        <span class="grow muted">
          In {namespace}/{group}.
          {rule.duration ? ` Fires after ${formatDuration(rule.duration * SECOND)}.` : ""}
        </span>
        {may("read") && (
          <Link to={{ ...explore, ...(isSql ? statementView(rule.query) : { q: rule.query }) }}>
            {isSql ? "Run the statement" : "Show the chart"}
          </Link>
        )}
        {may("read") && lines && <Link to={{ ...explore, q: lines }}>Show the lines</Link>}
        <Button isSmall onClick={() => setAsksToDelete(true)}>
          Delete the group
        </Button>
      </div>
      {rule.lastError && <Problem error={new Error(rule.lastError)} />}
      {alerts.length > 0 && <ActiveAlerts alerts={alerts} />}
      {rule.state && may("read", "whole") && <History rule={rule} />}
      {asksToDelete && (
        <Confirm
          title={`Delete the group ${group}?`}
          verb="Delete"
          action={(caller) => deleteGroup(caller, namespace, group).then(onChange)}
          onClose={() => setAsksToDelete(false)}
        >
          <p>
            This deletes {plural(inGroup.length, "rule")}:{" "}
            {shorten(inGroup.map(({ name }) => name).join(", "), 400)}.
          </p>
        </Confirm>
      )}
    </div>
  );
}

function labelsOf({ alertname: _, ...labels }: Labels): string {
  return Object.keys(labels).length > 0 ? seriesName(labels) : "";
}

function ActiveAlerts({ alerts }: { alerts: ShownAlert[] }) {
  return (
    <Table name="Active alerts" titles={["Active alert", "Since", "Labels", "Value#"]}>
      {alerts.slice(0, LISTED).map(({ state, activeAt, labels, annotations, value }) => (
        <tr key={JSON.stringify(labels)}>
          <td>
            <Badge tone={TONES[state]}>{state}</Badge>
          </td>
          <td>{formatSecond(Date.parse(activeAt), isUtc.value)}</td>
          <td>
            <code>{labelsOf(labels)}</code>
            {Object.entries(annotations).map(([name, text]) => (
              <p key={name} class={styles.annotation}>
                {shorten(text)}
              </p>
            ))}
          </td>
          <td class="number">{value === "NaN" ? "" : formatValue(Number(value))}</td>
        </tr>
      ))}
    </Table>
  );
}

/** The ruler writes each change as a log line. Returns nothing if it does not. */
async function readHistory(caller: Caller, rule: Rule) {
  const selector = selectorOf({
    service_name: "alert-history",
    rule_namespace: rule.namespace,
    rule_group: rule.group,
  });
  const query = `${selector} | json | __error__="" | alertname=${quote(rule.name)}`;
  const range = { start: now() - HISTORY_LENGTH, end: now() + SECOND };
  const { rows } = await readRows(caller, { query, ...rangeParameters(range), limit: LISTED });
  if (rows.length === 0 && !(await readTenant(caller)).rule_groups.alert_history) return null;
  return rows.map(({ time, cursor, parsed = {} }) => {
    const labels = Object.entries(parsed).flatMap(([name, text]) =>
      name.startsWith("labels_") ? [[name.slice(7), text]] : [],
    );
    const state = (parsed.to ?? "") as ShownState;
    return {
      cursor,
      time: millisOf(time),
      state,
      value: Number(parsed.value),
      labels: labelsOf(Object.fromEntries(labels)),
    };
  });
}

function History({ rule }: { rule: Rule }) {
  const {
    data: changes,
    error,
    reload,
  } = useResource((caller) => readHistory(caller, rule), [rule.state, rule.alerts?.length]);
  if (changes === null)
    return <p class="muted">To see when it fired, set ruler.alert_history: true on the server.</p>;
  if (changes?.length === 0)
    return <p class="muted">Its state has not changed in {formatDuration(HISTORY_LENGTH)}.</p>;
  if (!changes) return <Problem error={error} retry={reload} />;
  return (
    <Table name="History" titles={["History", "At", "Labels", "Value#"]}>
      {changes.map(({ cursor, time, state, labels, value }) => (
        <tr key={cursor}>
          <td>
            <Badge tone={TONES[state]}>{shorten(state, 20)}</Badge>
          </td>
          <td>{formatSecond(time, isUtc.value)}</td>
          <td>
            <code>{labels}</code>
          </td>
          <td class="number">{Number.isNaN(value) ? "" : formatValue(value)}</td>
        </tr>
      ))}
    </Table>
  );
}
