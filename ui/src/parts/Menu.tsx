// A button that opens a native popover.

import type { ComponentChildren } from "preact";
import { useId, useState } from "preact/hooks";
import { isNarrow } from "../state/preferences";
import { Button, type ButtonProps } from "./Button";
import styles from "./Parts.module.css";

/** The least distance from the edges of the window, in pixels. */
const MARGIN = 8;

type MenuProps = Omit<ButtonProps, "children"> & { text?: ComponentChildren; children: ComponentChildren };

/** The content exists only while the menu is open, so its forms start afresh. */
export function Menu({ text, children, ...button }: MenuProps) {
  const id = useId();
  const [isOpen, setOpen] = useState(false);

  function beforeToggle({ newState, currentTarget: popover }: ToggleEvent & { currentTarget: HTMLElement }) {
    setOpen(newState === "open");
    const opener = popover.previousElementSibling?.getBoundingClientRect();
    if (!opener) return;
    // It grows towards the middle of the window.
    const isLeft = opener.left + opener.right < innerWidth;
    const inset = isNarrow.value ? MARGIN : isLeft ? opener.left : innerWidth - opener.right;
    const top = opener.bottom + 4;
    popover.style.inset = isLeft ? `${top}px auto auto ${inset}px` : `${top}px ${inset}px auto auto`;
    popover.style.maxHeight = `${innerHeight - top - MARGIN}px`;
  }

  return (
    <>
      <Button popovertarget={id} {...button}>
        {text}
      </Button>
      {/* biome-ignore lint/a11y/noStaticElementInteractions: arrow keys only move between the buttons inside */}
      <div
        id={id}
        popover="auto"
        class={styles.popover}
        onBeforeToggle={beforeToggle}
        onToggle={(event) => event.currentTarget.querySelector<HTMLElement>("button, input, select")?.focus()}
        onKeyDown={moveFocus}
      >
        {isOpen && children}
      </div>
    </>
  );
}

interface ItemProps {
  onClick(): void;
  isChosen?: boolean;
  children: ComponentChildren;
}

export function MenuItem({ onClick, isChosen, children }: ItemProps) {
  function choose(event: Event) {
    closeMenu(event);
    onClick();
  }
  return (
    <button type="button" class={styles.item} aria-pressed={isChosen} onClick={choose}>
      {children}
    </button>
  );
}

/** Closes the menu in which the event happened. */
export function closeMenu(event: Event) {
  (event.target as HTMLElement).closest<HTMLElement>("[popover]")?.hidePopover();
}

function moveFocus(event: KeyboardEvent) {
  const step = { ArrowDown: 1, ArrowUp: -1 }[event.key];
  const items = [...(event.currentTarget as HTMLElement).querySelectorAll<HTMLElement>(`.${styles.item}`)];
  const index = items.indexOf(event.target as HTMLElement);
  if (!step || index < 0) return;
  event.preventDefault();
  items.at((index + step) % items.length)?.focus();
}
