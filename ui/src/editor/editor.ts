// The editor for LogQL and SQL. Only the server decides whether a text is valid.

import {
  acceptCompletion,
  autocompletion,
  closeBrackets,
  closeBracketsKeymap,
  closeCompletion,
  moveCompletionSelection,
} from "@codemirror/autocomplete";
import {
  history,
  historyKeymap,
  insertNewline,
  insertNewlineKeepIndent,
  standardKeymap,
} from "@codemirror/commands";
import { StateEffect, StateField } from "@codemirror/state";
import { Decoration, type DecorationSet, EditorView, keymap, placeholder } from "@codemirror/view";
import { ApiError } from "../api/http";
import { checkSyntax } from "../api/logs";
import { findMistake } from "../logql/mistake";
import { kindOf } from "../logql/text";
import { tenant } from "../state/session";
import type { Range } from "../time/range";
import { logql } from "./logql/language";
import { look } from "./look";
import { sql } from "./sql/language";

/** The pause in typing after which the server checks the syntax. */
const CHECK_DELAY = 600;

export interface Editor {
  setText(text: string): void;
  /** Underlines the place that the error names, if the editor still has that query. */
  showFailure(failure?: { query: string; text: string }): void;
  /** Takes the focus, and selects all. */
  select(): void;
  destroy(): void;
}

export interface EditorOptions {
  language: "logql" | "sql";
  /** Suggestions come from the lines of this range. */
  range(): Range;
  onChange(text: string): void;
  onRun(text: string): void;
  onLeave(): void;
  onHelp(): void;
}

const setUnderline = StateEffect.define<DecorationSet>();
const underline = StateField.define<DecorationSet>({
  create: () => Decoration.none,
  update: (marks, { docChanged, effects }) =>
    effects.find((effect) => effect.is(setUnderline))?.value ?? (docChanged ? Decoration.none : marks),
  provide: (field) => EditorView.decorations.from(field),
});

/** Takes over the text, selection and focus of `area`. */
export function createEditor(host: HTMLElement, area: HTMLTextAreaElement, options: EditorOptions): Editor {
  // In a shadow root the editor adopts its styles, which the content security policy allows.
  const root = host.attachShadow({ mode: "open" });
  let timer: ReturnType<typeof setTimeout>;
  const onUpdate = EditorView.updateListener.of(({ docChanged, state }) => {
    if (!docChanged) return;
    options.onChange(state.doc.toString());
    clearTimeout(timer);
    if (options.language === "logql") timer = setTimeout(() => check(view), CHECK_DELAY);
  });
  const view = new EditorView({
    root,
    parent: root,
    doc: area.value,
    selection: { anchor: area.selectionStart, head: area.selectionEnd },
    extensions: [
      history(),
      closeBrackets(),
      // With nothing selected at first, Enter never changes what was typed.
      autocompletion({ selectOnOpen: false, icons: false }),
      { logql, sql }[options.language](options.range),
      keys(options),
      placeholder(area.placeholder),
      EditorView.contentAttributes.of({ "aria-label": area.ariaLabel ?? "" }),
      EditorView.lineWrapping,
      underline,
      onUpdate,
      look,
    ],
  });
  if (document.activeElement === area) view.focus();

  return {
    setText(text) {
      if (text === view.state.doc.toString()) return;
      const changes = view.state.changes({ from: 0, to: view.state.doc.length, insert: text });
      view.dispatch({ changes, selection: { anchor: changes.newLength } });
    },
    showFailure: (failure) => failure && showMistake(view, failure.query, failure.text),
    select() {
      view.dispatch({ selection: { anchor: 0, head: view.state.doc.length } });
      view.focus();
    },
    destroy() {
      clearTimeout(timer);
      view.destroy();
    },
  };
}

function keys(options: EditorOptions) {
  const handled = (action: (view: EditorView) => void) => (view: EditorView) => {
    action(view);
    return true;
  };
  const acceptFirst = (view: EditorView) => moveCompletionSelection(true)(view) && acceptCompletion(view);
  const run = handled((view) => {
    closeCompletion(view);
    options.onRun(view.state.doc.toString());
  });
  return keymap.of([
    { key: "Enter", run: options.language === "sql" ? insertNewlineKeepIndent : run, shift: insertNewline },
    { key: "Mod-Enter", run },
    { key: "Tab", run: (view) => acceptCompletion(view) || acceptFirst(view) },
    { key: "Escape", run: handled(options.onLeave) },
    // The page starts with the focus here, and no search starts with this key.
    { key: "?", run: (view) => view.state.doc.length === 0 && handled(options.onHelp)(view) },
    ...closeBracketsKeymap,
    ...standardKeymap,
    ...historyKeymap,
  ]);
}

async function check(view: EditorView) {
  const query = view.state.doc.toString();
  if (kindOf(query) === "words" || query.includes("[$")) return;
  try {
    await checkSyntax({ tenant: tenant.peek() }, query);
  } catch (error) {
    // The end is missing as long as the user types.
    if (error instanceof ApiError && !error.message.includes("$end")) showMistake(view, query, error.message);
  }
}

function showMistake(view: EditorView, query: string, error: string) {
  const mistake = view.state.doc.toString() === query ? findMistake(query, error) : undefined;
  if (!mistake || mistake.from === mistake.to) return;
  const mark = Decoration.mark({ class: "mistake", attributes: { title: mistake.text } });
  view.dispatch({ effects: setUnderline.of(Decoration.set(mark.range(mistake.from, mistake.to))) });
}
