// The pages before there is a caller, or a tenant.

import { useState } from "preact/hooks";
import { address, getJson, request } from "../api/http";
import { Button } from "../parts/Button";
import { Notice, TextField } from "../parts/Parts";
import { Problem } from "../parts/Problem";
import { useAction, useResource } from "../state/resource";
import { loadSession, session } from "../state/session";
import { run } from "../state/view";
import styles from "./Pages.module.css";

/** The server keeps the address in a cookie during the sign-in, and allows so many bytes. */
const MAX_RETURN_ADDRESS = 1300;

export function SignIn() {
  const offered = useResource(({ signal }) => getJson("GET /larch/api/v1/login", { signal }), []);
  const methods = offered.data?.methods ?? [];
  const [usesPassword, setUsesPassword] = useState(false);
  const [name, setName] = useState("");
  const [secret, setSecret] = useState("");

  const submit = useAction(async () => {
    // A header takes only ASCII. Basic credentials carry any text.
    const basic = btoa(String.fromCharCode(...new TextEncoder().encode(`${name}:${secret}`)));
    const Authorization = usesPassword ? `Basic ${basic}` : `Bearer ${encodeURIComponent(secret.trim())}`;
    await request("POST /larch/api/v1/login", { headers: { Authorization } });
    await loadSession();
    if (session.value.state === "signed out")
      throw new Error("The browser did not keep the sign-in. Allow cookies for this site.");
  });
  const back = `/ui/${location.search}`;
  const provider = address("GET /login", { next: back.length <= MAX_RETURN_ADDRESS ? back : "/ui/" });

  return (
    <form class={`down ${styles.signIn}`} onSubmit={submit.start}>
      <img src="icon.svg" width={40} height={40} alt="" />
      <h2>Sign in to Larch</h2>
      <Problem error={offered.error} retry={offered.reload} />
      {methods.includes("oidc") && (
        <Button kind="primary" onClick={() => location.assign(provider)}>
          Continue with single sign-on
        </Button>
      )}
      {usesPassword && (
        <TextField label="User" autocomplete="username" value={name} onChange={setName} required />
      )}
      <TextField
        label={usesPassword ? "Password" : "Key"}
        type="password"
        autocomplete="current-password"
        value={secret}
        onChange={setSecret}
        required
      />
      <Problem error={submit.error} />
      <Button
        type="submit"
        kind={methods.includes("oidc") ? undefined : "primary"}
        disabled={submit.isRunning}
      >
        Sign in
      </Button>
      {methods.includes("password") && (
        <Button kind="quiet" onClick={() => setUsesPassword(!usesPassword)}>
          {usesPassword ? "Use a key" : "Use a password"}
        </Button>
      )}
      <p class="muted">
        An administrator makes keys on the page Tenants, or with <code>larchctl key create</code>.
      </p>
    </form>
  );
}

export function NoTenant() {
  const [name, setName] = useState("");
  function open(event: Event) {
    event.preventDefault();
    run({ tenant: name.trim() });
  }
  return (
    <Notice title="Choose a tenant">
      <p>This server keeps the lines of each tenant apart. Name one, also if it has no lines yet.</p>
      <form class="down" onSubmit={open}>
        <TextField label="Tenant" value={name} onChange={setName} required />
        <Button type="submit" kind="primary">
          Open
        </Button>
      </form>
    </Notice>
  );
}
