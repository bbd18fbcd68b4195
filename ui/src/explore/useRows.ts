// The rows of a log query, page by page.

import { useEffect, useRef, useState } from "preact/hooks";
import type { Caller } from "../api/http";
import { type Cost, type Row, type RowPage, rangeParameters, readRows } from "../api/logs";
import { useReconnect, useResource } from "../state/resource";
import { tenant } from "../state/session";
import { view } from "../state/view";
import type { Search } from "./search";

export const MAX_ROWS = 100_000;
/** The lines and their fields must fit in the memory of a browser tab. */
const MAX_CHARACTERS = 200_000_000;
/** Several screens, and still quick. Later pages grow with the list. */
export const FIRST_PAGE = 200;
/** The server's default `max_entries_limit_per_query`. */
export const LARGEST_PAGE = 5000;
/** A link to a row opens the list so many rows before it. */
const ROWS_BEFORE_LINKED = 10;

export interface RowList {
  rows: Row[];
  /** The first page. It changes when the list is a new one. */
  first?: FirstPage;
  cost?: Cost;
  error?: unknown;
  /** Whether `rows` is still the answer to an earlier question. */
  isLoading: boolean;
  hasMore: boolean;
  isFull: boolean;
  loadMore(): void;
  reload(): void;
}

interface FirstPage extends RowPage {
  /** Whether the list starts near a linked row instead of at the edge of the range. */
  skipsRows?: boolean;
}

interface Continued {
  first: FirstPage;
  page: RowPage;
  error?: unknown;
}

export function useRows(search: Search, isOldestFirst: boolean): RowList {
  const first = useResource(
    (caller) => readFirstPage(caller, search, isOldestFirst),
    [search, isOldestFirst],
  );
  const [continued, setContinued] = useState<Continued>();
  const running = useRef<AbortController>(undefined);
  const current = continued?.first === first.data ? continued : undefined;
  const page = current?.page ?? first.data;
  const rows = page?.rows ?? [];
  const isFull = page !== undefined && (rows.length >= MAX_ROWS || characters(page) >= MAX_CHARACTERS);

  async function loadMore() {
    const start = first.data;
    if (!start || !page?.next || first.isLoading || isFull || running.current) return;
    const controller = new AbortController();
    running.current = controller;
    // Long lines make short pages.
    const fitting = Math.ceil((MAX_CHARACTERS / 8 / (characters(page) + 1)) * rows.length);
    const limit = Math.min(
      Math.max(rows.length, FIRST_PAGE),
      LARGEST_PAGE,
      MAX_ROWS - rows.length,
      fitting || 1,
    );
    const caller = { tenant: tenant.peek(), signal: controller.signal };
    const outcome = await readPage(caller, search, isOldestFirst, limit, page.next).then(
      (next) => ({ page: joined(page, next) }),
      (error) => ({ page, error }),
    );
    if (controller.signal.aborted) return;
    running.current = undefined;
    setContinued({ first: start, ...outcome });
  }

  useEffect(
    () => () => {
      running.current?.abort();
      running.current = undefined;
    },
    [first.data, first.isLoading],
  );
  useReconnect(current?.error !== undefined, loadMore);

  return {
    rows,
    first: first.data,
    cost: page,
    error: first.error ?? current?.error,
    isLoading: first.isLoading,
    hasMore: page?.next !== undefined,
    isFull,
    loadMore,
    reload: first.reload,
  };
}

export function readPage(caller: Caller, search: Search, isForward: boolean, limit: number, cursor?: string) {
  const direction = isForward ? "forward" : "backward";
  return readRows(caller, {
    query: search.query,
    ...rangeParameters(search.range),
    direction,
    limit,
    cursor,
  });
}

async function readFirstPage(caller: Caller, search: Search, isForward: boolean): Promise<FirstPage> {
  const linked = view.peek().row;
  const page = await readPage(caller, search, isForward, FIRST_PAGE);
  if (!linked || !page.next || page.rows.some(({ cursor }) => cursor === linked)) return page;
  // Details reports a damaged cursor.
  const before = await readPage(caller, search, !isForward, ROWS_BEFORE_LINKED + 1, linked).catch(
    () => undefined,
  );
  const start = before?.rows[ROWS_BEFORE_LINKED]?.cursor;
  return start
    ? { ...(await readPage(caller, search, isForward, FIRST_PAGE, start)), skipsRows: true }
    : page;
}

function joined(page: RowPage, next: RowPage): RowPage {
  return {
    rows: page.rows.concat(next.rows),
    next: next.next,
    milliseconds: page.milliseconds + next.milliseconds,
    bytes: page.bytes + next.bytes,
    warnings: [...new Set([...page.warnings, ...next.warnings])],
  };
}

const sizes = new WeakMap<RowPage, number>();

function characters(page: RowPage): number {
  const size = sizes.get(page) ?? page.rows.reduce((sum, row) => sum + row.line.length, 0);
  sizes.set(page, size);
  return size;
}
