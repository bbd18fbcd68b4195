// Starts Larch and acts as a browser, for the scripts that get the arguments LARCH FOLDER PORT.

import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { once } from "node:events";
import { openSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as pause } from "node:timers/promises";

export const [binary, folder, port] = process.argv.slice(2);
// For browsers, this is another site than 127.0.0.1, where the provider is.
export const larch = `http://localhost:${port}`;

// Takes the block `access` and the access file, both as YAML.
export async function runLarch(accessBlock, accessFile) {
  const settings = `
server: {http_listen_address: 127.0.0.1, http_listen_port: ${port}, grpc_listen_port: 0}
common: {path_prefix: ./data, replication_factor: 1}
ingester: {wal: {disk_full_threshold: 0}}
${accessBlock}`;
  writeFileSync(join(folder, "access.yaml"), accessFile);
  writeFileSync(join(folder, "larch.yaml"), settings);
  const stdio = ["ignore", "ignore", openSync(join(folder, "larch.log"), "w")];
  const server = spawn(binary, ["-config.file=larch.yaml"], { cwd: folder, stdio });
  const log = () => readFileSync(join(folder, "larch.log"), "utf8");
  const onExit = (code) => {
    server.kill("SIGKILL");
    if (code !== 0) console.error(log());
  };
  process.on("exit", onExit);
  await waitFor(`${larch}/ready`, server);
  const stop = async () => {
    process.off("exit", onExit);
    server.kill("SIGTERM");
    await once(server, "exit");
    return log();
  };
  return { stop };
}

export async function waitFor(url, server) {
  while (!(await fetch(url).catch(() => null))?.ok) {
    assert.equal(server.exitCode, null, `${server.spawnfile} has ended`);
    await pause(200);
  }
}

export async function expect(status, pending) {
  const response = await pending;
  const text = await response.text();
  assert.equal(response.status, status, `${response.url}: ${text}`);
  return text;
}

// Follows redirects with a cookie jar for each host, and returns the last response.
export async function visit(jars, url, options = {}) {
  const jar = (jars[new URL(url).host] ??= new Map());
  const cookie = [...jar].map((pair) => pair.join("=")).join("; ");
  const response = await fetch(url, { ...options, headers: { cookie }, redirect: "manual" });
  for (const header of response.headers.getSetCookie()) {
    const [, name, value] = header.match(/^([^=]+)=([^;]*)/);
    if (value) jar.set(name, value);
    else jar.delete(name);
  }
  const location = response.headers.get("location");
  return location ? visit(jars, new URL(location, url)) : response;
}
