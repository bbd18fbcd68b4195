// Short messages at the bottom of the window, and the clipboard.

import { signal } from "@preact/signals";
import { useLayoutEffect, useRef } from "preact/hooks";
import { SECOND } from "../time/range";
import styles from "./Parts.module.css";

/** Long enough to read two lines. */
const SHOWN_FOR = 5 * SECOND;

const toast = signal<{ text: string; cancel?: () => void } | undefined>(undefined);
let timer: ReturnType<typeof setTimeout>;

/** A message with `cancel` stays until the next one. An empty text removes the message. */
export function say(text: string, cancel?: () => void) {
  clearTimeout(timer);
  toast.value = text ? { text, cancel } : undefined;
  if (cancel) return;
  timer = setTimeout(() => {
    toast.value = undefined;
  }, SHOWN_FOR);
}

export async function copy(text: string, name: string) {
  try {
    await navigator.clipboard.writeText(text);
  } catch {
    if (!copyWithoutPermission(text))
      return say("The browser forbids copying. Select the text, and press Ctrl+C.");
  }
  say(`Copied ${name}`);
}

/** Pages that come without TLS have no `navigator.clipboard`. */
function copyWithoutPermission(text: string): boolean {
  const fill = (event: ClipboardEvent) => {
    event.clipboardData?.setData("text/plain", text);
    event.preventDefault();
  };
  document.addEventListener("copy", fill);
  const isCopied = document.execCommand("copy");
  document.removeEventListener("copy", fill);
  return isCopied;
}

export function Toast() {
  const element = useRef<HTMLDivElement>(null);
  const shown = toast.value;
  // As a popover, it lies above dialogs too.
  useLayoutEffect(() => element.current?.showPopover(), [shown]);
  return (
    <div role="status">
      {shown && (
        <div ref={element} popover="manual" class={styles.toast}>
          {shown.text}
          {shown.cancel && (
            <button type="button" onClick={shown.cancel}>
              Cancel
            </button>
          )}
        </div>
      )}
    </div>
  );
}
