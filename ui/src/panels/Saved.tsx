// Saved queries and the history. Both stay in this browser.

import { useState } from "preact/hooks";
import { isMetric, isSql, query } from "../explore/search";
import { combine } from "../logql/edit";
import { kindOf } from "../logql/text";
import { Button } from "../parts/Button";
import { closeMenu, MenuItem } from "../parts/Menu";
import { viewOf } from "../sql/text";
import { isUtc, queryHistory, type SavedQuery, savedQueries } from "../state/preferences";
import { tenant } from "../state/session";
import { run } from "../state/view";
import { formatSecond } from "../time/format";
import styles from "./Panels.module.css";

export function Saved() {
  const [name, setName] = useState("");
  const isOurs = (entry: SavedQuery) => entry.tenant === tenant.value;
  const saved = savedQueries.value.filter(isOurs);
  const history = queryHistory.value.filter(isOurs);

  function save(event: Event) {
    event.preventDefault();
    const others = savedQueries.value.filter((entry) => !isOurs(entry) || entry.name !== name);
    const all = [...others, { tenant: tenant.value, name, query: query.value }];
    savedQueries.value = all.sort((a, b) => a.name.localeCompare(b.name));
    setName("");
  }

  return (
    <div class={styles.saved}>
      <form class="across" onSubmit={save}>
        <input
          class="grow"
          aria-label="Name for this query"
          placeholder="Name for this query"
          required
          value={name}
          onInput={(event) => setName(event.currentTarget.value)}
        />
        <Button type="submit" disabled={query.value === ""}>
          Save
        </Button>
      </form>
      {saved.length > 0 && <h2>Saved in this browser</h2>}
      {saved.map((entry) => (
        <SavedLine key={entry.name} entry={entry} />
      ))}
      {history.length > 0 && <h2>History</h2>}
      {history.map((entry) => (
        <MenuItem key={entry.query} onClick={() => run(viewOf(entry.query))}>
          <code class="cut">{entry.query}</code>
          <span class="muted number">
            {formatSecond(Date.parse(entry.name) || 0, isUtc.value).slice(5, 16)}
          </span>
        </MenuItem>
      ))}
    </div>
  );
}

function SavedLine({ entry }: { entry: SavedQuery }) {
  function add(event: Event) {
    closeMenu(event);
    run({ q: combine(query.value, entry.query) });
  }
  function remove() {
    savedQueries.value = savedQueries.value.filter((other) => other !== entry);
  }
  return (
    <div class={styles.savedLine}>
      <MenuItem onClick={() => run(viewOf(entry.query))}>
        <span>{entry.name}</span>
        <code class="cut muted">{entry.query}</code>
      </MenuItem>
      {!isMetric.value && !isSql.value && kindOf(entry.query) === "logs" && (
        <Button isSmall kind="quiet" icon="plus" label={`Add ${entry.name} to the query`} onClick={add} />
      )}
      <Button isSmall kind="quiet" icon="close" label={`Remove ${entry.name}`} onClick={remove} />
    </div>
  );
}
