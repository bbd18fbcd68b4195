// LogQL in the editor: its colours, and its suggestions.

import { autocompletion } from "@codemirror/autocomplete";
import { HighlightStyle, LRLanguage, syntaxHighlighting } from "@codemirror/language";
import type { Extension } from "@codemirror/state";
import { parser } from "@grafana/lezer-logql";
import { styleTags, tags } from "@lezer/highlight";
import type { Range } from "../../time/range";
import { complete } from "./complete";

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
  { tag: tags.literal, class: "text" },
  { tag: tags.keyword, class: "keyword" },
  { tag: [tags.operator, tags.comment], class: "symbol" },
]);

export function logql(range: () => Range): Extension {
  return [
    language,
    syntaxHighlighting(colours),
    autocompletion({ override: [(context) => complete(context, range())] }),
  ];
}
