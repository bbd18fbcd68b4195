// The current search as commands for a shell.

import { address } from "../api/http";
import { SQL_ROUTE } from "../api/sql";
import { isMetric, isSql, type Search } from "../explore/search";
import { principal, tenant } from "../state/session";
import { view } from "../state/view";
import { durationText, isoTime, metricStep } from "../time/range";

export function curlHeaders(): string[] {
  const headers = tenant.value ? [`-H ${shellQuote(`X-Scope-OrgID: ${tenant.value}`)}`] : [];
  return principal.value?.access_control ? [...headers, '-H "Authorization: Bearer $LARCH_TOKEN"'] : headers;
}

export function curlCommand({ query, range }: Search): string {
  const direction = view.value.order === "oldest" ? " -d direction=forward" : "";
  const shape = isMetric.value ? `-d step=${durationText(metricStep(range))}` : `-d limit=1000${direction}`;
  return [
    `curl -G ${shellQuote(address(isSql.value ? SQL_ROUTE : "GET /loki/api/v1/query_range").href)}`,
    ...curlHeaders(),
    `--data-urlencode ${shellQuote(`query=${query}`)}`,
    `-d start=${isoTime(range.start)} -d end=${isoTime(range.end)} ${isSql.value ? "-d format=csv" : shape}`,
  ].join(" \\\n  ");
}

/** `larchctl` reads its credential from the environment or a profile. */
export function larchctlCommand({ query, range }: Search, command: "query" | "export" = "query"): string {
  // A statement that starts with a comment would be read as a flag.
  const words = ["larchctl", isSql.value ? "sql" : command, shellQuote(query.replace(/^-/, " -"))];
  if (command === "export") words.push("lines.jsonl.zst");
  else if (isMetric.value) words.push("--step", durationText(metricStep(range)));
  else if (view.value.order === "oldest" && !isSql.value) words.push("--forward");
  words.push("--from", isoTime(range.start), "--to", isoTime(range.end));
  words.push("--addr", shellQuote(new URL("..", location.href).href.replace(/\/$/, "")));
  if (tenant.value) words.push("--tenant", shellQuote(tenant.value));
  return words.join(" ");
}

function shellQuote(text: string): string {
  return /^[\w:/.-]+$/.test(text) ? text : `'${text.replaceAll("'", "'\\''")}'`;
}
