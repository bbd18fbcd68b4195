// Connects the library that finds the rows on the screen to Preact.

import { elementScroll, observeElementOffset, observeElementRect, Virtualizer } from "@tanstack/virtual-core";
import type { RefObject } from "preact";
import { useCallback, useLayoutEffect, useState } from "preact/hooks";

export const ROW_HEIGHT = 24;
/** Rows above and below the screen. They hide the drawing during a fast scroll, and the browser's search finds them. */
const OVERSCAN = 10;

const keys = new WeakMap<object, number>();
let lastKey = 0;

/** A number for each row that stays the same when a tail puts others before it. */
export function keyOf(row: object | undefined): number {
  if (!row) return 0;
  if (!keys.has(row)) keys.set(row, ++lastKey);
  return keys.get(row) ?? 0;
}

export function useVirtualRows(list: RefObject<HTMLDivElement | null>, rows: object[], wraps: boolean) {
  const [, setChanges] = useState(0);
  const options = {
    count: rows.length,
    overscan: OVERSCAN,
    // With a guess at its size, the list has rows before it is measured.
    initialRect: { width: innerWidth, height: innerHeight / 2 },
    getScrollElement: () => list.current,
    getItemKey: useCallback((index: number) => keyOf(rows[index]), [rows]),
    estimateSize: () => (wraps ? 2 * ROW_HEIGHT : ROW_HEIGHT),
    onChange: () => setChanges((count) => count + 1),
    observeElementRect,
    observeElementOffset,
    scrollToFn: elementScroll,
  };
  const [virtualizer] = useState(() => new Virtualizer<HTMLDivElement, HTMLDivElement>(options));
  virtualizer.setOptions(options);
  useLayoutEffect(() => virtualizer._didMount(), []);
  useLayoutEffect(() => virtualizer._willUpdate());
  // The row at the top stays there when the heights change.
  useLayoutEffect(() => {
    const top = virtualizer.range?.startIndex ?? 0;
    virtualizer.measure();
    if (top > 0) virtualizer.scrollToIndex(top, { align: "start" });
  }, [wraps]);
  return virtualizer;
}

export function stepOfKey(key: string, page: number): number | undefined {
  return { ArrowDown: 1, ArrowUp: -1, PageDown: page, PageUp: -page, End: Infinity, Home: -Infinity }[key];
}
