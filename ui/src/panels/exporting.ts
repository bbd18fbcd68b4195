// The parts that the exports of lines, series and statements share.

import type { Caller } from "../api/http";
import type { Search } from "../explore/search";
import { say } from "../parts/Toast";
import { tenant } from "../state/session";
import { isoTime } from "../time/range";

/** The browser holds the whole file before it saves it. */
export const MAX_BYTES = 500_000_000;

/** `save` returns the last message. */
export async function withProgress(
  save: (caller: Caller, report: (text: string) => void) => Promise<string>,
) {
  const controller = new AbortController();
  const report = (text: string) => say(text, () => controller.abort());
  report("Exporting…");
  try {
    say(await save({ tenant: tenant.value, signal: controller.signal }, report));
  } catch (error) {
    if (controller.signal.aborted) say("The export is cancelled.");
    else
      say(`Nothing was saved: ${(error as Error).message} Try again, or export with larchctl.`, () =>
        say(""),
      );
  }
}

export function fileName({ range }: Search): string {
  return `larch-${isoTime(range.start).slice(0, 19).replaceAll(":", "")}`;
}
