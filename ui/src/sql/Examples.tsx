// Statements that work on any logs.

import { draft, search } from "../explore/search";
import { MenuItem } from "../parts/Menu";
import { Notice } from "../parts/Parts";
import { run } from "../state/view";
import { HOUR } from "../time/range";
import styles from "./Sql.module.css";
import { timeBucket } from "./text";

function examples(): [string, string][] {
  const bucket = timeBucket(search.value?.range ?? { start: 0, end: HOUR });
  return Object.entries({
    "The newest lines": `SELECT timestamp, level, service_name, message
FROM logs ORDER BY timestamp DESC LIMIT 500`,
    "Lines of each level over time": `SELECT ${bucket} AS time, level, count(*) AS lines
FROM logs GROUP BY time, level ORDER BY time`,
    "The share of errors in each service": `SELECT service_name,
  100 * count(CASE WHEN level LIKE 'err%' THEN 1 END) / count(*) AS percent
FROM logs GROUP BY service_name ORDER BY percent DESC`,
    "The most frequent errors": `SELECT message, count(*) AS lines, min(timestamp) AS first_seen
FROM logs WHERE level LIKE 'err%'
GROUP BY message ORDER BY lines DESC LIMIT 20`,
  });
}

function runExample(statement: string) {
  draft.value = statement;
  run({ sql: statement, series: "" });
}

export function ExampleItems() {
  return (
    <>
      {examples().map(([title, statement]) => (
        <MenuItem key={title} onClick={() => runExample(statement)}>
          {title}
        </MenuItem>
      ))}
    </>
  );
}

export function Welcome() {
  return (
    <Notice title="Ask with SQL">
      <p>
        Every label, and every field of JSON or logfmt, is a column of the table <code>logs</code>.{" "}
        <kbd>Ctrl+Space</kbd> lists them, and <kbd>Ctrl+Enter</kbd> runs the statement. Or start with an
        example:
      </p>
      {examples().map(([title, statement]) => (
        <button key={title} type="button" class={styles.example} onClick={() => runExample(statement)}>
          <strong>{title}</strong>
          <code class="muted">{statement}</code>
        </button>
      ))}
    </Notice>
  );
}
