// The list of rows. Only those near the screen are in the document.

import { useEffect, useLayoutEffect, useMemo, useRef, useState } from "preact/hooks";
import type { Row } from "../api/logs";
import { panels } from "../later";
import { fieldValue } from "../lines/fields";
import { levelOf, shorten, summarize, toneOf } from "../lines/summary";
import { Button } from "../parts/Button";
import { Marked, markPattern } from "../parts/Marked";
import { useShortcuts } from "../parts/shortcuts";
import { isNarrow, isUtc, wrapsLines } from "../state/preferences";
import { go, runTime, view } from "../state/view";
import { formatTime } from "../time/format";
import { millisOf, type Range } from "../time/range";
import styles from "./Rows.module.css";
import { columns, isLive, moveColumnLeft, query, toggleColumn } from "./search";
import { keyOf, ROW_HEIGHT, stepOfKey, useVirtualRows } from "./useVirtualRows";

/** The next page loads when the screen is so many rows from the end. */
const NEAR_END = 100;
/** The widths of columns come from so many rows, and do not change when more are loaded. */
const MEASURED_ROWS = 200;
/** In characters. The least leaves room for the buttons of a heading. */
const COLUMN_WIDTH = { least: 8, most: 36 };

interface RowsProps {
  rows: Row[];
  /** Changes when the rows answer another question. */
  version: unknown;
  range: Range;
  openRow?: Row;
  onOpen(row: Row): void;
  onNearEnd?(): void;
  onScroll(isScrolled: boolean): void;
}

export function Rows({ rows, version, range, openRow, onOpen, onNearEnd, onScroll }: RowsProps) {
  const list = useRef<HTMLDivElement>(null);
  const wraps = wrapsLines.value || isNarrow.value;
  const virtual = useVirtualRows(list, rows, wraps);
  const items = virtual.getVirtualItems();
  const [focused, setFocused] = useState<Row>();
  const active = openRow ?? focused;
  const marks = useMemo(
    () => markPattern(panels.value?.searchedTexts(query.value) ?? []),
    [query.value, panels.value],
  );
  const showsDate =
    formatTime(range.start, isUtc.value).slice(0, 10) !== formatTime(runTime.value, isUtc.value).slice(0, 10);
  const grid = useMemo(() => gridFor(rows, showsDate), [version, rows.length > 0, columns.value, showsDate]);

  useLayoutEffect(() => {
    setFocused(undefined);
    if (openRow) virtual.scrollToIndex(rows.indexOf(openRow), { align: "center" });
    else list.current?.scrollTo(0, 0);
    onScroll(false);
  }, [version]);
  useEffect(() => {
    if ((items.at(-1)?.index ?? 0) >= rows.length - NEAR_END) onNearEnd?.();
  });

  function move(step: number) {
    const from = active ? rows.indexOf(active) : -1;
    const index = from < 0 && Number.isFinite(step) ? (virtual.range?.startIndex ?? 0) : from + step;
    const row = rows[Math.max(0, Math.min(index, rows.length - 1))];
    if (!row) return;
    setFocused(row);
    if (openRow) onOpen(row);
    list.current?.focus();
    virtual.scrollToIndex(rows.indexOf(row));
  }
  function open(row = active ?? rows[0]) {
    setFocused(row);
    if (row) onOpen(row);
  }
  function onKeyDown(event: KeyboardEvent) {
    const step = stepOfKey(event.key, Math.floor((list.current?.clientHeight ?? 0) / ROW_HEIGHT));
    if (event.ctrlKey || event.metaKey || event.altKey || (!step && event.key !== "Enter")) return;
    event.preventDefault();
    if (step) move(step);
    else open();
  }
  useShortcuts({ j: () => move(1), k: () => move(-1), w: toggleWrap });

  return (
    <div class={styles.table} style={{ "--grid": grid }} data-wraps={wraps}>
      {!isNarrow.value && <Headings />}
      <div
        id="rows"
        ref={list}
        class={styles.list}
        role="listbox"
        aria-label="Lines"
        aria-activedescendant={
          items.some(({ index }) => rows[index] === active) ? `row-${keyOf(active)}` : undefined
        }
        tabIndex={0}
        onKeyDown={onKeyDown}
        onScroll={(event) => onScroll(event.currentTarget.scrollTop > 0)}
      >
        <div style={{ height: `${virtual.getTotalSize()}px`, paddingTop: `${items[0]?.start ?? 0}px` }}>
          {items.map(({ index, key }) => {
            const row = rows[index] as Row;
            return (
              // biome-ignore lint/a11y/useFocusableInteractive lint/a11y/useKeyWithClickEvents: the list has the focus
              <div
                key={key}
                id={`row-${key}`}
                ref={wraps ? virtual.measureElement : undefined}
                class={styles.row}
                role="option"
                aria-selected={row === openRow}
                aria-posinset={index + 1}
                aria-setsize={rows.length}
                data-index={index}
                data-active={row === active}
                data-tone={toneOf(levelOf(row))}
                onClick={() => getSelection()?.isCollapsed !== false && open(row)}
              >
                <Cells row={row} marks={marks} showsDate={showsDate} />
              </div>
            );
          })}
        </div>
      </div>
    </div>
  );
}

function toggleWrap() {
  wrapsLines.value = !wrapsLines.value;
}

function gridFor(rows: Row[], showsDate: boolean): string {
  const widths = columns.value.map((name) => {
    const lengths = rows.slice(0, MEASURED_ROWS).map((row) => fieldValue(row, name).length);
    return Math.min(Math.max(COLUMN_WIDTH.least, name.length, ...lengths), COLUMN_WIDTH.most);
  });
  return `${showsDate ? 18 : 12}ch 7ch ${widths.map((width) => `minmax(6ch, ${width}ch)`).join(" ")} minmax(24ch, 1fr)`;
}

/** It reads signals, so it is drawn again only if they or its properties change. */
function Cells({ row, marks, showsDate }: { row: Row; marks?: RegExp; showsDate: boolean }) {
  const { message, rest } = summarize(row, columns.value);
  const level = levelOf(row);
  return (
    <>
      <span class="muted">{formatTime(millisOf(row.time), isUtc.value).slice(showsDate ? 5 : 11)} </span>
      <span class="toned">{level === "unknown" ? "" : shorten(level, 20)} </span>
      {columns.value.map((name) => (
        <span key={name}>{shorten(fieldValue(row, name), 200)} </span>
      ))}
      <span class={styles.message}>
        <Marked text={message} pattern={marks} />{" "}
        <span class="muted">
          <Marked text={rest} pattern={marks} />
        </span>
      </span>
    </>
  );
}

function Headings() {
  const isOldestFirst = view.value.order === "oldest";
  return (
    <div class={styles.headings}>
      <div>
        <Button
          isSmall
          kind="quiet"
          class={styles.order}
          icon={isOldestFirst ? "up" : "down"}
          disabled={isLive.value}
          label={`Time: ${isOldestFirst ? "oldest" : "newest"} first`}
          onClick={() => go({ order: isOldestFirst ? "" : "oldest" })}
        >
          Time
        </Button>
      </div>
      <div>Level</div>
      {columns.value.map((name, index) => (
        <div key={name}>
          <span class="cut">{name}</span>
          <span class={styles.columnButtons}>
            {index > 0 && (
              <Button
                isSmall
                kind="quiet"
                icon="left"
                label={`Move ${name} left`}
                onClick={() => moveColumnLeft(name)}
              />
            )}
            <Button
              isSmall
              kind="quiet"
              icon="close"
              label={`Remove the column ${name}`}
              onClick={() => toggleColumn(name)}
            />
          </span>
        </div>
      ))}
      <div>
        <span class="grow">Line</span>
        <Button
          isSmall
          kind="quiet"
          icon="wrap"
          label="Wrap lines (w)"
          aria-pressed={wrapsLines.value}
          onClick={toggleWrap}
        />
      </div>
    </div>
  );
}
