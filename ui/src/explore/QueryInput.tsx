import { useLayoutEffect, useRef, useState } from "preact/hooks";
import type { Editor } from "../editor/editor";
import { editor } from "../later";
import { useShortcuts } from "../parts/shortcuts";
import { isNarrow } from "../state/preferences";
import { runTime, view } from "../state/view";
import styles from "./Explore.module.css";
import { failure } from "./failure";
import { search } from "./search";

const PLACEHOLDERS = {
  logql: "Search words or an id, or use LogQL",
  sql: "SELECT level, count(*) FROM logs GROUP BY level",
};

interface InputProps {
  language: keyof typeof PLACEHOLDERS;
  text: string;
  onChange(text: string): void;
  onRun(text: string): void;
}

/** A text area, until the editor has loaded and takes over its text and focus. */
export function QueryInput(props: InputProps) {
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
      language: props.language,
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
    const runs = props.language === "sql" ? event.ctrlKey || event.metaKey : !event.shiftKey;
    if (event.key !== "Enter" || !runs || event.isComposing) return;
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
          aria-label={props.language === "sql" ? "Statement" : "Query"}
          placeholder={PLACEHOLDERS[props.language]}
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
