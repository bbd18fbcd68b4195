// The page Tenants: the limits and refusals of the current tenant, its usage, and the keys.

import { now } from "../api/http";
import { readTenant } from "../api/operations";
import type { TenantState } from "../api/types";
import { shorten } from "../lines/summary";
import { Meter } from "../parts/Parts";
import { Problem, Warnings } from "../parts/Problem";
import { useResource } from "../state/resource";
import { may, principal, tenant } from "../state/session";
import { formatBytes, formatCount, formatDuration, formatShort, plural } from "../time/format";
import { SECOND } from "../time/range";
import { Keys } from "./Keys";
import { age, Card, Cards, Page, REFRESH_INTERVAL, Section, Table } from "./Layout";
import { AllTenants, TenantUsage } from "./Usage";

/** From this share of a limit on, a burst can reach it. */
const NEAR_LIMIT = 0.8;

export function Tenants() {
  const caller = principal.value;
  const showsTenant = may("read", "whole") && (tenant.value !== "" || !caller?.multi_tenant);
  return (
    <Page>
      {showsTenant && <Present />}
      {showsTenant && <TenantUsage />}
      {(caller?.multi_tenant || !showsTenant) && may("monitor") && <AllTenants />}
      {caller?.access_control && may("admin") && <Keys />}
    </Page>
  );
}

function Present() {
  const { data, error, reload } = useResource(readTenant, [], { every: REFRESH_INTERVAL });
  return (
    <>
      <Section title={tenant.value ? `Limits of ${tenant.value}` : "Limits"}>
        <Problem error={error} retry={reload} />
        <Warnings texts={data?.warnings} />
        {data && <Limits state={data} />}
      </Section>
      {data && (
        <Section title="Refused lines">
          {data.refusals.length > 0 ? (
            <Refusals state={data} />
          ) : (
            <p class="muted">None since the distributors started.</p>
          )}
        </Section>
      )}
    </>
  );
}

function Limits({ state: { ingestion, streams, rule_groups, retention } }: { state: TenantState }) {
  const perSecond = (bytes: number) => `${formatBytes(Math.round(bytes))}/s`;
  return (
    <Cards>
      <Limit
        title={`Pushes, ${formatShort(ingestion.lines_per_second)} lines/s`}
        used={ingestion.bytes_per_second}
        limit={ingestion.limit_bytes_per_second}
        format={perSecond}
      />
      <Limit title="Active streams" used={streams.active} limit={streams.limit} format={formatCount} />
      <Limit title="Rule groups" used={rule_groups.count} limit={rule_groups.limit} format={formatCount} />
      <Card
        title="Retention"
        value={retention.seconds ? formatDuration(retention.seconds * SECOND) : "Forever"}
      >
        {retention.stream_rules > 0 && `${plural(retention.stream_rules, "exception")} by stream`}
      </Card>
    </Cards>
  );
}

interface LimitProps {
  title: string;
  used: number;
  limit: number | null;
  format(amount: number): string;
}

function Limit({ title, used, limit, format }: LimitProps) {
  const share = limit ? used / limit : 0;
  return (
    <Card title={title} value={format(used)}>
      {limit !== null && (
        <Meter share={share} tone={share >= 1 ? "error" : share >= NEAR_LIMIT ? "warning" : "good"} />
      )}
      {limit === null ? "No limit" : `of ${format(limit)}`}
    </Card>
  );
}

function Refusals({ state }: { state: TenantState }) {
  return (
    <Table name="Refusals" titles={["Reason", "Lines#", "Size#", "Last#", "The client was told"]}>
      {state.refusals.map(({ reason, lines, bytes, last_time, last_error }) => (
        <tr key={reason}>
          <th scope="row">{reason}</th>
          <td class="number">{formatCount(lines)}</td>
          <td class="number">{formatBytes(bytes)}</td>
          <td class="number">{age(last_time, now())} ago</td>
          <td>
            <code>{shorten(last_error, 600)}</code>
          </td>
        </tr>
      ))}
    </Table>
  );
}
