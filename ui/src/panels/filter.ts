// The query holds every filter, so a click changes its text.

import { query } from "../explore/search";
import { type Filter, withFilter, withoutFilter } from "../logql/edit";
import { go } from "../state/view";

export function applyFilter(filter: Filter) {
  go({ q: withFilter(query.value, filter) });
}

/** For buttons that show whether their filter is on. */
export function toggleFilter(filter: Filter) {
  const added = withFilter(query.value, filter);
  go({ q: added === query.value ? withoutFilter(query.value, filter) : added });
}
