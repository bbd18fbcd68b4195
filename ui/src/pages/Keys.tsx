// Lists, creates and revokes keys.

import { useState } from "preact/hooks";
import { now } from "../api/http";
import { createKey, readKeys, revokeKey } from "../api/operations";
import type { AccessRole, Grant, ListedKey } from "../api/types";
import { Button } from "../parts/Button";
import { Dialog } from "../parts/Dialog";
import { Choice, CodeBlock, TextField } from "../parts/Parts";
import { Problem } from "../parts/Problem";
import { useAction, useResource } from "../state/resource";
import { principal, tenant } from "../state/session";
import { DAY, isoTime } from "../time/range";
import { Confirm, Section, Table } from "./Layout";

const TENANT_ROLES: AccessRole[] = ["read", "write", "rules", "delete"];
const CLUSTER_ROLES: AccessRole[] = ["monitor", "admin"];
const LIFETIMES: [string, string][] = [
  ["30", "In 30 days"],
  ["90", "In 90 days"],
  ["365", "In a year"],
  ["", "Never"],
];

export function Keys() {
  const { data, error, reload } = useResource(readKeys, []);
  const [isCreating, setCreating] = useState(false);
  const [revoked, setRevoked] = useState<ListedKey>();
  return (
    <Section title="Keys" tools={<Button onClick={() => setCreating(true)}>Create a key</Button>}>
      <Problem error={error} retry={reload} />
      <Table name="All keys" titles={["Name", "May", "Created by", "Expires", ""]}>
        {data
          ?.filter((key) => !key.revoked)
          .map((key) => (
            <tr key={key.id}>
              <td>
                {key.name} <code class="muted">{key.id}</code>
              </td>
              <td>
                {key.grants.map(describe).map((text) => (
                  <p key={text}>{text}</p>
                ))}
              </td>
              <td>{key.source === "file" ? "the access file" : key.creator}</td>
              <td>{key.expires?.slice(0, 10) ?? "never"}</td>
              <td class="number">
                {key.source === "store" && (
                  <Button isSmall aria-label={`Revoke ${key.name || key.id}`} onClick={() => setRevoked(key)}>
                    Revoke
                  </Button>
                )}
              </td>
            </tr>
          ))}
      </Table>
      {isCreating && <NewKey onCreate={reload} onClose={() => setCreating(false)} />}
      {revoked && (
        <Confirm
          title={`Revoke ${revoked.name || revoked.id}?`}
          verb="Revoke"
          action={() => revokeKey(revoked.id).then(reload)}
          onClose={() => setRevoked(undefined)}
        >
          <p>Within seconds, the server refuses everybody who uses this key.</p>
        </Confirm>
      )}
    </Section>
  );
}

function describe({ tenants = [], roles, selectors = [] }: Grant): string {
  const where = tenants.length > 0 ? ` in ${tenants.includes("*") ? "all tenants" : tenants.join(", ")}` : "";
  return `${roles.join(", ")}${where}${selectors.length > 0 ? `, only ${selectors.join(" or ")}` : ""}`;
}

function NewKey({ onCreate, onClose }: { onCreate(): void; onClose(): void }) {
  const [name, setName] = useState("");
  const [tenants, setTenants] = useState(principal.value?.multi_tenant ? tenant.value : "*");
  const [roles, setRoles] = useState<AccessRole[]>(["read"]);
  const [selector, setSelector] = useState("");
  const [days, setDays] = useState("90");
  const [secret, setSecret] = useState("");
  const chosen = (among: AccessRole[]) => among.filter((role) => roles.includes(role));

  const create = useAction(async () => {
    const selectors = selector.trim() ? [selector.trim()] : undefined;
    const grants = [
      { tenants: tenants.split(/[\s,]+/).filter(Boolean), roles: chosen(TENANT_ROLES), selectors },
      { roles: chosen(CLUSTER_ROLES) },
    ];
    const expires = days ? isoTime(now() + Number(days) * DAY) : undefined;
    setSecret(await createKey({ name, grants: grants.filter((grant) => grant.roles.length > 0), expires }));
    onCreate();
  });

  if (secret) {
    return (
      <Dialog title={`The key ${name}`} onClose={onClose}>
        <p>Copy it now. The server keeps only its hash, and cannot show it again.</p>
        <CodeBlock name="the key" text={secret} />
      </Dialog>
    );
  }
  const toggle = (role: AccessRole) =>
    setRoles(roles.includes(role) ? roles.filter((other) => other !== role) : [...roles, role]);
  return (
    <Dialog title="Create a key" onClose={onClose}>
      <form class="down" onSubmit={create.start}>
        <TextField label="Name" value={name} onChange={setName} required />
        <fieldset class="across">
          <legend class="muted">Roles</legend>
          {[...TENANT_ROLES, ...CLUSTER_ROLES].map((role) => (
            <Button key={role} aria-pressed={roles.includes(role)} onClick={() => toggle(role)}>
              {role}
            </Button>
          ))}
        </fieldset>
        {chosen(TENANT_ROLES).length > 0 && (
          <>
            <TextField label="Tenants, or * for all" value={tenants} onChange={setTenants} required />
            <TextField
              label="Only these streams (optional)"
              placeholder='{env="dev"}'
              value={selector}
              onChange={setSelector}
            />
          </>
        )}
        <Choice label="Expires" value={days} options={LIFETIMES} onChange={setDays} />
        <Problem error={create.error} />
        <Button type="submit" kind="primary" disabled={create.isRunning || roles.length === 0}>
          Create
        </Button>
      </form>
    </Dialog>
  );
}
