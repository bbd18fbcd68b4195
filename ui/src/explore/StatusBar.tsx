import type { ComponentChildren } from "preact";
import type { Cost } from "../api/logs";
import { Button } from "../parts/Button";
import { formatBytes, formatDuration } from "../time/format";
import styles from "./Explore.module.css";
import { togglePanel } from "./search";

export function StatusBar({ cost, children }: { cost?: Cost; children: ComponentChildren }) {
  return (
    <div class={styles.status}>
      <span role="status" class="cut">
        {children}
      </span>
      {cost && <span>{formatDuration(cost.milliseconds)}</span>}
      {cost && cost.bytes > 0 && <span>{formatBytes(cost.bytes)} read</span>}
      <Button
        isSmall
        kind="quiet"
        title="Show what the query reads (e)"
        onClick={() => togglePanel("explain")}
      >
        Explain
      </Button>
    </div>
  );
}
