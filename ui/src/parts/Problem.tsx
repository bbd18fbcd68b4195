// Errors and warnings. Each error says what to do.

import { ApiError } from "../api/http";
import { shorten } from "../lines/summary";
import { Button } from "./Button";
import styles from "./Parts.module.css";

/** By the text of the server's error. The first match counts. */
const CURES_BY_TEXT: [RegExp, string][] = [
  [/^line \d+, column \d+: /, "Correct the underlined place. Ctrl+Space suggests what can follow."],
  [/more than [\d,]+ rows/, "Add LIMIT, or choose a shorter time range. Export saves all rows."],
  [
    /empty-compatible/,
    'Name at least one label, as in {service_name="shop"}. Or type plain words to search all services.',
  ],
  [/parse error/, "Correct the query. Ctrl+Space suggests what can follow, and plain words need no LogQL."],
  [
    /pipeline error/,
    'Add | drop __error__ after the parser, or | __error__="" to leave out the lines that it cannot read.',
  ],
  [/number of series/, "Group by fewer labels, for example with sum by (service_name)."],
  [/time range exceeds/, "Choose a shorter time range."],
  [
    /too many bytes|too large to|more memory|max number of chunks/,
    "Choose a shorter time range, or fewer services.",
  ],
  [/required matchers|less label matchers/, "Add the labels that it names to the selector."],
  [/org ID|tenant ID/i, "Choose one tenant at the top of the page."],
  [/cursor/, "The link to this line is damaged. Ask for it again, or close the details."],
  [/blocked by policy/, "An operator has blocked this query. Ask them, or write it differently."],
  [/unsupported in rule local store/, "This server reads its rules from files. Change the files instead."],
];

const CURES_BY_STATUS: Record<number, string> = {
  0: "Check that Larch runs, and that your network reaches it. This page tries again when it is back.",
  400: "Change what it names, and try again.",
  401: "Check the key or password, and sign in again.",
  403: "Ask an administrator for the role that this needs, or choose another tenant.",
  404: "This server has the feature turned off, or a proxy does not pass the path on. Ask its operator.",
  409: "",
  429: "Wait a moment, and try again. If it goes on, ask the operator about your limits.",
  504: "Choose a shorter time range, or fewer services.",
};

export function Problem({ error, retry }: { error: unknown; retry?: () => void }) {
  if (error === undefined) return null;
  const status = error instanceof ApiError ? error.status : 500;
  const text = error instanceof Error ? error.message : String(error);
  const cure =
    CURES_BY_TEXT.find(([pattern]) => pattern.test(text))?.[1] ??
    CURES_BY_STATUS[status] ??
    "Try again in a moment. If it goes on, the server's log and the page Cluster show the cause.";
  return (
    <div role="alert" class={styles.problem} data-tone="error">
      <p class="toned">{shorten(text)}</p>
      <p>{cure}</p>
      {retry && status !== 400 && (
        <Button isSmall onClick={retry}>
          Try again
        </Button>
      )}
    </div>
  );
}

export function Warnings({ texts = [] }: { texts?: string[] }) {
  if (texts.length === 0) return null;
  return (
    <div role="status" class={styles.problem} data-tone="warning">
      {[...new Set(texts)].map((text) => (
        <p key={text}>{shorten(text)}</p>
      ))}
    </div>
  );
}
