// The figures that tenants are billed by. Days and months are those of UTC.

import { now } from "../api/http";
import { readCostlyQueries, readUsage, readUsageOfAll, type UsageGroup } from "../api/operations";
import type { UsageSumsReport } from "../api/types";
import { shorten } from "../lines/summary";
import { ALL_SERVICES } from "../logql/text";
import { csvLine, download } from "../panels/files";
import { Button } from "../parts/Button";
import { Link, Meter } from "../parts/Parts";
import { Problem, Warnings } from "../parts/Problem";
import { viewOf } from "../sql/text";
import { useResource } from "../state/resource";
import { adjust, view } from "../state/view";
import { formatBytes, formatCount, plural } from "../time/format";
import { HOUR, isoTime } from "../time/range";
import { Card, Cards, Section, Table } from "./Layout";
import styles from "./Pages.module.css";
import { PatternLink } from "./Patterns";
import { mine } from "./trends";

const GROUPS = { service: "Service", day: "Day", key: "Key", tenant: "Tenant" };
const TENANT_GROUPS = ["service", "day", "key"] as const;
const MONTHS = 13;
/** The CSV file has all. */
const LISTED_ROWS = 100;
const TOP = 5;

export function TenantUsage() {
  const by = TENANT_GROUPS.find((group) => group === view.value.by) ?? "service";
  const { days, picker } = chooseMonth("Month");
  const { error, reload, ...result } = useResource(
    (caller) => readUsage(caller, { ...days, by }),
    [days, by],
  );
  const data = result.isLoading ? undefined : result.data;
  const dropped = Object.entries(data?.total.dropped ?? {}).map(
    ([why, { bytes }]) => `${why}: ${formatBytes(bytes)}`,
  );
  const tools = (
    <>
      {TENANT_GROUPS.map((group) => (
        <Button key={group} aria-pressed={group === by} onClick={() => adjust({ by: group })}>
          By {group}
        </Button>
      ))}
      {picker}
      <Button
        icon="download"
        label="Save the usage as CSV"
        onClick={() => data && save(data, by, days.from)}
      />
    </>
  );
  return (
    <>
      <Section title="Usage" tools={tools}>
        <Problem error={error} retry={reload} />
        {data && (
          <Cards>
            <Card title="Pushed" value={formatBytes(data.total.pushedBytes)} />
            <Card title="Dropped" value={formatBytes(data.total.droppedBytes)}>
              {shorten(dropped.join(", "), 300)}
            </Card>
            <Card title="Stored" value={formatBytes(data.total.storedBytes)}>
              before compression
            </Card>
            <Card title="Scanned" value={formatBytes(data.total.scannedBytes)}>
              by {plural(data.total.queries, "query", "queries")}
            </Card>
          </Cards>
        )}
        {data && <UsageTable report={data} by={by} />}
      </Section>
      <CostlyQueries days={days} />
      <NoisyPatterns />
    </>
  );
}

export function AllTenants() {
  const { days, picker } = chooseMonth("Month of all tenants");
  const { error, reload, ...result } = useResource(
    (caller) => readUsageOfAll(caller, { ...days, by: "tenant" }),
    [days],
  );
  const data = result.isLoading ? undefined : result.data;
  const tools = (
    <>
      {picker}
      <Button
        icon="download"
        label="Save all tenants as CSV"
        onClick={() => data && save(data, "tenant", days.from)}
      />
    </>
  );
  return (
    <Section title="All tenants" tools={tools}>
      <Problem error={error} retry={reload} />
      {data && <UsageTable report={data} by="tenant" />}
    </Section>
  );
}

function chooseMonth(label: string) {
  const today = new Date(now());
  const day = (back: number, date: number) =>
    isoTime(Date.UTC(today.getUTCFullYear(), today.getUTCMonth() - back, date)).slice(0, 10);
  const months = Array.from({ length: MONTHS }, (_, back) => day(back, 1).slice(0, 7));
  const back = Math.max(months.indexOf(view.value.month), 0);
  const picker = (
    <select
      aria-label={label}
      value={months[back]}
      onChange={(event) => adjust({ month: event.currentTarget.value })}
    >
      {months.map((month) => (
        <option key={month}>{month}</option>
      ))}
    </select>
  );
  // Day 0 of the next month is the last of this one.
  return { days: { from: day(back, 1), to: day(back - 1, 0) }, picker };
}

function UsageTable({ report, by }: { report: UsageSumsReport; by: UsageGroup }) {
  const rows =
    by === "day" ? report.rows.toReversed() : report.rows.toSorted((a, b) => b.pushedBytes - a.pushedBytes);
  const most = rows.reduce((bytes, row) => Math.max(bytes, row.pushedBytes), 1);
  if (rows.length === 0)
    return <p class="muted">Nothing is counted for this month. Counts are up to a minute old.</p>;
  return (
    <>
      <Warnings texts={report.warnings} />
      <Table
        name={`Usage by ${by}`}
        titles={[GROUPS[by], "Share", "Pushed#", "Dropped#", "Stored#", "Scanned#"]}
      >
        {rows.slice(0, LISTED_ROWS).map((row) => (
          <tr key={row[by]}>
            <td>
              {by === "tenant" ? (
                <Link to={{ tenant: row.tenant }}>{row.tenant}</Link>
              ) : (
                shorten(row[by] ?? "", 100) || (
                  <span class="muted">{by === "key" ? "no key" : "several, or unknown"}</span>
                )
              )}
            </td>
            <td class={styles.share}>
              <Meter share={row.pushedBytes / most} />
            </td>
            <td class="number">{formatBytes(row.pushedBytes)}</td>
            <td class="number">{formatBytes(row.droppedBytes)}</td>
            <td class="number">{formatBytes(row.storedBytes)}</td>
            <td class="number">{formatBytes(row.scannedBytes)}</td>
          </tr>
        ))}
      </Table>
      {rows.length > LISTED_ROWS && <p class="muted">The CSV file has all {plural(rows.length, "row")}.</p>}
    </>
  );
}

function save({ rows }: UsageSumsReport, by: UsageGroup, from: string) {
  const lines = rows.map((row) => [
    row[by] ?? "",
    row.pushedBytes,
    row.droppedBytes,
    row.storedBytes,
    row.scannedBytes,
  ]);
  const titles = [by, "pushed_bytes", "dropped_bytes", "stored_bytes", "scanned_bytes"];
  download(`larch-usage-${from.slice(0, 7)}.csv`, [titles, ...lines].map(csvLine));
}

function CostlyQueries({ days }: { days: { from: string; to: string } }) {
  const { data, error, reload } = useResource(
    (caller) => readCostlyQueries(caller, { ...days, limit: TOP }),
    [days],
  );
  if (data?.length === 0) return null;
  return (
    <Section title="Costliest queries">
      <Problem error={error} retry={reload} />
      <Table name="Queries" titles={["Query", "Key", "Runs#", "Scanned#"]}>
        {data?.map(({ query, key, runs, scannedBytes }) => (
          <tr key={key + query}>
            <td>
              <Link class={styles.plainLink} to={{ page: "explore", ...viewOf(query) }}>
                <code>{shorten(query)}</code>
              </Link>
            </td>
            <td>{key}</td>
            <td class="number">{formatCount(runs)}</td>
            <td class="number">{formatBytes(scannedBytes)}</td>
          </tr>
        ))}
      </Table>
    </Section>
  );
}

function NoisyPatterns() {
  const { data, error, reload } = useResource(
    (caller) => mine(caller, ALL_SERVICES, { start: now() - HOUR, end: now() }),
    [],
  );
  if (data?.length === 0) return null;
  return (
    <Section title="Noisiest patterns of the last hour">
      <Problem error={error} retry={reload} />
      <Table name="Patterns" titles={["Pattern", "Lines#"]}>
        {data?.slice(0, TOP).map(({ pattern, total }) => (
          <tr key={pattern}>
            <td>
              <PatternLink pattern={pattern} selector={ALL_SERVICES} range={{ from: "now-1h", to: "now" }} />
            </td>
            <td class="number">{formatCount(total)}</td>
          </tr>
        ))}
      </Table>
    </Section>
  );
}
