// The styles of the editor.

import { EditorView } from "@codemirror/view";

const font = { font: "13px/20px var(--mono)", fontVariantLigatures: "none" };

export const look = EditorView.theme({
  "&.cm-focused": { outline: "none" },
  ".cm-scroller": { ...font, maxHeight: "30vh", overflowY: "auto" },
  ".cm-content": { padding: "5px 0", caretColor: "var(--text)" },
  ".cm-line": { padding: "0 8px" },
  ".cm-placeholder": { color: "var(--muted)" },
  ".cm-gutters": { border: "0", background: "none", color: "var(--muted)" },
  ".keyword": { color: "var(--info)" },
  ".text, .number": { color: "var(--accent)" },
  ".function": { color: "var(--warning)" },
  ".symbol, .comment": { color: "var(--muted)" },
  ".mistake": {
    textDecoration: "underline wavy var(--error)",
    textDecorationSkipInk: "none",
    textUnderlineOffset: "3px",
  },
  ".cm-tooltip.cm-tooltip-autocomplete": {
    marginTop: "6px",
    padding: "4px",
    border: "1px solid var(--divider)",
    borderRadius: "4px",
    background: "var(--canvas)",
    boxShadow: "0 4px 16px #0003",
    "& > ul": { ...font, maxHeight: "288px" },
    "& > ul > li": { display: "flex", padding: "2px 8px", borderRadius: "4px", lineHeight: "20px" },
    "& > ul > li[aria-selected], & > ul > li:hover": { background: "var(--selected)", color: "var(--text)" },
  },
  ".cm-completionMatchedText": { textDecoration: "none", fontWeight: "700" },
  ".cm-completionDetail": {
    marginLeft: "auto",
    paddingLeft: "24px",
    color: "var(--muted)",
    font: "13px/20px system-ui, sans-serif",
  },
});
