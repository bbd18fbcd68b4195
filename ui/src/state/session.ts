// The caller: who is signed in, which tenant they look at, and what they may use.

import { computed, signal } from "@preact/signals";
import { ApiError, getJson, isOnline, now, rejections, request } from "../api/http";
import type { AccessRole, Caller as Principal } from "../api/types";
import { historyOwner, queryHistory } from "./preferences";
import { adjust, runTime, view } from "./view";

type Session =
  | { state: "loading" | "signed out" }
  | { state: "failed"; error: unknown }
  | { state: "signed in"; principal: Principal };

export const session = signal<Session>({ state: "loading" });
export const principal = computed(() =>
  session.value.state === "signed in" ? session.value.principal : undefined,
);

/** The tenants that the caller may read. With `any`, also others. */
export const tenants = signal<{ tenants: string[]; any: boolean } | undefined>(undefined);

/** Empty on a server without tenants, and while the caller has none. */
export const tenant = computed(() => {
  if (!principal.value?.multi_tenant) return "";
  return view.value.tenant || principal.value.default_tenant || tenants.value?.tenants[0] || "";
});

/** Loads the session now, and again when a request is rejected or the server returns. */
export function watchSession() {
  rejections.subscribe(() => {
    if (session.peek().state !== "signed out") void loadSession();
  });
  isOnline.subscribe((online) => {
    if (online && session.peek().state === "failed") void loadSession();
  });
}

let isLoading = false;

export async function loadSession() {
  if (isLoading) return;
  isLoading = true;
  try {
    const caller = await getJson("GET /larch/api/v1/whoami", {});
    if (!principal.peek()) begin(caller);
    session.value = { state: "signed in", principal: caller };
  } catch (error) {
    if (error instanceof ApiError && error.status === 401) session.value = { state: "signed out" };
    else if (!principal.peek()) session.value = { state: "failed", error };
  }
  isLoading = false;
}

function begin(caller: Principal) {
  // Only now is the server's time known.
  runTime.value = now();
  // Queries can hold names and ids that the next user of this browser must not see.
  if (historyOwner.value !== caller.name) queryHistory.value = [];
  historyOwner.value = caller.name;
  tenants.value = undefined;
  if (caller.multi_tenant) void loadTenants();
}

/** Without the list, the user can still type a name. */
export async function loadTenants() {
  // A longer list must not change the tenant on the screen.
  if (tenants.value && tenant.value) adjust({ tenant: tenant.value, row: view.value.row });
  const known = tenants.value ?? { tenants: [], any: true };
  tenants.value = await getJson("GET /larch/api/v1/tenants", {}).catch(() => known);
}

export async function signOut() {
  queryHistory.value = [];
  await request("POST /logout", {});
  location.assign("./");
}

/** Whether the caller has the role for the current tenant. `whole` leaves out grants with selectors. */
export function may(role: AccessRole, part: "some" | "whole" = "some"): boolean {
  return (principal.value?.grants ?? []).some(({ tenants = [], roles, selectors = [] }) => {
    if (role === "monitor" || role === "admin") return roles.includes(role) || roles.includes("admin");
    const hasTenant = !tenant.value || tenants.includes("*") || tenants.includes(tenant.value);
    return roles.includes(role) && hasTenant && (part === "some" || selectors.length === 0);
  });
}
