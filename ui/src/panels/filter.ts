// The query holds every filter, so a click changes its text.

import { draft, query } from "../explore/search";
import { type Filter, withFilter, withoutFilter } from "../logql/edit";
import { kindOf, toQuery } from "../logql/text";
import { go } from "../state/view";

export function applyFilter(filter: Filter) {
  go({ q: withFilter(edited(), filter) });
}

/** For buttons that show whether their filter is on. */
export function toggleFilter(filter: Filter) {
  const added = withFilter(edited(), filter);
  go({ q: added === edited() ? withoutFilter(added, filter) : added });
}

/** A click keeps what the user has typed since the last run. */
function edited(): string {
  return kindOf(draft.value) === "metric" ? query.value : toQuery(draft.value);
}
