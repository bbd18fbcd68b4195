// The results of a log query. Rows load first, then the histogram and the values of open fields together.

import { useEffect, useLayoutEffect, useState } from "preact/hooks";
import { ApiError } from "../api/http";
import type { Row } from "../api/logs";
import { loadTheRest, panels } from "../later";
import { Button } from "../parts/Button";
import { Problem, Warnings } from "../parts/Problem";
import { useShortcuts } from "../parts/shortcuts";
import { isNarrow } from "../state/preferences";
import { useResource } from "../state/resource";
import { adjust, run, view } from "../state/view";
import { formatCount, plural } from "../time/format";
import { SECOND } from "../time/range";
import styles from "./Explore.module.css";
import { useFailureReport } from "./failure";
import { Rows } from "./Rows";
import { StatusBar } from "./StatusBar";
import { isLive, presentRange, type Search, togglePanel } from "./search";
import { type RowList, useRows } from "./useRows";
import { type Tail, useTail } from "./useTail";

const LIVE_HISTOGRAM_INTERVAL = 5 * SECOND;

export function Logs({ search }: { search: Search }) {
  const later = panels.value;
  const live = isLive.value;
  const list = useRows(search, view.value.order === "oldest");
  const hasFailed = list.error !== undefined && !list.first;
  const waits = list.isLoading || hasFailed || !later;
  const counts = useResource(
    async (caller) => later?.countLevels(caller, search.query, presentRange(search)),
    [search, live],
    { waits, every: live ? LIVE_HISTOGRAM_INTERVAL : undefined },
  );
  const [showsFields, setShowsFields] = useState(false);

  useFailureReport(search.query, list.error);
  useShortcuts({ c: () => togglePanel("compare") });
  useEffect(() => setShowsFields(false), [search]);
  useLayoutEffect(() => {
    if (!list.isLoading) void loadTheRest();
  }, [list.isLoading]);

  const total = counts.isLoading ? undefined : counts.data?.total;
  return (
    <>
      {later ? (
        <later.Histogram
          counts={hasFailed ? undefined : counts}
          onFields={() => setShowsFields(!showsFields)}
        />
      ) : (
        <div class={styles.histogram} />
      )}
      <div class={styles.body}>
        {!later && !isNarrow.value && <div class={styles.fieldsPlace} />}
        {later && (showsFields || !isNarrow.value) && (
          <later.Fields
            key={hasFailed}
            search={search}
            sample={list.first?.rows}
            waits={waits}
            onClose={() => setShowsFields(false)}
          />
        )}
        <Results search={search} list={list} isLive={live && !isRefused(list)} />
      </div>
      <Warnings texts={[...(list.cost?.warnings ?? []), ...(counts.data?.warnings ?? [])]} />
      <StatusBar cost={list.isLoading ? undefined : list.cost}>
        {list.isLoading ? "Searching…" : !hasFailed && describeCount(list, total, live)}
      </StatusBar>
    </>
  );
}

/** A websocket does not tell why it was refused, but the request for the first rows does. */
function isRefused({ error }: RowList): boolean {
  return error instanceof ApiError && (error.status === 400 || error.status === 403);
}

function describeCount(list: RowList, total: number | undefined, live: boolean): string {
  const loaded = list.rows.length;
  if (live) return total === undefined ? "Live" : `Live, ${plural(total, "line")} in the range`;
  if (!list.hasMore && !list.first?.skipsRows) return plural(loaded, "line");
  const count = `${formatCount(loaded)} of ${total === undefined ? "more" : formatCount(Math.max(total, loaded))} lines`;
  return list.isFull ? `${count}. To see others, zoom in or add a filter` : count;
}

function Results({ search, list, isLive }: { search: Search; list: RowList; isLive: boolean }) {
  const later = panels.value;
  const [isScrolled, setScrolled] = useState(false);
  const [isHeld, setHeld] = useState(false);
  // A row of a tail has no cursor that the view could hold.
  const [liveRow, setLiveRow] = useState<Row>();
  const { row: cursor, panel } = view.value;
  const isPaused = isScrolled || isHeld || liveRow !== undefined || cursor !== "";
  const tail = useTail(isLive ? search : undefined, isPaused);
  const rows = isLive ? tail.rows : list.rows;
  const openRow = cursor ? rows.find((row) => row.cursor === cursor) : liveRow;

  function open(row?: Row) {
    setLiveRow(row?.cursor ? undefined : row);
    adjust({ row: row?.cursor ?? "" });
  }
  function close() {
    if (cursor || liveRow) open(undefined);
    else adjust({ panel: "" });
    document.getElementById("rows")?.focus();
  }
  function togglePause() {
    setHeld(!isPaused);
    if (!isPaused) return;
    open(undefined);
    document.getElementById("rows")?.scrollTo(0, 0);
  }
  useEffect(() => {
    setLiveRow(undefined);
    setHeld(false);
  }, [search]);
  useShortcuts({ Escape: close, p: isLive ? togglePause : undefined });

  const isEmpty = !isLive && list.first && rows.length === 0 && !list.hasMore;
  return (
    <>
      <section class={styles.results} aria-label="Lines" aria-busy={list.isLoading}>
        {isLive && <LiveBar tail={tail} isPaused={isPaused} onToggle={togglePause} />}
        {list.first?.skipsRows && (
          <div class={styles.bar}>
            <span class="grow">The list starts at the linked line.</span>
            <Button isSmall onClick={() => run({ row: "" })}>
              Start at the top
            </Button>
          </div>
        )}
        {isEmpty && !list.isLoading && later && <later.Empty search={search} />}
        {(isLive || (list.first && !isEmpty)) && (
          <Rows
            rows={rows}
            version={isLive ? search : list.first}
            range={search.range}
            openRow={openRow}
            onOpen={open}
            onNearEnd={isLive || list.error ? undefined : list.loadMore}
            onScroll={setScrolled}
          />
        )}
        {!isLive && <Problem error={list.error} retry={list.first ? list.loadMore : list.reload} />}
      </section>
      {later && (cursor || liveRow) && <later.Details search={search} row={openRow} onClose={close} />}
      {later && !cursor && !liveRow && panel === "compare" && (
        <later.Compare search={search} onClose={close} />
      )}
    </>
  );
}

function LiveBar({ tail, isPaused, onToggle }: { tail: Tail; isPaused: boolean; onToggle(): void }) {
  const following = tail.rows.length > 0 ? "Following new lines." : "Waiting for new lines.";
  const state = isPaused ? `Paused. ${plural(tail.waiting, "line is", "lines are")} waiting.` : following;
  return (
    <div class={styles.bar} data-tone={tail.problem || tail.hasGap ? "warning" : "good"}>
      <Button isSmall icon={isPaused ? "play" : "pause"} title="Pause or resume (p)" onClick={onToggle}>
        {isPaused ? "Resume" : "Pause"}
      </Button>
      <span class="grow toned">
        {tail.problem ? `Connecting again, because ${tail.problem}.` : state}
        {tail.hasGap && " Some lines were skipped: turn Live off to read them all."}
      </span>
    </div>
  );
}
