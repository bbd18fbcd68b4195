// Compares the CPU time of pushes with and without access control. It needs Linux and Node.js 20.
//
//     node bench/access-cpu.mjs target/release/larch
//
// Each kind of credential has a server of its own. Pushes go to them in turns, so that noise affects all alike.

import { spawn } from "node:child_process";
import { createHash, generateKeyPairSync, randomBytes, sign } from "node:crypto";
import { once } from "node:events";
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { createServer } from "node:http";
import { tmpdir } from "node:os";
import { join, resolve } from "node:path";
import { createInterface } from "node:readline";
import { setTimeout as sleep } from "node:timers/promises";

/** Lines per push, and the number of pushes. Each row takes some seconds of CPU, which Linux counts in steps of 10 ms. */
const SIZES = [[10, 10_000], [100, 6_000], [1_000, 1_500]];
const ADMIN_ID = "00000000000000ad";
const ADMIN = `larch_${ADMIN_ID}_${randomBytes(32).toString("hex")}`;
const GRANT = { tenants: ["shop"], roles: ["write"] };

const binary = resolve(process.argv[2] ?? "target/release/larch");
const folder = mkdtempSync(join(tmpdir(), "larch-access-"));
const children = [];
process.on("exit", () => {
  children.forEach((child) => child.kill("SIGKILL"));
  rmSync(folder, { recursive: true, force: true, maxRetries: 5 });
});

const { issuer, token } = await startProvider();
const access = { file: join(folder, "access.yaml"), oidc: { issuer, audience: "larch" } };
writeFileSync(access.file, JSON.stringify({
  secret: randomBytes(32).toString("hex"),
  keys: [{ id: ADMIN_ID, sha256: createHash("sha256").update(ADMIN).digest("hex"), grants: [{ roles: ["admin"] }] }],
  groups: [{ name: "collectors", grants: [GRANT] }],
}));
const servers = [
  await startLarch("none", {}, () => undefined),
  await startLarch("key", access, (url) => createKey(url, GRANT)),
  await startLarch("key with a selector", access, (url) => createKey(url, { ...GRANT, selectors: ['{env="dev"}'] })),
  await startLarch("token", access, () => token),
];
for (const [lines, pushes] of SIZES) {
  await measure(lines, pushes);
}
process.exit(0);

async function startProvider() {
  const { publicKey, privateKey } = generateKeyPairSync("rsa", { modulusLength: 2048 });
  const provider = createServer().listen(0, "127.0.0.1");
  await once(provider, "listening");
  const issuer = `http://127.0.0.1:${provider.address().port}`;
  // One document serves as discovery and as the list of keys.
  const document = { issuer, jwks_uri: `${issuer}/keys`, keys: [{ kid: "a", ...publicKey.export({ format: "jwk" }) }] };
  provider.on("request", (_, response) => response.end(JSON.stringify(document)));

  const encode = (value) => Buffer.from(JSON.stringify(value)).toString("base64url");
  const claims = { iss: issuer, aud: "larch", sub: "collector", exp: Math.floor(Date.now() / 1000) + 3600, groups: ["collectors"] };
  const signed = `${encode({ alg: "RS256", kid: "a" })}.${encode(claims)}`;
  return { issuer, token: `${signed}.${sign("sha256", Buffer.from(signed), privateKey).toString("base64url")}` };
}

async function startLarch(name, access, findCredential) {
  const cwd = mkdtempSync(join(folder, "server-"));
  writeFileSync(join(cwd, "larch.yaml"), JSON.stringify({
    server: { http_listen_address: "127.0.0.1", http_listen_port: 0, grpc_listen_address: "127.0.0.1", grpc_listen_port: 0 },
    common: { path_prefix: "data", replication_factor: 1 },
    limits_config: { ingestion_rate_mb: 1000, ingestion_burst_size_mb: 1000, per_stream_rate_limit: "1GB" },
    access,
  }));
  const child = spawn(binary, ["-config.file=larch.yaml"], { cwd, stdio: ["ignore", "ignore", "pipe"] });
  children.push(child);
  const url = await new Promise((found, failed) => {
    child.on("exit", () => failed(new Error(`the server "${name}" has stopped`)));
    createInterface(child.stderr).on("line", (line) => {
      if (line.includes("serving HTTP")) found(`http://${line.match(/address=(\S+)/)[1]}`);
    });
  });
  for (let tries = 0; tries < 300 && !(await fetch(`${url}/ready`)).ok; tries++) {
    await sleep(100);
  }
  const credential = await findCredential(url);
  const headers = { "content-type": "application/json", "x-scope-orgid": "shop" };
  return { name, url, pid: child.pid, headers: credential ? { ...headers, authorization: `Bearer ${credential}` } : headers };
}

async function createKey(url, grant) {
  const body = JSON.stringify({ grants: [grant] });
  const response = await fetch(`${url}/larch/api/v1/keys`, { method: "POST", headers: { authorization: `Bearer ${ADMIN}` }, body });
  return (await response.json()).key;
}

async function measure(lines, pushes) {
  const before = servers.map(cpuMillis);
  for (let push = 0; push < pushes; push++) {
    const values = Array.from({ length: lines }, (_, line) => [
      `${Date.now()}000000`,
      `level=info msg="request done" path=/api/cart/${push * lines + line} status=200 duration=12ms user=somebody`,
    ]);
    const body = JSON.stringify({ streams: [{ stream: { app: "shop", env: "dev" }, values }] });
    for (const { url, headers } of servers) {
      const response = await fetch(`${url}/loki/api/v1/push`, { method: "POST", headers, body });
      if (response.status !== 204) throw new Error(await response.text());
    }
  }
  const used = servers.map((server, index) => cpuMillis(server) - before[index]);
  const ratios = servers.map(({ name }, index) => `${name} ${(used[index] / used[0]).toFixed(2)}`).slice(1);
  console.log(`${lines} lines a push: ${Math.round((used[0] * 1000) / pushes)} µs without access control; ${ratios.join(", ")}`);
}

function cpuMillis({ pid }) {
  const [user, system] = readFileSync(`/proc/${pid}/stat`, "utf8").split(" ").slice(13, 15);
  return (Number(user) + Number(system)) * 10;
}
