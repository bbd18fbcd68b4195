// The question that Explore answers, and the ways to change it.

import { computed, signal } from "@preact/signals";
import { now } from "../api/http";
import { kindOf, toQuery } from "../logql/text";
import { adjust, rangeOrProblem, runTime, view } from "../state/view";
import { durationText, metricStep, type Range } from "../time/range";

export interface Search {
  query: string;
  range: Range;
  /** Differs for each run, so that Run reads a fixed range again. */
  runTime: number;
}

/** The text of the editor, which may not have run yet. */
export const draft = signal("");
export const isSql = computed(() => view.value.lang === "sql");
export const submitted = computed(() => (isSql.value ? view.value.sql : view.value.q));
submitted.subscribe((text) => {
  draft.value = text;
});

export const query = computed(() =>
  isSql.value ? submitted.value : fillInVariables(toQuery(submitted.value)),
);
export const isMetric = computed(() => !isSql.value && kindOf(query.value) === "metric");
export const isLive = computed(() => view.value.live !== "" && !isMetric.value && !isSql.value);

/** Set while a statement runs. */
export const cancelStatement = signal<(() => void) | undefined>(undefined);

/** Missing if the range is invalid. */
export const search = computed((): Search | undefined => {
  const range = rangeOrProblem.value;
  return typeof range === "string" ? undefined : { query: query.value, range, runTime: runTime.value };
});

/** Queries from Grafana have windows such as `[$__auto]` and `[$__range]`. */
function fillInVariables(text: string): string {
  const range = rangeOrProblem.value;
  if (typeof range === "string") return text;
  return text.replace(/\[\$\{?__(auto|interval|rate_interval|range)\}?\]/g, (_, name) => {
    return `[${durationText(name === "range" ? range.end - range.start : metricStep(range))}]`;
  });
}

/** While the view is live, its range moves with the clock. */
export function presentRange({ range, runTime }: Search): Range {
  const shift = isLive.value ? now() - runTime : 0;
  return { start: range.start + shift, end: range.end + shift };
}

const columnText = computed(() => view.value.columns);
export const columns = computed(() => columnText.value.split(",").filter((name) => name !== ""));

export function toggleColumn(name: string) {
  const others = columns.value.filter((column) => column !== name);
  adjust({ columns: (others.length < columns.value.length ? others : [...others, name]).join(",") });
}

export function moveColumnLeft(name: string) {
  const others = columns.value.filter((column) => column !== name);
  adjust({ columns: others.toSpliced(columns.value.indexOf(name) - 1, 0, name).join(",") });
}

export function togglePanel(panel: string) {
  adjust({ panel: view.value.panel === panel && !view.value.row ? "" : panel, row: "" });
}
