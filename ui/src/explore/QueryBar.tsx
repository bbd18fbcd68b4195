import { useLayoutEffect, useRef, useState } from "preact/hooks";
import type { Editor } from "../editor/editor";
import { editor, panels } from "../later";
import { toQuery } from "../logql/text";
import { Button } from "../parts/Button";
import { Menu } from "../parts/Menu";
import { RangePicker } from "../parts/RangePicker";
import { useShortcuts } from "../parts/shortcuts";
import { isNarrow, rememberQuery } from "../state/preferences";
import { tenant } from "../state/session";
import { run, runTime, view } from "../state/view";
import { durationText, SECOND } from "../time/range";
import styles from "./Explore.module.css";
import { failure } from "./failure";
import { draft, isLive, isMetric, presentRange, type Search, search } from "./search";

const PLACEHOLDER = "Search for words or an id, or write LogQL";

export function QueryBar() {
  const [createsAlert, setCreatesAlert] = useState(false);
  const later = panels.value;
  const current = search.value;

  function submit(text: string, change = {}) {
    const next = text.trim() && toQuery(text);
    setDraft(next);
    if (next) rememberQuery(tenant.value, next);
    run({ q: next, ...change });
  }

  function toggleLive() {
    if (isLive.value || !current) return submit(draft.value, { live: "" });
    const length = Math.ceil((current.range.end - current.range.start) / SECOND) * SECOND;
    submit(draft.value, { live: "1", order: "", from: `now-${durationText(length)}`, to: "now" });
  }
  useShortcuts({ r: () => submit(draft.value), l: isMetric.value ? undefined : toggleLive });

  return (
    <search class={styles.queryBar} aria-label="Query">
      <QueryInput text={draft.value} onChange={setDraft} onRun={submit} />
      <RangePicker onChoose={(change) => submit(draft.value, change)} />
      <Button kind="primary" onClick={() => submit(draft.value)}>
        Run
      </Button>
      <Button
        icon={isNarrow.value ? undefined : "play"}
        aria-pressed={isLive.value}
        disabled={isMetric.value}
        title="Follow new lines (l)"
        onClick={toggleLive}
      >
        Live
      </Button>
      <div class={styles.tools}>
        <Menu kind="quiet" icon="bookmark" {...named("Saved")}>
          {later && <later.Saved />}
        </Menu>
        <Menu kind="quiet" icon="link" {...named("Share")}>
          {later && current && <later.Share search={present(current)} />}
        </Menu>
        <Menu kind="quiet" icon="download" {...named("Export")}>
          {later && current && <later.Export search={present(current)} />}
        </Menu>
        <Button
          kind="quiet"
          icon="bell"
          label={named("Create alert").label}
          onClick={() => setCreatesAlert(true)}
        >
          {named("Create alert").text}
        </Button>
      </div>
      {createsAlert && later && current && (
        <later.CreateAlert search={current} onClose={() => setCreatesAlert(false)} />
      )}
    </search>
  );
}

function setDraft(text: string) {
  draft.value = text;
}

function present(search: Search): Search {
  return { ...search, range: presentRange(search) };
}

function named(text: string) {
  return isNarrow.value ? { label: text } : { text };
}

interface InputProps {
  text: string;
  onChange(text: string): void;
  onRun(text: string): void;
}

/** A text area, until the editor has loaded and takes over its text and focus. */
function QueryInput(props: InputProps) {
  const host = useRef<HTMLDivElement>(null);
  const area = useRef<HTMLTextAreaElement>(null);
  const latest = useRef(props);
  latest.current = props;
  const [mounted, setMounted] = useState<Editor>();
  const module = editor.value;

  useLayoutEffect(() => {
    // On a phone the keyboard would cover the rows.
    if (!isNarrow.peek() && !view.peek().row) area.current?.focus();
  }, []);
  useLayoutEffect(() => {
    if (!module || !host.current || !area.current) return;
    const created = module.createEditor(host.current, area.current, {
      range: () => search.peek()?.range ?? { start: 0, end: runTime.peek() },
      onChange: (text) => latest.current.onChange(text),
      onRun: (text) => latest.current.onRun(text),
      onLeave: focusRows,
      onHelp: () => document.getElementById("help")?.click(),
    });
    setMounted(created);
    return created.destroy;
  }, [module]);
  useLayoutEffect(() => mounted?.setText(props.text), [mounted, props.text]);
  useLayoutEffect(() => mounted?.showFailure(failure.value), [mounted, failure.value]);
  useShortcuts({ "/": () => (mounted ?? area.current)?.select() });

  function onKeyDown(event: KeyboardEvent) {
    if (event.key === "Escape") focusRows();
    if (event.key !== "Enter" || event.shiftKey || event.isComposing) return;
    event.preventDefault();
    props.onRun(area.current?.value ?? "");
  }

  return (
    <div class={styles.input}>
      <div ref={host} />
      {!mounted && (
        <textarea
          ref={area}
          rows={1}
          aria-label="Query"
          placeholder={PLACEHOLDER}
          spellcheck={false}
          value={props.text}
          onInput={(event) => props.onChange(event.currentTarget.value)}
          onKeyDown={onKeyDown}
        />
      )}
    </div>
  );
}

function focusRows() {
  (document.getElementById("rows") ?? document.getElementById("range"))?.focus();
}
