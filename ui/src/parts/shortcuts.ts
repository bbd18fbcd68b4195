import { useLayoutEffect } from "preact/hooks";

/** Handles single keys anywhere on the page, except while the user types. The browser's shortcuts stay its own. */
export function useShortcuts(actions: Record<string, (() => void) | undefined>) {
  useLayoutEffect(() => {
    function handle(event: KeyboardEvent) {
      const target = event.composedPath()[0] as HTMLElement;
      const isTyping = target.isContentEditable || target.matches?.("input, textarea, select");
      // AltGr, which many keyboards need for brackets, counts as Ctrl and Alt together.
      const isBrowsers = event.metaKey || event.ctrlKey !== event.altKey;
      const isCovered = document.querySelector("dialog[open], [popover=auto]:popover-open");
      const action = actions[event.key];
      if (!action || isTyping || isBrowsers || isCovered || event.defaultPrevented) return;
      event.preventDefault();
      action();
    }
    addEventListener("keydown", handle);
    return () => removeEventListener("keydown", handle);
  });
}
