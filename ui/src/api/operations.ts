// The endpoints for operators: the cluster, the state and usage of tenants, and keys.

import { type Caller, getJson, type Parameters, request } from "./http";
import type { Routes } from "./routes";

export type UsageGroup = "day" | "tenant" | "service" | "key";

export function readCluster({ signal }: Caller) {
  return getJson("GET /larch/api/v1/cluster", { signal });
}

export async function forgetIngester(id: string, acceptsLoss: boolean) {
  await request("POST /ring", {
    parameters: { forget: id, accept_loss: acceptsLoss || undefined },
  });
}

export function readTenant(caller: Caller) {
  return getJson("GET /larch/api/v1/tenant", caller);
}

export function readUsage(caller: Caller, parameters: Parameters<"GET /larch/api/v1/usage">) {
  return getJson("GET /larch/api/v1/usage", { ...caller, parameters });
}

export function readUsageOfAll({ signal }: Caller, parameters: Parameters<"GET /cluster/usage">) {
  return getJson("GET /cluster/usage", { signal, parameters });
}

export async function readCostlyQueries(
  caller: Caller,
  parameters: Parameters<"GET /larch/api/v1/usage/queries">,
) {
  return (await getJson("GET /larch/api/v1/usage/queries", { ...caller, parameters })).queries;
}

export async function readKeys({ signal }: Caller) {
  return (await getJson("GET /larch/api/v1/keys", { signal })).keys;
}

/** Returns the secret, which the server shows only once. */
export async function createKey(body: Routes["POST /larch/api/v1/keys"]["body"]): Promise<string> {
  return (await getJson("POST /larch/api/v1/keys", { body })).key;
}

export async function revokeKey(id: string) {
  await request("DELETE /larch/api/v1/keys/{id}", { parameters: { id } });
}
