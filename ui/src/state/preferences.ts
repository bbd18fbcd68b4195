// Choices that stay in this browser, and are no part of a shared view.

import { computed, effect, type Signal, signal } from "@preact/signals";

export interface SavedQuery {
  tenant: string;
  name: string;
  query: string;
}

/** Enough for a day of work, and small beside the 5 MB that browsers allow. */
const HISTORY_LENGTH = 100;

export const theme = stored<"system" | "light" | "dark">("theme", "system");
export const isUtc = stored("utc", false);
export const wrapsLines = stored("wrap", false);
export const detailsWidth = stored("details-width", 420);
export const savedQueries = stored<SavedQuery[]>("saved", []);
/** Newest first. The name of an entry is its time. */
export const queryHistory = stored<SavedQuery[]>("history", []);
export const historyOwner = stored("history-owner", "");

export const isNarrow = mediaQuery("(width < 900px)");
const prefersDark = mediaQuery("(prefers-color-scheme: dark)");
export const isDark = computed(() => (theme.value === "system" ? prefersDark.value : theme.value === "dark"));

effect(() => {
  document.documentElement.dataset.theme = isDark.value ? "dark" : "light";
});

export function rememberQuery(tenant: string, query: string) {
  const others = queryHistory.value.filter((entry) => entry.tenant !== tenant || entry.query !== query);
  queryHistory.value = [{ tenant, query, name: new Date().toISOString() }, ...others].slice(
    0,
    HISTORY_LENGTH,
  );
}

/** All tabs share the value. If the browser forbids storage, it lasts until the page is closed. */
function stored<T>(name: string, fallback: T): Signal<T> {
  const key = `larch.${name}`;
  const load = (): T => {
    try {
      const value = JSON.parse(localStorage.getItem(key) ?? "null");
      return value?.constructor === fallback?.constructor ? value : fallback;
    } catch {
      return fallback;
    }
  };
  const state = signal(load());
  addEventListener("storage", (event) => {
    if (event.key === key) state.value = load();
  });
  effect(() => {
    const text = JSON.stringify(state.value);
    try {
      localStorage.setItem(key, text);
    } catch {
      // The storage is full or forbidden.
    }
  });
  return state;
}

function mediaQuery(query: string): Signal<boolean> {
  const list = matchMedia(query);
  const matches = signal(list.matches);
  list.addEventListener("change", () => {
    matches.value = list.matches;
  });
  return matches;
}
