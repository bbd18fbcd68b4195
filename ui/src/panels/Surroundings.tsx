// The lines before and after a row, whatever the query filters.

import { signal } from "@preact/signals";
import { useLayoutEffect, useRef, useState } from "preact/hooks";
import { type Row, readContext } from "../api/logs";
import type { Search } from "../explore/search";
import { ROW_HEIGHT } from "../explore/useVirtualRows";
import { levelOf, shorten, summarize, toneOf } from "../lines/summary";
import { selectorText } from "../logql/edit";
import { ALL_SERVICES, selectorOf } from "../logql/text";
import { Button } from "../parts/Button";
import { Problem, Warnings } from "../parts/Problem";
import { isUtc } from "../state/preferences";
import { useResource } from "../state/resource";
import { adjust } from "../state/view";
import { formatTime } from "../time/format";
import { millisOf } from "../time/range";
import styles from "./Panels.module.css";

/** Lines on each side. All of them are in the document, so their number is bounded. */
const COUNTS = [20, 100, 500];
const SCOPES = { stream: "of this stream", service: "of this service", all: "of all services" };

const scope = signal<keyof typeof SCOPES>("stream");
const isTall = signal(false);

/** Without `row`, it looks for the row in the streams of the search, and then in all services. */
export function useSurroundings(search: Search, cursor: string, row?: Row) {
  const [size, setSize] = useState({ cursor, step: 0 });
  const step = size.cursor === cursor ? size.step : 0;
  const count = COUNTS[step] ?? 0;
  const context = useResource(
    async (caller) => {
      const read = async (query: string, streams: "all" | "own", count: number) => ({
        cursor,
        query,
        ...(await readContext(caller, { query, cursor, streams, before: count, after: count })),
      });
      const own =
        row ??
        (await read(selectorText(search.query), "own", 0)).row ??
        (await read(ALL_SERVICES, "own", 0)).row;
      const service = own?.labels.service_name;
      if (scope.value === "all" && service) return read(ALL_SERVICES, "all", count);
      if (scope.value === "service" && service)
        return read(selectorOf({ service_name: service }), "all", count);
      return read(own ? selectorOf(own.labels) : selectorText(search.query), "own", count);
    },
    [cursor, count, scope.value],
    { waits: !cursor },
  );
  const more = step + 1 < COUNTS.length ? () => setSize({ cursor, step: step + 1 }) : undefined;
  return { ...context, count, more };
}

export function Surroundings({
  data,
  error,
  isLoading,
  reload,
  count,
  more,
}: ReturnType<typeof useSurroundings>) {
  const list = useRef<HTMLUListElement>(null);
  const middleTop = useRef(0);
  const top = () => list.current?.querySelector<HTMLElement>("[aria-current]")?.offsetTop ?? 0;
  // More lines leave those on the screen where they are.
  useLayoutEffect(() => {
    list.current?.scrollBy(0, top() - middleTop.current);
    middleTop.current = top();
  }, [data]);
  useLayoutEffect(() => {
    if (list.current) list.current.scrollTop = top() - (list.current.clientHeight - ROW_HEIGHT) / 2;
  }, [data?.cursor, data?.query, isTall.value]);

  const moreButton = (rows: Row[]) =>
    more &&
    rows.length >= count && (
      <li>
        <Button isSmall kind="quiet" onClick={more}>
          More lines
        </Button>
      </li>
    );
  return (
    <section
      class={styles.surroundings}
      data-tall={isTall.value}
      aria-label="Surrounding lines"
      aria-busy={isLoading}
    >
      <div class={styles.heading}>
        <h3>Surrounding lines</h3>
        <select
          aria-label="Streams of the surrounding lines"
          value={scope.value}
          onChange={(event) => {
            scope.value = event.currentTarget.value as keyof typeof SCOPES;
          }}
        >
          {Object.entries(SCOPES).map(([value, text]) => (
            <option key={value} value={value}>
              {text}
            </option>
          ))}
        </select>
        <span class="grow" />
        <Button
          isSmall
          kind="quiet"
          icon={isTall.value ? "down" : "up"}
          label={isTall.value ? "Show fewer surrounding lines" : "Show more surrounding lines"}
          onClick={() => {
            isTall.value = !isTall.value;
          }}
        />
      </div>
      <Problem error={error} retry={reload} />
      <Warnings texts={data?.warnings} />
      {data && (
        <ul ref={list}>
          {moreButton(data.before)}
          {[...data.before, ...(data.row ? [data.row] : []), ...data.after].map((row) => (
            <Neighbour key={row.cursor} row={row} isMiddle={row === data.row} />
          ))}
          {moreButton(data.after)}
        </ul>
      )}
    </section>
  );
}

function Neighbour({ row, isMiddle }: { row: Row; isMiddle: boolean }) {
  const { message, rest } = summarize(row, []);
  const tone = toneOf(levelOf(row));
  return (
    <li aria-current={isMiddle || undefined}>
      <button
        type="button"
        class={styles.neighbour}
        data-tone={tone}
        onClick={() => adjust({ row: row.cursor })}
      >
        <span class="muted">{formatTime(millisOf(row.time), isUtc.value).slice(11)} </span>
        {(tone === "error" || tone === "warning") && <span class="toned">{shorten(levelOf(row), 20)} </span>}
        {scope.value === "all" && <span class="muted">{shorten(row.labels.service_name ?? "", 40)} </span>}
        {message} <span class="muted">{rest}</span>
      </button>
    </li>
  );
}
