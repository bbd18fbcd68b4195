// The page Cluster: the processes, their waiting work, and whether each may be stopped now.

import { useState } from "preact/hooks";
import { forgetIngester, readCluster } from "../api/operations";
import type { ClusterState, ProcessState } from "../api/types";
import { shorten } from "../lines/summary";
import { Button } from "../parts/Button";
import { Badge, Meter } from "../parts/Parts";
import { Problem, Warnings } from "../parts/Problem";
import { useResource } from "../state/resource";
import { may } from "../state/session";
import { sum } from "../sum";
import { formatBytes, formatDuration, formatShare, plural } from "../time/format";
import { SECOND } from "../time/range";
import { age, Card, Cards, Confirm, Page, REFRESH_INTERVAL, Section, Table } from "./Layout";
import styles from "./Pages.module.css";

const TONES: Record<string, string> = { ACTIVE: "good", JOINING: "info", LEAVING: "warning" };

export function Cluster() {
  const { data, error, isLoading, reload } = useResource(readCluster, [], { every: REFRESH_INTERVAL });
  const zones = [...new Set(data?.members.map(({ zone }) => zone))];
  return (
    <Page isLoading={isLoading}>
      <Section title="Cluster">
        <Problem error={error} retry={reload} />
        {data && <Summary cluster={data} />}
        <Warnings texts={data?.stop_blockers} />
      </Section>
      {data &&
        zones.map((zone) => (
          <Section key={zone} title={zone ? `Zone ${zone}` : "Processes"}>
            <Table
              name={`Processes ${zone}`}
              titles={["Process", "State", "Roles", "Ring", "Waiting uploads", "May it stop now?"]}
            >
              {data.members
                .filter((member) => member.zone === zone)
                .map((member) => (
                  <MemberRow
                    key={member.name + member.address}
                    member={member}
                    now={Date.parse(data.now)}
                    onChange={reload}
                  />
                ))}
            </Table>
          </Section>
        ))}
      {data && <Merges cluster={data} />}
    </Page>
  );
}

function Summary({ cluster: { members, clustered, replication_factor } }: { cluster: ClusterState }) {
  const active = members.filter(({ state, error }) => state === "ACTIVE" && !error).length;
  const zones = new Set(members.flatMap(({ zone }) => zone || [])).size;
  const oldest = Math.max(0, ...members.map(({ uploads }) => uploads?.oldest_seconds ?? 0));
  const waiting = sum(members, ({ uploads }) => uploads?.waiting);
  return (
    <Cards>
      <Card title="Active processes" value={`${active} of ${members.length}`}>
        {clustered ? zones > 0 && `in ${plural(zones, "zone")}` : "One process runs all roles"}
      </Card>
      <Card title="Copies of a new line" value={replication_factor}>
        until it is in the object store
      </Card>
      <Card title="Waiting uploads" value={waiting}>
        {waiting > 0 && `the oldest for ${formatDuration(oldest * SECOND)}`}
      </Card>
      <Card title="Running merges" value={sum(members, ({ merges }) => merges?.running)}>
        {plural(
          sum(members, ({ merges }) => merges?.waiting_tenants),
          "tenant waits",
          "tenants wait",
        )}
      </Card>
    </Cards>
  );
}

function MemberRow({ member, now, onChange }: { member: ProcessState; now: number; onChange(): void }) {
  const { name, state, roles, ring, uploads, stop } = member;
  const about = [member.address, member.version, member.started && `up for ${age(member.started, now)}`];
  return (
    <tr>
      <th scope="row">
        {name}
        <p class={styles.about}>{about.filter(Boolean).join(", ")}</p>
      </th>
      <td>
        <Badge tone={member.error ? "error" : (TONES[state] ?? "error")}>{state.toLowerCase()}</Badge>
        <p class="muted">{member.error}</p>
        {ring && state === "UNHEALTHY" && may("admin") && (
          <Forget name={name} id={ring.id} onChange={onChange} />
        )}
      </td>
      <td>{roles.join(", ")}</td>
      <td>
        {ring && formatShare(ring.share)}
        {ring && <Meter share={ring.share} />}
      </td>
      <td>
        {uploads &&
          (uploads.waiting > 0 ? `${uploads.waiting}, ${formatBytes(uploads.waiting_bytes)}` : "none")}{" "}
        {uploads?.failing && <Badge tone="error">failing</Badge>}
      </td>
      <td class={styles.verdict}>
        <Badge tone={stop.allowed ? "good" : "warning"}>{stop.allowed ? "Yes" : "No"}</Badge>
        <p class="muted">{stop.reason}</p>
      </td>
    </tr>
  );
}

function Forget({ name, id, onChange }: { name: string; id: string; onChange(): void }) {
  const [isAsking, setAsking] = useState(false);
  const [acceptsLoss, setAcceptsLoss] = useState(false);
  return (
    <>
      <Button isSmall onClick={() => setAsking(true)}>
        Forget
      </Button>
      {isAsking && (
        <Confirm
          title={`Forget the ingester ${name}?`}
          verb="Forget"
          action={() => forgetIngester(id, acceptsLoss).then(onChange)}
          onClose={() => setAsking(false)}
        >
          <p>
            Do this only if its disk will not come back. The others then take over its lines from their
            copies.
          </p>
          <label class="across">
            <input type="checkbox" checked={acceptsLoss} onChange={() => setAcceptsLoss(!acceptsLoss)} />
            Go on even if lines are lost
          </label>
        </Confirm>
      )}
    </>
  );
}

function Merges({ cluster }: { cluster: ClusterState }) {
  const now = Date.parse(cluster.now);
  const compactors = cluster.members.flatMap(({ name, merges }) => (merges ? [{ name, ...merges }] : []));
  if (compactors.length === 0) return null;
  return (
    <Section title="Merges">
      <Table
        name="Compactors"
        titles={["Compactor", "Running#", "Waiting tenants#", "Last round", "Last failures"]}
      >
        {compactors.map(({ name, running, waiting_tenants, last_round, failures }) => (
          <tr key={name}>
            <th scope="row">{name}</th>
            <td class="number">{running}</td>
            <td class="number">{waiting_tenants}</td>
            <td>
              {last_round
                ? `${plural(last_round.tenants, "tenant")}, ${age(last_round.finished, now)} ago`
                : "none yet"}
            </td>
            <td>
              {failures.length === 0 && "none"}
              {failures.map(({ time, place, error }) => (
                <p key={time + place}>
                  {age(time, now)} ago, {place}: {shorten(error, 400)}
                </p>
              ))}
            </td>
          </tr>
        ))}
      </Table>
    </Section>
  );
}
