// Passes the error of a query from its results to the editor, which underlines the place.

import { signal } from "@preact/signals";
import { useEffect } from "preact/hooks";

export const failure = signal<{ query: string; text: string } | undefined>(undefined);

export function useFailureReport(query: string, error: unknown) {
  useEffect(() => {
    failure.value = error instanceof Error ? { query, text: error.message } : undefined;
  }, [query, error]);
}
