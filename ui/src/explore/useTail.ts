// The rows of a live tail, newest first. While it is paused, new rows wait and the list does not change.

import { useEffect, useRef, useState } from "preact/hooks";
import type { Row } from "../api/logs";
import { followLogs } from "../api/tail";
import { tenant } from "../state/session";
import type { Search } from "./search";

/** Older rows leave the list. A query finds them again. */
const MAX_ROWS = 10_000;
const MAX_CHARACTERS = 50_000_000;
/** Faster changes cannot be read, and cost the CPU that scrolling needs. */
const REFRESH_INTERVAL = 250;

export interface Tail {
  rows: Row[];
  waiting: number;
  /** Why the tail is not connected. */
  problem: string;
  hasGap: boolean;
}

const EMPTY: Tail = { rows: [], waiting: 0, problem: "", hasGap: false };

/** Without `search`, nothing is followed. */
export function useTail(search: Search | undefined, isPaused: boolean): Tail {
  const [tail, setTail] = useState(EMPTY);
  const paused = useRef(isPaused);
  paused.current = isPaused;

  useEffect(() => {
    setTail(EMPTY);
    if (!search) return;
    let arrived: Row[] = [];
    let waiting = 0;
    const stop = followLogs(tenant.peek(), search.query, search.range.start, {
      onRows(rows) {
        arrived = bounded(rows.toReversed().concat(arrived));
        waiting += rows.length;
      },
      onState: (problem) => setTail((old) => ({ ...old, problem })),
      onGap: () => setTail((old) => ({ ...old, hasGap: true })),
    });
    const timer = setInterval(() => {
      if (waiting === 0) return;
      if (paused.current) return setTail((old) => (old.waiting === waiting ? old : { ...old, waiting }));
      const rows = arrived;
      arrived = [];
      waiting = 0;
      setTail((old) => ({ ...old, rows: bounded(rows.concat(old.rows)), waiting: 0 }));
    }, REFRESH_INTERVAL);
    return () => {
      stop();
      clearInterval(timer);
    };
  }, [search]);

  return tail;
}

function bounded(rows: Row[]): Row[] {
  let characters = 0;
  const count = rows.findIndex((row, index) => {
    characters += row.line.length;
    return index === MAX_ROWS || characters > MAX_CHARACTERS;
  });
  return count < 0 ? rows : rows.slice(0, count);
}
