// The colours of LogQL, and the styles of the editor.

import { HighlightStyle, LRLanguage, syntaxHighlighting } from "@codemirror/language";
import { EditorView } from "@codemirror/view";
import { parser } from "@grafana/lezer-logql";
import { styleTags, tags } from "@lezer/highlight";

const language = LRLanguage.define({
  parser: parser.configure({
    props: [
      styleTags({
        "String Number Duration Bytes": tags.literal,
        "RangeOp! VectorOp! ConvOp! LabelReplace Vector Ip": tags.keyword,
        "Json Logfmt Unpack Pattern Regexp Unwrap LabelFormat LineFormat Decolorize Drop Keep": tags.keyword,
        "By Without And Or Unless Offset Bool On Ignoring GroupLeft GroupRight": tags.keyword,
        "Pipe Filter! Eq Neq Re Nre Gtr Gte Lss Lte Eql": tags.operator,
        LineComment: tags.comment,
      }),
    ],
  }),
});

const colours = HighlightStyle.define([
  { tag: tags.literal, color: "var(--accent)" },
  { tag: tags.keyword, color: "var(--info)" },
  { tag: [tags.operator, tags.comment], color: "var(--muted)" },
]);

const font = { font: "13px/20px var(--mono)", fontVariantLigatures: "none" };

const theme = EditorView.theme({
  "&.cm-focused": { outline: "none" },
  ".cm-scroller": { ...font, maxHeight: "30vh", overflowY: "auto" },
  ".cm-content": { padding: "5px 0", caretColor: "var(--text)" },
  ".cm-line": { padding: "0 8px" },
  ".cm-placeholder": { color: "var(--muted)" },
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

export const look = [language, syntaxHighlighting(colours), theme];
