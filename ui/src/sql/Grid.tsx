// The rows of a result. Only those near the screen are in the document.

// biome-ignore-all lint/a11y/useSemanticElements: a table cannot scroll below its headings with most rows missing
// biome-ignore-all lint/a11y/useFocusableInteractive: the grid has the focus
// biome-ignore-all lint/a11y/useKeyWithClickEvents: the grid has the focus

import { useLayoutEffect, useMemo, useRef, useState } from "preact/hooks";
import type { Table } from "../api/types";
import { ROW_HEIGHT, stepOfKey, useVirtualRows } from "../explore/useVirtualRows";
import { shorten } from "../lines/summary";
import { useShortcuts } from "../parts/shortcuts";
import { isUtc } from "../state/preferences";
import { sum } from "../sum";
import { isNumeric, layOut } from "./cells";
import styles from "./Sql.module.css";

/** The padding of a cell, in characters. */
const PADDING = 4;

interface GridProps {
  table: Table;
  openIndex?: number;
  onOpen(index: number): void;
}

export function Grid({ table, openIndex, onOpen }: GridProps) {
  const { rows } = table;
  const scroller = useRef<HTMLDivElement>(null);
  const virtual = useVirtualRows(scroller, rows, false);
  const items = virtual.getVirtualItems();
  const columns = useMemo(() => layOut(table, isUtc.value), [table, isUtc.value]);
  const [active, setActive] = useState<number>();
  useLayoutEffect(() => {
    setActive(undefined);
    scroller.current?.scrollTo(0, 0);
  }, [table]);

  function move(step: number) {
    const element = scroller.current;
    if (!element) return;
    const next =
      active === undefined && Number.isFinite(step) ? (virtual.range?.startIndex ?? 0) : (active ?? 0) + step;
    const index = Math.max(0, Math.min(next, rows.length - 1));
    setActive(index);
    if (openIndex !== undefined) onOpen(index);
    element.focus();
    // The headings cover one row.
    const least = (index + 2) * ROW_HEIGHT - element.clientHeight;
    element.scrollTop = Math.min(Math.max(element.scrollTop, least), index * ROW_HEIGHT);
  }
  function open(index: number) {
    setActive(index);
    onOpen(index);
  }
  function onKeyDown(event: KeyboardEvent) {
    const step = stepOfKey(event.key, Math.floor((scroller.current?.clientHeight ?? 0) / ROW_HEIGHT) - 1);
    if (event.ctrlKey || event.metaKey || event.altKey || (!step && event.key !== "Enter")) return;
    event.preventDefault();
    if (step) move(step);
    else open(active ?? 0);
  }
  useShortcuts({ j: () => move(1), k: () => move(-1) });

  // A text in the last column gets the rest of the width.
  const tracks = columns.map(({ width, type }, index) =>
    type === "text" && index === columns.length - 1
      ? `minmax(${width + PADDING}ch, 1fr)`
      : `${width + PADDING}ch`,
  );
  const width = `${sum(columns, (column) => column.width + PADDING)}ch`;
  return (
    <div
      id="rows"
      ref={scroller}
      class={styles.grid}
      style={{ "--grid": tracks.join(" "), "--width": width }}
      role="grid"
      aria-label="Rows"
      aria-rowcount={rows.length + 1}
      aria-activedescendant={items.some(({ index }) => index === active) ? `row-${active}` : undefined}
      tabIndex={0}
      onKeyDown={onKeyDown}
    >
      <div class={styles.headings} role="row" aria-rowindex={1}>
        {columns.map((column, place) => (
          <span
            key={place}
            role="columnheader"
            class={isNumeric(column) ? "number" : undefined}
            title={column.type}
          >
            {shorten(column.name) || "''"}
          </span>
        ))}
      </div>
      <div
        role="rowgroup"
        style={{ height: `${virtual.getTotalSize()}px`, paddingTop: `${items[0]?.start ?? 0}px` }}
      >
        {items.map(({ index, key }) => (
          <div
            key={key}
            id={`row-${index}`}
            class={styles.row}
            role="row"
            aria-rowindex={index + 2}
            aria-selected={index === openIndex}
            data-active={index === active}
            onClick={() => getSelection()?.isCollapsed !== false && open(index)}
          >
            {columns.map((column, place) => {
              const cell = rows[index]?.[place] ?? null;
              return (
                <span
                  key={place}
                  role="gridcell"
                  class={isNumeric(column) ? "number" : undefined}
                  data-null={cell === null}
                >
                  {column.format(cell)}
                </span>
              );
            })}
          </div>
        ))}
      </div>
    </div>
  );
}
