// The elements that the pages are made of.

import type { ComponentChildren } from "preact";
import type { Caller } from "../api/http";
import { Button } from "../parts/Button";
import { Dialog } from "../parts/Dialog";
import { Problem } from "../parts/Problem";
import { useAction } from "../state/resource";
import { formatDuration } from "../time/format";
import { SECOND } from "../time/range";
import styles from "./Pages.module.css";

type Children = { children?: ComponentChildren };

/** How often pages read a state again. */
export const REFRESH_INTERVAL = 5 * SECOND;

export function Page({ isLoading, children }: { isLoading?: boolean } & Children) {
  return (
    // biome-ignore lint/a11y/noNoninteractiveTabindex: the keyboard must be able to scroll a page without buttons
    <div class={styles.scroller} aria-busy={isLoading} tabIndex={0}>
      <div class={styles.page}>{children}</div>
    </div>
  );
}

export function Section({ title, tools, children }: { title: string; tools?: ComponentChildren } & Children) {
  return (
    <section class="down" aria-label={title}>
      <div class={`across ${styles.title}`}>
        <h2>{title}</h2>
        {tools}
      </div>
      {children}
    </section>
  );
}

/** A title that ends in `#` is above numbers. On a narrow screen, each cell has its title beside it. */
export function Table({ name, titles, children }: { name: string; titles: string[] } & Children) {
  const cellTitles = titles.map((title, index) => [
    `--title-${index + 1}`,
    JSON.stringify(title.replace("#", "")),
  ]);
  return (
    <figure class={styles.table} style={Object.fromEntries(cellTitles)} aria-label={name}>
      <table>
        <thead>
          <tr>
            {titles.map((title) => (
              <th key={title} class={title.endsWith("#") ? "number" : undefined}>
                {title ? title.replace("#", "") : <span class="unseen">Actions</span>}
              </th>
            ))}
          </tr>
        </thead>
        <tbody>{children}</tbody>
      </table>
    </figure>
  );
}

export function Cards({ children }: Children) {
  return <dl class={styles.cards}>{children}</dl>;
}

export function Card({ title, value, children }: { title: string; value: ComponentChildren } & Children) {
  return (
    <div>
      <dt class="muted">{title}</dt>
      <dd class={styles.figure}>{value}</dd>
      <dd class="muted">{children}</dd>
    </div>
  );
}

interface ConfirmProps extends Children {
  title: string;
  verb: string;
  action(caller: Caller): Promise<unknown>;
  onClose(): void;
}

/** Asks before something that cannot be undone. */
export function Confirm({ title, verb, action, onClose, children }: ConfirmProps) {
  const { start, error, isRunning } = useAction((caller) => action(caller).then(onClose));
  return (
    <Dialog title={title} onClose={onClose}>
      {children}
      <Problem error={error} />
      <div class="across">
        <span class="grow" />
        <Button onClick={onClose}>Cancel</Button>
        <Button kind="primary" disabled={isRunning} onClick={start}>
          {verb}
        </Button>
      </div>
    </Dialog>
  );
}

/** `4 minutes`, for a time in RFC 3339. */
export function age(time: string, now: number): string {
  return formatDuration(Math.max(Math.round((now - Date.parse(time)) / SECOND), 1) * SECOND);
}
