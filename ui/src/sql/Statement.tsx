// Runs a statement, and shows its result or why it has none.

import { useLayoutEffect, useState } from "preact/hooks";
import { ApiError } from "../api/http";
import { readTable } from "../api/sql";
import type { Table } from "../api/types";
import explore from "../explore/Explore.module.css";
import { useFailureReport } from "../explore/failure";
import { StatusBar } from "../explore/StatusBar";
import { cancelStatement, type Search } from "../explore/search";
import { visible } from "../lines/summary";
import { NoResult } from "../panels/Empty";
import { Button } from "../parts/Button";
import { Dialog } from "../parts/Dialog";
import { CodeBlock, Link, Notice } from "../parts/Parts";
import { Problem, Warnings } from "../parts/Problem";
import { useResource } from "../state/resource";
import { adjust, run, view } from "../state/view";
import { plural } from "../time/format";
import { parseTime } from "../time/range";
import { Welcome } from "./Examples";
import { Figure } from "./Figure";
import { Grid } from "./Grid";
import { RowDetails } from "./RowDetails";
import styles from "./Sql.module.css";
import { firstWord, startOf } from "./text";

export function Statement({ search }: { search: Search }) {
  if (search.query.trim()) return <Result search={search} />;
  return (
    <div class={explore.results}>
      <Welcome />
    </div>
  );
}

function Result({ search }: { search: Search }) {
  const { data, error, isRunning, isCancelled, reload } = useStatement(search);
  const [opened, setOpened] = useState<{ table: Table; index: number }>();
  const table = isCancelled || error ? undefined : data;
  const open = opened?.table === table ? opened : undefined;
  const lacksEngine = error instanceof ApiError && error.status === 501;
  useFailureReport(search.query, error);

  return (
    <>
      <div class={explore.body}>
        <section class={explore.results} aria-label="Result" aria-busy={isRunning}>
          <RangeHint search={search} />
          <Warnings texts={table?.warnings} />
          {lacksEngine ? <NoEngine retry={reload} /> : <Problem error={error} retry={reload} />}
          {isCancelled && (
            <Notice title="The statement is cancelled">
              <p>A shorter time range, or a condition on a label, makes it faster.</p>
            </Notice>
          )}
          {table?.rows.length === 0 && !isRunning && <NoResult search={search} title="No rows" />}
          {table?.isPlan && <Plan table={table} />}
          {table && !table.isPlan && table.rows.length > 0 && (
            <>
              <Figure table={table} range={search.range} />
              <Grid table={table} openIndex={open?.index} onOpen={(index) => setOpened({ table, index })} />
            </>
          )}
        </section>
        {open && <RowDetails {...open} onClose={() => setOpened(undefined)} />}
      </div>
      <StatusBar cost={isRunning ? undefined : table}>
        {isRunning ? "Running…" : isCancelled ? "Cancelled" : table && plural(table.rows.length, "row")}
      </StatusBar>
      {view.value.panel === "explain" && <Explain search={search} />}
    </>
  );
}

function useStatement(search: Search) {
  const { query, range } = search;
  const [cancelled, setCancelled] = useState<Search>();
  const isCancelled = cancelled === search;
  const resource = useResource(
    async (caller) => ({
      ...(await readTable(caller, query, range)),
      isPlan: firstWord(query) === "EXPLAIN",
    }),
    [search],
    { waits: isCancelled },
  );
  const isRunning = resource.isLoading && !isCancelled;
  useLayoutEffect(() => {
    cancelStatement.value = isRunning ? () => setCancelled(search) : undefined;
    return () => {
      cancelStatement.value = undefined;
    };
  }, [isRunning, search]);
  return { ...resource, isRunning, isCancelled };
}

/** Otherwise `timestamp > now() - 1d` would count 15 minutes, and nothing would say so. */
function RangeHint({ search: { query, range, runTime } }: { search: Search }) {
  const from = startOf(query, runTime);
  if (!from || (parseTime(from, runTime) ?? 0) >= range.start) return null;
  return (
    <div class={explore.bar} data-tone="warning">
      <span class="toned" role="status">
        The statement asks for older lines, but reads only the chosen time range.
      </span>
      <Button isSmall onClick={() => run({ from })}>
        Widen the range
      </Button>
    </div>
  );
}

function NoEngine({ retry }: { retry(): void }) {
  return (
    <Notice title="This server has no SQL engine yet">
      <p role="status">
        SQL runs in the program <code>larch-sql</code>. The image and the release archives have it. From
        source, build it once; Larch finds it without a restart:
      </p>
      <CodeBlock name="the command" text="cargo build --release -p larch-sql --features engine" />
      <div class="across">
        <Button kind="primary" onClick={retry}>
          Try again
        </Button>
        <Link to={{ lang: "" }}>Go on with LogQL</Link>
      </div>
    </Notice>
  );
}

function Explain({ search }: { search: Search }) {
  const statement = firstWord(search.query) === "EXPLAIN" ? search.query : `EXPLAIN ${search.query}`;
  const { data, error, reload } = useResource(
    (caller) => readTable(caller, statement, search.range),
    [search],
  );
  return (
    <Dialog title="Explain" width={960} onClose={() => adjust({ panel: "" })}>
      <Problem error={error} retry={reload} />
      {data && <Plan table={data} />}
    </Dialog>
  );
}

/** A plan has long, indented lines, which the cells of a table would cut. */
function Plan({ table }: { table: Table }) {
  return (
    <div class={styles.plan}>
      <CodeBlock name="the plan" text={visible(table.rows.flat().join("\n"))} />
    </div>
  );
}
