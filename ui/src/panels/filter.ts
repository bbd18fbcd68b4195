import { query } from "../explore/search";
import { type Filter, toggleFilter } from "../logql/edit";
import { go } from "../state/view";

/** The query holds every filter, so a click changes its text. */
export function applyFilter(filter: Filter) {
  go({ q: toggleFilter(query.value, filter) });
}
