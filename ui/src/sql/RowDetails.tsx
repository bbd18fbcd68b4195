// One row of a result, with its whole values.

import type { Table } from "../api/types";
import { visible } from "../lines/summary";
import panels from "../panels/Panels.module.css";
import { SidePanel } from "../panels/SidePanel";
import { Button } from "../parts/Button";
import { useShortcuts } from "../parts/shortcuts";
import { copy } from "../parts/Toast";
import { isUtc } from "../state/preferences";
import { formatCount } from "../time/format";
import { exactText } from "./cells";
import styles from "./Sql.module.css";

export function RowDetails({ table, index, onClose }: { table: Table; index: number; onClose(): void }) {
  function close() {
    onClose();
    document.getElementById("rows")?.focus();
  }
  useShortcuts({ Escape: close });
  return (
    <SidePanel name="Row" heading={<h2 class="grow">Row {formatCount(index + 1)}</h2>} onClose={close}>
      <dl class={panels.scroller}>
        {table.columns.map((column, place) => {
          const cell = table.rows[index]?.[place] ?? null;
          const name = visible(column.name);
          return (
            <div key={place} class={styles.value}>
              <dt class="across">
                <span class="grow cut muted">{name}</span>
                <Button
                  isSmall
                  kind="quiet"
                  icon="copy"
                  label={`Copy ${name}`}
                  onClick={() => copy(String(cell ?? ""), name)}
                />
              </dt>
              <dd>
                <pre data-null={cell === null}>{visible(exactText(cell, column, isUtc.value))}</pre>
              </dd>
            </div>
          );
        })}
      </dl>
    </SidePanel>
  );
}
