import { Dialog } from "../parts/Dialog";
import styles from "./Pages.module.css";

const SEARCHES = [
  ["card declined", "lines with both words, in any case"],
  ['"card declined" -test', "this phrase, but not that word"],
  ["status=502", "a label, or a field of JSON or logfmt"],
  ["4bf92f3577b34da6", "an id, in lines and in metadata"],
  ['{app="shop"} | json | status >= 500', "LogQL for lines"],
  ['sum by (app) (rate({env="prod"}[1m]))', "LogQL for a chart"],
  ["select count(*) from logs", "SQL for a table"],
];

const KEYS = [
  ["/", "Edit the query"],
  ["Enter", "Run the query, or open the line"],
  ["Shift+Enter", "New line in the query"],
  ["s", "Switch between LogQL and SQL"],
  ["Ctrl+Enter", "Run the SQL statement"],
  ["Ctrl+Space", "Suggest; Tab accepts"],
  ["Esc", "Leave the query, or close a panel"],
  ["r", "Run again"],
  ["j k", "Next and previous line"],
  ["w", "Wrap lines"],
  ["l p", "Follow new lines; pause"],
  ["t", "Choose the time"],
  ["[ ]", "Earlier and later"],
  ["+ -", "Zoom in and out"],
  ["c", "Compare with the time before"],
  ["e", "Explain the query"],
  ["1 2 3 4 5", "Go to a page"],
  ["?", "This help"],
];

export function Help({ onClose }: { onClose(): void }) {
  return (
    <Dialog title="Help" width={760} onClose={onClose}>
      <h3>Search</h3>
      <dl class={styles.searches}>
        {SEARCHES.map(([text, meaning]) => (
          <div key={text}>
            <dt>
              <code>{text}</code>
            </dt>
            <dd class="muted">{meaning}</dd>
          </div>
        ))}
      </dl>
      <h3>Keys</h3>
      <dl class={styles.keys}>
        {KEYS.map(([keys = "", meaning]) => (
          <div key={keys}>
            <dt>
              {keys.split(" ").map((key) => (
                <kbd key={key}>{key}</kbd>
              ))}
            </dt>
            <dd>{meaning}</dd>
          </div>
        ))}
      </dl>
      <p class="muted">
        Drag over the histogram to zoom. Back undoes each filter and zoom. <a href="licenses.txt">Licences</a>
      </p>
    </Dialog>
  );
}
