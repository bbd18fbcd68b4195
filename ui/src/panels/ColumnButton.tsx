// Shows a field as a column of the rows, or hides that column.

import { columns, toggleColumn } from "../explore/search";
import { Button } from "../parts/Button";

export function ColumnButton({ name }: { name: string }) {
  return (
    <Button
      isSmall
      kind="quiet"
      icon="column"
      label={`Column ${name}`}
      aria-pressed={columns.value.includes(name)}
      onClick={() => toggleColumn(name)}
    />
  );
}
