// The page Explore: a query, and its lines or its chart.

import { useEffect } from "preact/hooks";
import { loadTheRest, panels } from "../later";
import { Notice } from "../parts/Parts";
import { useShortcuts } from "../parts/shortcuts";
import { adjust, rangeOrProblem, view } from "../state/view";
import { Logs } from "./Logs";
import { QueryBar } from "./QueryBar";
import { isMetric, search, togglePanel } from "./search";

export function Explore() {
  const later = panels.value;
  const current = search.value;
  useShortcuts({ e: () => togglePanel("explain") });
  useEffect(() => {
    if (isMetric.value) void loadTheRest();
  }, [isMetric.value]);

  return (
    <>
      <QueryBar />
      {!current && (
        <Notice title="This link has no valid time range">
          <p>{String(rangeOrProblem.value)}</p>
        </Notice>
      )}
      {current && !isMetric.value && <Logs search={current} />}
      {current && isMetric.value && later && <later.Metric search={current} />}
      {current && later && view.value.panel === "explain" && (
        <later.Explain search={current} onClose={() => adjust({ panel: "" })} />
      )}
    </>
  );
}
