// SQL in the editor: its colours, the numbers of its lines, and its suggestions.

import { autocompletion } from "@codemirror/autocomplete";
import type { Extension } from "@codemirror/state";
import { Decoration, EditorView, lineNumbers } from "@codemirror/view";
import { tokensOf } from "../../sql/tokens";
import type { Range } from "../../time/range";
import { completeFromLogs, completeWords } from "./complete";

const colours = EditorView.decorations.compute(["doc"], ({ doc }) =>
  Decoration.set(
    tokensOf(doc.toString()).map(({ kind, from, text }) =>
      Decoration.mark({ class: kind }).range(from, from + text.length),
    ),
  ),
);

export function sql(range: () => Range): Extension {
  // With two sources, the words of the language do not wait for the server.
  return [
    colours,
    lineNumbers(),
    autocompletion({ override: [completeWords, (context) => completeFromLogs(context, range())] }),
  ];
}
