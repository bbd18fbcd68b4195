// Runs the real server for the tests, on a free port and in a temporary directory.

import { type ChildProcess, spawn } from "node:child_process";
import { once } from "node:events";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join, resolve } from "node:path";
import { expect } from "@playwright/test";

const BINARY = resolve(process.env.LARCH_BINARY ?? "../target/debug/larch");
const START_TIMEOUT = 90_000;

/** A line, its age in milliseconds, and its metadata. */
export interface Entry {
  line: string;
  age?: number;
  metadata?: Record<string, string>;
}

export class Server {
  /** With the path prefix, and without a slash at the end. */
  url = "";
  private readonly directory = mkdtempSync(join(tmpdir(), "larch-ui-"));
  private port = "0";
  private process?: ChildProcess;
  private flags: string[] = [];

  async start(flags = this.flags, files: Record<string, string> = {}): Promise<this> {
    this.flags = flags;
    for (const [name, text] of Object.entries(files)) writeFileSync(join(this.directory, name), text);
    const ports = [`-server.http-listen-port=${this.port}`, "-server.grpc-listen-port=0"];
    // The tests must also pass on a disk that is nearly full.
    const anyDisk = "-ingester.wal.disk-full-threshold=0";
    const child = spawn(BINARY, [...ports, anyDisk, ...flags], { cwd: this.directory });
    this.process = child;
    let log = "";
    for (const stream of [child.stdout, child.stderr]) {
      stream.on("data", (data) => {
        log = (log + data).slice(0, 100_000);
      });
    }
    child.on("error", (error) => {
      log += `${error}. Build the server, or name it in LARCH_BINARY.`;
    });
    const listening = /"serving HTTP" address=127\.0\.0\.1:(\d+)/;
    await expect.poll(() => log, { timeout: START_TIMEOUT }).toMatch(listening);
    this.port = listening.exec(log)?.[1] ?? "";
    const prefix = flags.find((flag) => flag.startsWith("-server.http-path-prefix="))?.split("=")[1] ?? "";
    this.url = `http://localhost:${this.port}${prefix}`;
    await expect
      .poll(async () => (await fetch(`${this.url}/ready`)).status, { timeout: START_TIMEOUT })
      .toBe(200);
    return this;
  }

  async stop(signal: NodeJS.Signals = "SIGKILL") {
    if (this.process?.exitCode !== null || this.process.signalCode) return;
    this.process.kill(signal);
    await once(this.process, "exit");
  }

  async remove() {
    // The demo removes its own directory when it stops cleanly.
    await this.stop(this.flags.includes("-demo") ? "SIGTERM" : "SIGKILL");
    rmSync(this.directory, { recursive: true, force: true });
  }

  async push(labels: Record<string, string>, entries: Entry[], headers: Record<string, string> = {}) {
    const now = Date.now();
    const values = entries.map(({ line, age = 0, metadata = {} }) => [`${now - age}000000`, line, metadata]);
    const response = await fetch(`${this.url}/loki/api/v1/push`, {
      method: "POST",
      headers: { "Content-Type": "application/json", ...headers },
      body: JSON.stringify({ streams: [{ stream: labels, values }] }),
    });
    return { status: response.status, text: await response.text() };
  }
}
