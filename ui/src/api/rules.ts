// Alerting and recording rules.

import { ApiError, type Caller, getJson, request } from "./http";
import type { Labels } from "./logs";

export type AlertState = "inactive" | "pending" | "firing";

export interface Alert {
  labels: Labels;
  annotations: Labels;
  state: AlertState;
  activeAt: string;
  value: string;
}

export interface Rule {
  namespace: string;
  group: string;
  name: string;
  query: string;
  /** Missing for LogQL. */
  language?: "sql";
  /** Recording rules have no state, and no alerts. */
  state?: AlertState;
  alerts?: Alert[];
  /** The rule's `for`, in seconds. */
  duration?: number;
  /** `unknown` before the first evaluation. */
  health: string;
  lastError: string;
}

export interface NewAlert {
  alert: string;
  expr: string;
  for: string;
}

export async function readRules(caller: Caller): Promise<Rule[]> {
  type Group = { name: string; file: string; rules: Omit<Rule, "namespace" | "group">[] };
  const { data } = await getJson<{ data: { groups: Group[] } }>("prometheus/api/v1/rules", caller);
  return data.groups.flatMap(({ name, file, rules }) =>
    rules.map((rule) => ({ ...rule, namespace: file, group: name })),
  );
}

/** Stores the alert as a group of its own. The server would silently replace a group of that name. */
export async function createAlert(caller: Caller, namespace: string, rule: NewAlert) {
  if (await hasGroup(caller, namespace, rule.alert)) {
    throw new ApiError(
      409,
      `The namespace ${namespace} already has a group ${rule.alert}. Choose another name.`,
    );
  }
  await request(rulesPath(namespace), {
    ...caller,
    method: "POST",
    body: { name: rule.alert, rules: [rule] },
  });
}

export async function deleteGroup(caller: Caller, namespace: string, group: string) {
  await request(rulesPath(namespace, group), { ...caller, method: "DELETE" });
}

async function hasGroup(caller: Caller, namespace: string, group: string): Promise<boolean> {
  try {
    await request(rulesPath(namespace, group), caller);
    return true;
  } catch (error) {
    if (error instanceof ApiError && error.status === 404) return false;
    throw error;
  }
}

function rulesPath(...names: string[]): string {
  return `loki/api/v1/rules/${names.map(encodeURIComponent).join("/")}`;
}
