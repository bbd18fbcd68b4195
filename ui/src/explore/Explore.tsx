// The page Explore: a query with its lines or its chart, or a statement of SQL with its table.

import { useEffect } from "preact/hooks";
import { loadTheRest, panels, sql } from "../later";
import { Notice } from "../parts/Parts";
import { useShortcuts } from "../parts/shortcuts";
import { adjust, rangeOrProblem, view } from "../state/view";
import { Logs } from "./Logs";
import { QueryBar } from "./QueryBar";
import { isMetric, isSql, search, togglePanel } from "./search";

export function Explore() {
  const later = panels.value;
  const current = search.value;
  const showsLines = !isMetric.value && !isSql.value;
  useShortcuts({ e: () => togglePanel("explain") });
  useEffect(() => {
    if (!showsLines) void loadTheRest();
  }, [showsLines]);

  return (
    <>
      <QueryBar />
      {!current && (
        <Notice title="This link has no valid time range">
          <p>{String(rangeOrProblem.value)}</p>
        </Notice>
      )}
      {current && showsLines && <Logs search={current} />}
      {current && isMetric.value && later && <later.Metric search={current} />}
      {current && isSql.value && sql.value && <sql.value.Statement search={current} />}
      {current && !isSql.value && later && view.value.panel === "explain" && (
        <later.Explain search={current} onClose={() => adjust({ panel: "" })} />
      )}
    </>
  );
}
