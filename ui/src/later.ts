// The parts that the first rows do not need. They load right after these, and not on demand: so they belong to the
// same version of the server as the rest, and are there when it stops.

import { signal } from "@preact/signals";
import { waitForServer } from "./api/http";

export const editor = signal<typeof import("./editor/editor") | undefined>(undefined);
export const panels = signal<typeof import("./panels/panels") | undefined>(undefined);
export const pages = signal<typeof import("./pages/pages") | undefined>(undefined);
export const sql = signal<typeof import("./sql/sql") | undefined>(undefined);

/** Browsers remember a failed import, so only a reload repairs it. */
export const hasLoadFailed = signal(false);

export async function loadTheRest() {
  try {
    // The histogram does not wait for the editor, which is the largest part.
    panels.value = await import("./panels/panels");
    [pages.value, editor.value, sql.value] = await Promise.all([
      import("./pages/pages"),
      import("./editor/editor"),
      import("./sql/sql"),
    ]);
  } catch {
    await waitForServer();
    hasLoadFailed.value = true;
  }
}
