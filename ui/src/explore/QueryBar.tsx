// The language, the text and the time range of the query, and the tools that work on it.

import { useState } from "preact/hooks";
import { loadTheRest, panels, sql } from "../later";
import { toQuery } from "../logql/text";
import { Button } from "../parts/Button";
import { Menu } from "../parts/Menu";
import { RangePicker } from "../parts/RangePicker";
import { useShortcuts } from "../parts/shortcuts";
import { isNarrow, rememberQuery } from "../state/preferences";
import { tenant } from "../state/session";
import { go, run, type View, view } from "../state/view";
import { durationText, SECOND } from "../time/range";
import styles from "./Explore.module.css";
import { QueryInput } from "./QueryInput";
import { cancelStatement, draft, isLive, isMetric, isSql, presentRange, type Search, search } from "./search";

/** Nobody searches lines for these words. Statements about other tables stay a search. */
const STATEMENT = /^\s*select\b.*\bfrom\s+(logs|stream)\b/is;

export function QueryBar() {
  const language = isSql.value ? "sql" : "logql";
  useShortcuts({ r: () => submit(draft.value), s: () => void switchLanguage() });
  return (
    <search class={styles.queryBar} data-language={language} aria-label="Query">
      <Languages />
      <QueryInput key={language} language={language} text={draft.value} onChange={setDraft} onRun={submit} />
      <RangePicker onChoose={(change) => submit(draft.value, change)} />
      <Button
        id="run"
        kind="primary"
        title={isSql.value ? "Run (Ctrl+Enter)" : undefined}
        onClick={() => submit(draft.value)}
      >
        Run
      </Button>
      {isSql.value ? <Cancel /> : <Live />}
      <Tools />
    </search>
  );
}

function submit(text: string, change: Partial<View> = {}) {
  const isStatement = isSql.value || STATEMENT.test(text);
  const next = text.trim() && (isStatement ? text : toQuery(text));
  setDraft(next);
  if (next) rememberQuery(tenant.value, next);
  run({ ...(isStatement ? { lang: "sql", sql: next } : { q: next }), ...change });
}

function setDraft(text: string) {
  draft.value = text;
}

/** The view keeps the text of the other language. A new statement starts from the lines that the query selects. */
async function switchLanguage() {
  const reset = { live: "", panel: "", series: "" };
  if (isSql.value) return go({ ...reset, lang: "", sql: draft.value });
  await loadTheRest();
  if (isSql.value || !sql.value) return;
  const q = draft.value.trim() && toQuery(draft.value);
  const kept = q === view.value.q ? view.value.sql : "";
  go({ ...reset, q, lang: "sql", sql: kept || sql.value.startingStatement(q) });
}

function Languages() {
  const choice = (text: string, isChosen: boolean) => (
    <Button
      aria-pressed={isChosen}
      title="Switch between LogQL and SQL (s)"
      onClick={isChosen && !isNarrow.value ? undefined : switchLanguage}
    >
      {text}
    </Button>
  );
  return (
    <fieldset class={styles.languages} aria-label="Language">
      {!isNarrow.value && choice("LogQL", !isSql.value)}
      {choice("SQL", isSql.value)}
    </fieldset>
  );
}

function Live() {
  function toggle() {
    const current = search.value;
    if (isLive.value || !current) return submit(draft.value, { live: "" });
    const length = Math.ceil((current.range.end - current.range.start) / SECOND) * SECOND;
    submit(draft.value, { live: "1", order: "", from: `now-${durationText(length)}`, to: "now" });
  }
  useShortcuts({ l: isMetric.value ? undefined : toggle });
  return (
    <Button
      icon={isNarrow.value ? undefined : "play"}
      aria-pressed={isLive.value}
      disabled={isMetric.value}
      title="Follow new lines (l)"
      onClick={toggle}
    >
      Live
    </Button>
  );
}

function Cancel() {
  function cancel() {
    cancelStatement.value?.();
    // A disabled button would lose the focus.
    document.getElementById("run")?.focus();
  }
  return (
    <Button disabled={!cancelStatement.value} onClick={cancel}>
      Cancel
    </Button>
  );
}

function Tools() {
  const [createsAlert, setCreatesAlert] = useState(false);
  const later = panels.value;
  const current = search.value;
  const Export = isSql.value ? sql.value?.Export : later?.Export;
  const isEmpty = current?.query === "";
  return (
    <>
      <div class={styles.tools}>
        {isSql.value && (
          <Menu kind="quiet" icon="bulb" {...named("Examples")}>
            {sql.value && <sql.value.ExampleItems />}
          </Menu>
        )}
        <Menu kind="quiet" icon="bookmark" {...named("Saved")}>
          {later && <later.Saved />}
        </Menu>
        <Menu kind="quiet" icon="link" disabled={isEmpty} {...named("Share")}>
          {later && current && <later.Share search={present(current)} />}
        </Menu>
        <Menu kind="quiet" icon="download" disabled={isEmpty} {...named("Export")}>
          {Export && current && <Export search={present(current)} />}
        </Menu>
        {!isSql.value && (
          <Button
            kind="quiet"
            icon="bell"
            label={named("Create alert").label}
            onClick={() => setCreatesAlert(true)}
          >
            {named("Create alert").text}
          </Button>
        )}
      </div>
      {createsAlert && !isSql.value && later && current && (
        <later.CreateAlert search={current} onClose={() => setCreatesAlert(false)} />
      )}
    </>
  );
}

function present(search: Search): Search {
  return { ...search, range: presentRange(search) };
}

function named(text: string) {
  return isNarrow.value ? { label: text } : { text };
}
