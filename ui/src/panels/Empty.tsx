// Stands in for results that are empty, and offers the next step.

import type { ComponentChildren } from "preact";
import { useEffect, useRef } from "preact/hooks";
import { ApiError, address, type Caller, now } from "../api/http";
import { readLabels } from "../api/logs";
import { isSql, type Search } from "../explore/search";
import { ALL_SERVICES } from "../logql/text";
import { Button } from "../parts/Button";
import { CodeBlock, Link, Notice } from "../parts/Parts";
import { describePreset, PRESETS, zoomOut } from "../parts/RangePicker";
import { isUtc } from "../state/preferences";
import { useResource } from "../state/resource";
import { may, principal, tenant } from "../state/session";
import { run, view } from "../state/view";
import { formatSpan } from "../time/format";
import { DAY, parseDuration, SECOND } from "../time/range";
import { curlHeaders } from "./commands";

/** The server's default `max_query_length`. */
const LONGEST_RANGE = 30 * DAY;
const WATCH_INTERVAL = SECOND;

export function Empty({ search }: { search: Search }) {
  const searchesAll = search.query === ALL_SERVICES;
  const wasEmpty = useRef(false);
  const labels = useResource((caller) => readAnyLabels(caller, search), [], {
    waits: !searchesAll,
    every: wasEmpty.current ? WATCH_INTERVAL : undefined,
  });
  const names = labels.data;
  if (names?.length === 0 && !wasEmpty.current) {
    wasEmpty.current = true;
    labels.reload();
  }
  useEffect(() => {
    if (wasEmpty.current && names?.length) run();
  }, [names]);

  if (searchesAll && labels.isLoading) return null;
  if (searchesAll && wasEmpty.current) return <Welcome />;
  // Imports, and servers that do not discover services, make streams without that label.
  const other = names?.includes("service_name") ? undefined : names?.[0];
  return (
    <NoResult search={search} title="No lines match">
      {other && (
        <Link to={{ q: `{${other}=~".+"}` }}>
          No stream has a service_name. Search all with the label {other}
        </Link>
      )}
    </NoResult>
  );
}

async function readAnyLabels(caller: Caller, { range }: Search): Promise<string[]> {
  const end = now();
  try {
    return await readLabels(caller, { start: end - LONGEST_RANGE, end });
  } catch (error) {
    // The tenant's queries must be shorter.
    if (error instanceof ApiError && error.status === 400)
      return readLabels(caller, { start: end - (range.end - range.start), end });
    throw error;
  }
}

function Welcome() {
  const body = `{"streams":[{"stream":{"app":"shop"},"values":[["'$(date +%s)'000000000","order 17 accepted"]]}]}`;
  const command = [
    `curl ${address("POST /loki/api/v1/push")}`,
    ...curlHeaders(),
    "-H 'Content-Type: application/json'",
    `-d '${body}'`,
  ];
  return (
    <Notice
      title={
        tenant.value ? `The tenant ${tenant.value} has no lines yet` : "Larch is ready for its first line"
      }
    >
      <p>Nothing has arrived in the last 30 days. Push a line, and it shows here at once:</p>
      <CodeBlock name="the command" text={command.join(" \\\n  ")} />
      {principal.value?.access_control && <p>LARCH_TOKEN must hold a key with the role write.</p>}
      {!may("read", "whole") && <p>Your access is limited to some streams, so others may have lines.</p>}
      <p>
        To collect files, run <code>larch-agent /var/log/*.log</code>, or point any collector for Loki or
        OpenTelemetry at this address. To look around first, start <code>larch -demo</code>.
      </p>
    </Notice>
  );
}

export function NoResult({
  search,
  title,
  children,
}: {
  search: Search;
  title: string;
  children?: ComponentChildren;
}) {
  const { start, end } = search.range;
  const wider = PRESETS.filter((preset) => search.runTime - (parseDuration(preset) ?? 0) < start).slice(0, 3);
  return (
    <Notice title={title}>
      <p>
        Larch searched {tenant.value && `the tenant ${tenant.value} `}from{" "}
        {formatSpan(start, end, isUtc.value)} for:
      </p>
      <CodeBlock name="the query" text={search.query} />
      <div class="across">
        {wider.map((preset, index) => (
          <Button
            key={preset}
            kind={index === 0 ? "primary" : undefined}
            onClick={() => run({ from: `now-${preset}`, to: "now" })}
          >
            {describePreset(preset)}
          </Button>
        ))}
        {(wider.length === 0 || view.value.to !== "now") && (
          <Button onClick={() => zoomOut(search.range)}>Double the range</Button>
        )}
        {view.value.q && !isSql.value && <Button onClick={() => run({ q: "" })}>Clear the query</Button>}
      </div>
      {children}
    </Notice>
  );
}
