// Alerting and recording rules.

import { ApiError, type Caller, getJson, request } from "./http";
import type { ShownRule } from "./types";

export type Rule = ShownRule & { namespace: string; group: string };

export interface NewAlert {
  alert: string;
  expr: string;
  for: string;
}

export async function readRules(caller: Caller): Promise<Rule[]> {
  const { data } = await getJson("GET /prometheus/api/v1/rules", caller);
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
  await request("POST /loki/api/v1/rules/{namespace}", {
    ...caller,
    parameters: { namespace },
    body: { name: rule.alert, rules: [rule] },
  });
}

export async function deleteGroup(caller: Caller, namespace: string, group: string) {
  await request("DELETE /loki/api/v1/rules/{namespace}/{group}", {
    ...caller,
    parameters: { namespace, group },
  });
}

async function hasGroup(caller: Caller, namespace: string, group: string): Promise<boolean> {
  try {
    await request("GET /loki/api/v1/rules/{namespace}/{group}", {
      ...caller,
      parameters: { namespace, group },
    });
    return true;
  } catch (error) {
    if (error instanceof ApiError && error.status === 404) return false;
    throw error;
  }
}
