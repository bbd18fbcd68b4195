// Runs Larch against Keycloak: node keycloak_peer.mjs LARCH FOLDER PORT
//
// The commands, the settings and the claims come from docs/security.md. This script adds only the realm and its people.

import assert from "node:assert/strict";
import { execFileSync, spawn } from "node:child_process";
import { randomBytes } from "node:crypto";
import { once } from "node:events";
import { openSync, readFileSync } from "node:fs";
import { createServer } from "node:net";
import { join } from "node:path";

import { expect, folder, larch, runLarch, visit, waitFor } from "./oidc_common.mjs";

const random = () => randomBytes(32).toString("hex");
const password = random();
const env = {
  ...process.env,
  KC_BOOTSTRAP_ADMIN_USERNAME: "admin",
  KC_BOOTSTRAP_ADMIN_PASSWORD: password,
  KC_CLI_PASSWORD: password,
  // kcadm.sh keeps its login there.
  KC_OPTS: `-Duser.home=${folder}`,
  LOGIN_SECRET: random(),
  SCRIPT_SECRET: random(),
};
const keycloak = `http://127.0.0.1:${await freePort()}`;
const docs = readFileSync(new URL("../../docs/security.md", import.meta.url), "utf8")
  .replaceAll("https://sso.example.com", keycloak)
  .replaceAll("https://logs.example.com", larch);
const whoami = `${larch}/larch/api/v1/whoami`;
const apps = `${larch}/loki/api/v1/label/app/values`;

async function freePort() {
  const server = createServer().listen(0, "127.0.0.1");
  await once(server, "listening");
  const { port } = server.address();
  server.close();
  return port;
}

function section(heading) {
  return docs.split("\n## ").find((text) => text.startsWith(heading));
}

function codeBlocks(heading) {
  return [...section(heading).matchAll(/^```\w+\n(.*?)^```/gms)].map((match) => match[1]);
}

function shell(script) {
  return execFileSync("sh", ["-ec", script], { env, encoding: "utf8" });
}

async function startKeycloak() {
  const log = join(folder, "keycloak.log");
  const output = openSync(log, "w");
  const options = ["start-dev", "--db=dev-mem", "--http-host=127.0.0.1", `--http-port=${new URL(keycloak).port}`];
  const server = spawn("kc.sh", options, { env, stdio: ["ignore", output, output], detached: true });
  process.on("exit", (code) => {
    if (code !== 0) console.error(readFileSync(log, "utf8"));
    if (server.exitCode === null) process.kill(-server.pid, "SIGKILL");
  });
  process.on("SIGINT", () => process.exit(1)).on("SIGTERM", () => process.exit(1));
  await waitFor(`${keycloak}/realms/master`, server);
}

async function takeToken(realm, fields) {
  const url = `${keycloak}/realms/${realm}/protocol/openid-connect/token`;
  return JSON.parse(await expect(200, fetch(url, { method: "POST", body: new URLSearchParams(fields) }))).access_token;
}

// Returns a function that calls the API for admins. Its token lasts for a minute.
async function logInAsAdmin() {
  const token = await takeToken("master", { grant_type: "password", client_id: "admin-cli", username: "admin", password });
  const headers = { authorization: `Bearer ${token}`, "content-type": "application/json" };
  return async (method, path, body) => {
    const response = await fetch(`${keycloak}/admin/realms${path}`, { method, headers, body: JSON.stringify(body) });
    const text = await response.text();
    assert.ok(response.ok, `${method} ${path}: ${text}`);
    return text && JSON.parse(text);
  };
}

async function createRealm() {
  const person = (username) => ({
    username,
    email: `${username}@example.com`,
    firstName: username,
    lastName: "Example",
    enabled: true,
    credentials: [{ type: "password", value: password }],
  });
  const admin = await logInAsAdmin();
  await admin("POST", "", {
    realm: "acme",
    enabled: true,
    roles: { realm: [{ name: "developers" }] },
    groups: [{ name: "developers" }, { name: "shop", attributes: { tenants: ["shop"] } }],
    users: [{ ...person("ann"), groups: ["/shop"] }, person("bob")],
    // It lacks the client scope of the docs.
    clients: [{ clientId: "other", secret: password, serviceAccountsEnabled: true }],
  });
}

// For each row of the table in the docs, the call that gives a user that role or group, or takes it away.
async function prepareAssignments() {
  const admin = await logInAsAdmin();
  const [client] = await admin("GET", "/acme/clients?clientId=larch");
  await admin("POST", `/acme/clients/${client.id}/roles`, { name: "developers" });
  const realmRole = await admin("GET", "/acme/roles/developers");
  const clientRole = await admin("GET", `/acme/clients/${client.id}/roles/developers`);
  const group = await admin("GET", "/acme/group-by-path/developers");
  const shop = await admin("GET", "/acme/group-by-path/shop");
  const [ann] = await admin("GET", "/acme/users?exact=true&username=ann");
  const [script] = await admin("GET", "/acme/users?exact=true&username=service-account-script");
  await admin("PUT", `/acme/users/${script.id}/groups/${shop.id}`);
  const assignment = (method, path, body) => async (isGiven) => {
    const admin = await logInAsAdmin();
    for (const user of [ann, script]) await admin(isGiven ? method : "DELETE", `/acme/users/${user.id}/${path}`, body);
  };
  return {
    "the realm role `developers`": assignment("POST", "role-mappings/realm", [realmRole]),
    "the role `developers` of the client `larch`": assignment("POST", `role-mappings/clients/${client.id}`, [clientRole]),
    "the group `developers`": assignment("PUT", `groups/${group.id}`),
  };
}

// Returns the cookies of the person.
async function logIn(username) {
  const jars = {};
  const page = await expect(200, visit(jars, `${larch}/login?next=/larch/api/v1/whoami`));
  const action = page.match(/<form[^>]* action="([^"]+)"/)[1].replaceAll("&amp;", "&");
  await expect(200, visit(jars, action, { method: "POST", body: new URLSearchParams({ username, password }) }));
  return jars;
}

async function check(claim, name) {
  const [settings, accessFile] = codeBlocks("Use your company's single sign-on");
  const server = await runLarch(
    settings.replace("realm_access.roles", claim),
    `secret: "${random()}"\n` + accessFile.replace("…", `"${env.LOGIN_SECRET}"`).replace("developers", name),
  );
  const ann = await logIn("ann");
  assert.deepEqual(JSON.parse(await expect(200, visit(ann, whoami))).groups, [name]);
  await expect(200, visit(ann, apps));

  const token = shell(`${codeBlocks("Set up Keycloak")[1]}\necho "$LARCH_TOKEN"`).trim();
  const read = (token, tenant) => fetch(apps, { headers: { authorization: `Bearer ${token}`, "x-scope-orgid": tenant } });
  await expect(200, read(token, "shop"));
  await expect(403, read(token, "bank"));
  const other = await takeToken("acme", { grant_type: "client_credentials", client_id: "other", client_secret: password });
  assert.match(await expect(401, read(other, "shop")), /another audience/);

  // Bob has neither a role nor a group, so Keycloak leaves the claims out.
  const bob = await logIn("bob");
  assert.deepEqual(JSON.parse(await expect(200, visit(bob, whoami))).grants, []);
  const warnings = (await server.stop()).split("\n").filter((line) => line.includes("lacks the claim"));
  assert.equal(warnings.length, 2, warnings.join("\n"));
  assert.ok(warnings[0].includes(claim) && warnings[1].includes("tenant_claim"), warnings.join("\n"));
}

setTimeout(() => assert.fail("no result within ten minutes"), 600_000);
await startKeycloak();
await createRealm();
shell(codeBlocks("Set up Keycloak")[0]);
const assignments = await prepareAssignments();
const rows = [...section("Set up Keycloak").matchAll(/^\| (the .*) \| `(.*)` \| `(.*)` \|$/gm)];
assert.equal(rows.length, Object.keys(assignments).length);
for (const [, kind, claim, name] of rows) {
  await assignments[kind](true);
  await check(claim, name);
  await assignments[kind](false);
  console.log(`ok: a login and a token of Keycloak with ${kind}, and a warning without it`);
}
process.exit(0);
