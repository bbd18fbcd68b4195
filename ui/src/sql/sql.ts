// The SQL mode of Explore. It loads after the first rows.

import { columns, search } from "../explore/search";
import { statementFor } from "./text";

export { ExampleItems } from "./Examples";
export { Export } from "./Export";
export { Statement } from "./Statement";

export function startingStatement(query: string): string {
  return search.value ? statementFor(query, columns.value, search.value.range) : "";
}
