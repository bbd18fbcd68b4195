// Live tail: a websocket that reconnects, and resumes after the last line.

import { isoTime, millisOf, SECOND } from "../time/range";
import { address, now, waitForServer } from "./http";
import type { Row } from "./logs";
import type { TailFrame } from "./types";

/** Lines from the past that a connection starts with. After a longer interruption, the older ones are missing. */
const BACKLOG = 500;
const RECONNECT_DELAY = 2 * SECOND;

export interface TailListener {
  /** Oldest first. */
  onRows(rows: Row[]): void;
  /** `problem` is empty while the tail is connected. */
  onState(problem: string): void;
  onGap(): void;
}

/** Returns a function that ends the tail. */
export function followLogs(tenant: string, query: string, start: number, listener: TailListener): () => void {
  // The newest time so far, and the rows from then on: a new connection sends them again.
  let newest = 0n;
  const seen = new Map<string, bigint>();
  let socket: WebSocket;
  let timer: ReturnType<typeof setTimeout>;

  function connect() {
    const parameters = { query, tenant: tenant || undefined, limit: BACKLOG };
    const url = address("GET /loki/api/v1/tail", {
      ...parameters,
      start: newest ? String(newest) : isoTime(start),
    });
    url.protocol = url.protocol.replace("http", "ws");
    // The backlog is complete if it begins with a row that is known.
    let expectsKnownRow = newest > 0n;
    socket = new WebSocket(url);
    socket.onopen = () => listener.onState("");
    socket.onmessage = ({ data }) => {
      const frame: TailFrame = JSON.parse(data);
      const rows = rowsOf(frame);
      if (frame.dropped_entries?.length || (expectsKnownRow && rows[0] && BigInt(rows[0].time) > newest)) {
        listener.onGap();
      }
      expectsKnownRow &&= rows.length === 0;
      listener.onRows(rows.filter(isNew));
    };
    socket.onclose = ({ reason }) => {
      listener.onState(reason || "the connection was lost");
      void waitForServer();
      timer = setTimeout(connect, RECONNECT_DELAY);
    };
  }

  function isNew(row: Row): boolean {
    const time = BigInt(row.time);
    if (time < newest) return true;
    const identity = JSON.stringify([row.time, row.labels, row.line]);
    if (seen.has(identity)) return false;
    // A host whose clock is ahead must not move the start of the next connection into the future.
    if (time > newest && millisOf(row.time) <= now()) {
      newest = time;
      for (const [other, otherTime] of seen) if (otherTime < newest) seen.delete(other);
    }
    if (seen.size < BACKLOG) seen.set(identity, time);
    return true;
  }

  connect();
  return () => {
    clearTimeout(timer);
    socket.onclose = null;
    socket.close();
  };
}

/** A tail does not tell the labels of the stream from metadata and parsed fields. */
function rowsOf(frame: TailFrame): Row[] {
  return frame.streams.flatMap(({ stream, values }) =>
    values.map(([time, line]) => ({ time, line, labels: stream })),
  );
}
