// The endpoints for operators: the cluster, the state and usage of tenants, and keys.

import type { Grant } from "../state/session";
import { type Caller, getJson, type Parameters, request } from "./http";

export interface Member {
  name: string;
  address: string;
  zone: string;
  version: string;
  started: string | null;
  roles: string[];
  state: string;
  /** Why it did not answer. */
  error: string | null;
  ring: { id: string; share: number } | null;
  uploads: { waiting: number; waiting_bytes: number; oldest_seconds: number; failing: boolean } | null;
  merges: {
    running: number;
    waiting_tenants: number;
    last_round: { finished: string; tenants: number } | null;
    failures: { time: string; place: string; error: string }[];
  } | null;
  stop: { allowed: boolean; reason: string };
}

export interface ClusterState {
  now: string;
  clustered: boolean;
  replication_factor: number;
  stop_blockers: string[];
  members: Member[];
}

/** A limit of `null` is none. */
export interface TenantState {
  ingestion: { bytes_per_second: number; lines_per_second: number; limit_bytes_per_second: number | null };
  streams: { active: number; limit: number | null };
  rule_groups: { count: number; limit: number | null; alert_history: boolean };
  retention: { seconds: number | null; stream_rules: number };
  refusals: { reason: string; lines: number; bytes: number; last_time: string; last_error: string }[];
  warnings: string[];
}

export interface Usage {
  pushedBytes: number;
  droppedBytes: number;
  storedBytes: number;
  scannedBytes: number;
  queries: number;
}

export type UsageGroup = "day" | "tenant" | "service" | "key";

export interface UsageReport {
  total: Usage & { dropped: Record<string, { bytes: number; lines: number }> };
  rows: (Usage & Partial<Record<UsageGroup, string>>)[];
  warnings: string[];
}

export interface CostlyQuery {
  query: string;
  key: string;
  runs: number;
  scannedBytes: number;
}

export interface Key {
  id: string;
  name: string | null;
  source: "file" | "store";
  grants: Grant[];
  creator: string | null;
  expires: string | null;
  revoked: boolean;
}

export function readCluster({ signal }: Caller): Promise<ClusterState> {
  return getJson("larch/api/v1/cluster", { signal });
}

export async function forgetIngester(id: string, acceptsLoss: boolean) {
  await request("ring", {
    method: "POST",
    parameters: { forget: id, accept_loss: acceptsLoss ? "true" : undefined },
  });
}

export function readTenant(caller: Caller): Promise<TenantState> {
  return getJson("larch/api/v1/tenant", caller);
}

export function readUsage(caller: Caller, parameters: Parameters): Promise<UsageReport> {
  return getJson("larch/api/v1/usage", { ...caller, parameters });
}

export function readUsageOfAll({ signal }: Caller, parameters: Parameters): Promise<UsageReport> {
  return getJson("cluster/usage", { signal, parameters });
}

export async function readCostlyQueries(caller: Caller, parameters: Parameters): Promise<CostlyQuery[]> {
  return (await getJson<{ queries: CostlyQuery[] }>("larch/api/v1/usage/queries", { ...caller, parameters }))
    .queries;
}

export async function readKeys({ signal }: Caller): Promise<Key[]> {
  return (await getJson<{ keys: Key[] }>("larch/api/v1/keys", { signal })).keys;
}

/** Returns the secret, which the server shows only once. */
export async function createKey(body: { name: string; grants: Grant[]; expires?: string }): Promise<string> {
  return (await getJson<{ key: string }>("larch/api/v1/keys", { method: "POST", body })).key;
}

export async function revokeKey(id: string) {
  await request(`larch/api/v1/keys/${encodeURIComponent(id)}`, { method: "DELETE" });
}
