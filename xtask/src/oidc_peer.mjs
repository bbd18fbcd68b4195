// Runs Larch against oidc-provider: node oidc_peer.mjs LARCH FOLDER PORT
//
// The login runs with a cookie jar, and again in a real browser if playwright-core and chromium are installed.

import assert from "node:assert/strict";
import { generateKeyPairSync, randomBytes } from "node:crypto";
import { once } from "node:events";
import { existsSync } from "node:fs";
import { createServer } from "node:http";
import { createRequire } from "node:module";
import { delimiter, join } from "node:path";

import { expect, larch, runLarch, visit } from "./oidc_common.mjs";

// Unlike `import`, it searches NODE_PATH.
const require = createRequire(import.meta.url);
const audience = "https://logs.example.com";
const secret = "a secret:with+signs";
const labels = `${larch}/loki/api/v1/label/app/values?since=1h&limit=10`;

async function startProvider() {
  const { default: Provider } = await import(require.resolve("oidc-provider"));
  const server = createServer().listen(0, "127.0.0.1");
  await once(server, "listening");
  const issuer = `http://127.0.0.1:${server.address().port}`;
  const key = (type, options) => generateKeyPairSync(type, options).privateKey.export({ format: "jwk" });
  const provider = new Provider(issuer, {
    jwks: { keys: [key("rsa", { modulusLength: 2048 }), key("ec", { namedCurve: "P-256" }), key("ed25519")] },
    clients: [
      { client_id: "larch", client_secret: secret, redirect_uris: [`${larch}/login/callback`] },
      { client_id: "collector", client_secret: "c", grant_types: ["client_credentials"], response_types: [] },
    ],
    pkce: { required: () => true },
    // The ID token lacks these claims, so Larch must ask for the user info.
    claims: { email: ["email"], profile: ["groups", "tenant"] },
    findAccount: (_, sub) => ({
      accountId: sub,
      claims: () => ({ sub, email: `${sub}@example.com`, groups: ["developers", "chess"], tenant: "shop" }),
    }),
    extraTokenClaims: () => ({ groups: ["collectors"], tenant: "shop" }),
    features: {
      clientCredentials: { enabled: true },
      resourceIndicators: {
        // A resource is an audience and an algorithm: `https://logs.example.com?RS256`.
        getResourceServerInfo: (_, resource) => {
          const [audience, alg] = resource.split("?");
          return { scope: "", audience, accessTokenFormat: "jwt", jwt: { sign: { alg } } };
        },
      },
    },
  });
  server.on("request", provider.callback());
  return issuer;
}

async function startLarch(issuer) {
  const grants = (role) => [{ tenants: ["$claim"], roles: [role] }];
  const access = {
    secret: randomBytes(32).toString("hex"),
    oidc_client_secret: secret,
    groups: [{ name: "developers", grants: grants("read") }, { name: "collectors", grants: grants("write") }],
  };
  const oidc = { issuer, audience, tenant_claim: "tenant", client_id: "larch", public_url: larch };
  await runLarch(`access: ${JSON.stringify({ file: "access.yaml", oidc })}`, JSON.stringify(access));
}

async function checkTokens(issuer) {
  const push = async (resource, tenant) => {
    const headers = { authorization: `Basic ${btoa("collector:c")}` };
    const form = new URLSearchParams({ grant_type: "client_credentials", resource });
    const tokens = JSON.parse(await expect(200, fetch(`${issuer}/token`, { method: "POST", headers, body: form })));
    const body = JSON.stringify({ streams: [{ stream: { app: "cart" }, values: [[`${Date.now()}000000`, "paid"]] }] });
    headers.authorization = `Bearer ${tokens.access_token}`;
    Object.assign(headers, { "content-type": "application/json", "x-scope-orgid": tenant });
    return fetch(`${larch}/loki/api/v1/push`, { method: "POST", headers, body });
  };
  for (const algorithm of ["RS256", "PS256", "ES256", "EdDSA"]) {
    await expect(204, push(`${audience}?${algorithm}`, "shop"));
    console.log(`ok: a push with a token of oidc-provider, signed with ${algorithm}`);
  }
  await expect(403, push(`${audience}?RS256`, "bank"));
  await expect(401, push("https://other.example.com?RS256", "shop"));
  console.log("ok: another tenant and another audience are refused");
}

async function checkLoginWithJar() {
  const jars = {};
  let response = await visit(jars, `${larch}/login?next=/larch/api/v1/whoami`);
  for (const fields of [{ prompt: "login", login: "ann", password: "any" }, { prompt: "consent" }]) {
    const [, action] = (await expect(200, response)).match(/<form[^>]* action="([^"]+)"/);
    response = await visit(jars, new URL(action, response.url), { method: "POST", body: new URLSearchParams(fields) });
  }
  const me = JSON.parse(await expect(200, response));
  assert.deepEqual([me.name, me.credential, me.groups], ["ann@example.com", "login", ["developers"]]);
  assert.match(await expect(200, visit(jars, labels)), /cart/);
  const stolen = structuredClone(jars);
  await expect(200, visit(jars, `${larch}/logout`, { method: "POST" }));
  await expect(401, visit(stolen, labels));
  console.log("ok: login through the forms of oidc-provider, a query, and logout");
}

function findBrowser() {
  const executablePath = process.env.PATH.split(delimiter).map((path) => join(path, "chromium")).find(existsSync);
  try {
    return executablePath && require("playwright-core").chromium.launch({ executablePath });
  } catch {
    return undefined;
  }
}

async function checkLoginWithBrowser() {
  const browser = await findBrowser();
  if (!browser) return console.log("skipped: the login in a real browser needs chromium and playwright-core");
  const page = await browser.newPage();
  // The forms of the provider would load fonts from the internet.
  await page.route(/^https:/, (route) => route.abort());
  const shows = (text) => page.getByText(text).first().waitFor();

  await page.goto(labels);
  await page.fill("[name=login]", "bob");
  await page.fill("[name=password]", "any");
  await page.click("button[type=submit]");
  await page.getByRole("button", { name: "Continue" }).click();
  await shows("cart");
  assert.equal(page.url(), labels);
  await page.goto(larch);
  assert.match(await page.evaluate(async () => (await fetch("../logout", { method: "POST" })).text()), /logged out/);
  console.log("ok: Chromium lands on an API route after its login, and logs out");

  // The provider still knows the person, so these logins need no click.
  const other = createServer((request, response) => {
    response.setHeader("content-type", "text/html").end(`<a href="${larch}/login?next=${request.url}">link</a>`);
  }).listen(0, "127.0.0.1");
  await once(other, "listening");
  for (const [next, text] of [["/ingester/shutdown", "Explore"], ["/loki/api/v1/labels", "other sites"]]) {
    await page.goto(`http://127.0.0.1:${other.address().port}${next}`);
    await page.click("a");
    await shows(text);
  }
  console.log("ok: a link on another site reaches no API route through the login");
  await browser.close();
}

setTimeout(() => assert.fail("no result within five minutes"), 300_000);
const issuer = await startProvider();
await startLarch(issuer);
await checkTokens(issuer);
await checkLoginWithJar();
await checkLoginWithBrowser();
process.exit(0);
