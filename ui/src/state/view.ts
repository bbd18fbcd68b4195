// The view: everything that decides what the page shows. The URL holds it, so that links, reloads and Back work.

import { batch, computed, signal } from "@preact/signals";
import { now } from "../api/http";
import { isoTime, parseRange, type Range } from "../time/range";

const DEFAULTS = {
  page: "explore",
  tenant: "",
  q: "",
  /** `sql` makes Explore run the statement `sql` in place of `q`. */
  lang: "",
  sql: "",
  from: "now-15m",
  to: "now",
  /** `1` follows new lines. */
  live: "",
  /** `oldest` reverses the rows. */
  order: "",
  /** The fields that are columns, separated by commas. */
  columns: "service_name",
  /** The cursor of the open row. */
  row: "",
  /** `compare` or `explain`. */
  panel: "",
  /** The start of the time that Compare holds against the range. */
  baseline: "",
  /** `lines`, `bars` or `table`, for a metric query or a statement. */
  chart: "lines",
  /** The name of the only series that the chart draws. */
  series: "",
  /** The month of the page Tenants, as `2026-11`, and how its usage is grouped. */
  month: "",
  by: "service",
  /** The selected service of the page Patterns. */
  service: "",
  /** The open rule of the page Alerts. */
  rule: "",
};

export type View = typeof DEFAULTS;

export const view = signal(parseView(location.search));

/** The meaning of `now`. It moves only when the user asks for results, so that nothing changes while they read. */
export const runTime = signal(now());

const from = computed(() => view.value.from);
const to = computed(() => view.value.to);

/** A sentence, if the URL has no valid range. */
export const rangeOrProblem = computed(() => parseRange(from.value, to.value, runTime.value));

addEventListener("popstate", () => show(parseView(location.search)));

/** Changes the view. Back undoes it. */
export function go(change: Partial<View>) {
  const next = changed(change);
  if (link(next) !== link(view.value)) history.pushState(null, "", link(next));
  show(next);
}

/** Changes a detail of the view that is not worth a step in the history. */
export function adjust(change: Partial<View>) {
  const next = changed(change);
  history.replaceState(null, "", link(next));
  show(next);
}

/** Changes the view, and reads its results again even if it is the same. */
export function run(change: Partial<View> = {}) {
  batch(() => {
    go(change);
    runTime.value = now();
  });
}

export function absolute(range: Range): Pick<View, "from" | "to"> {
  return { from: isoTime(range.start), to: isoTime(range.end) };
}

/** The relative address of the view after a change. */
export function linkTo(change: Partial<View>): string {
  return link(changed(change));
}

/** An address that shows others the same lines, also tomorrow. */
export function sharedLink(tenant: string, range: Range, change: Partial<View> = {}): string {
  return new URL(link({ ...view.value, ...absolute(range), tenant, live: "", ...change }), location.href)
    .href;
}

function asksAnew(before: View, after: View): boolean {
  return (["page", "tenant", "q", "lang", "sql", "from", "to", "live", "order"] as const).some(
    (key) => before[key] !== after[key],
  );
}

/** The open row and the baseline belong to the old results, and the statement to the old query. */
function changed(change: Partial<View>): View {
  const next = { ...view.value, ...change };
  if (change.q !== undefined) next.lang = change.lang ?? "";
  if (next.q !== view.value.q) next.sql = change.sql ?? "";
  if (asksAnew(view.value, next)) next.row = change.row ?? "";
  if (next.from !== view.value.from) next.baseline = change.baseline ?? "";
  if (next.page !== view.value.page) Object.assign(next, { live: "", panel: "", rule: "" });
  return next;
}

function show(next: View) {
  batch(() => {
    if (asksAnew(view.value, next)) runTime.value = now();
    view.value = next;
  });
}

function parseView(search: string): View {
  const parameters = new URLSearchParams(search);
  const parsed = { ...DEFAULTS };
  for (const key of Object.keys(DEFAULTS) as (keyof View)[])
    parsed[key] = parameters.get(key) ?? DEFAULTS[key];
  return parsed;
}

function link(shown: View): string {
  const parameters = new URLSearchParams();
  for (const key of Object.keys(DEFAULTS) as (keyof View)[]) {
    if (shown[key] !== DEFAULTS[key]) parameters.set(key, shown[key]);
  }
  return parameters.size > 0 ? `?${String(parameters).replaceAll("%3A", ":")}` : "./";
}
