// The panel right of the rows. On a narrow screen it covers them.

import type { ComponentChildren } from "preact";
import { useLayoutEffect, useRef } from "preact/hooks";
import { Button } from "../parts/Button";
import { detailsWidth, isNarrow } from "../state/preferences";
import styles from "./Panels.module.css";

/** In pixels. The style sheet also keeps room for the rows. */
const WIDTH = { least: 320, most: 1200, step: 40 };

interface SidePanelProps {
  name: string;
  heading: ComponentChildren;
  onClose(): void;
  children: ComponentChildren;
}

export function SidePanel({ name, heading, onClose, children }: SidePanelProps) {
  const panel = useRef<HTMLElement>(null);
  useLayoutEffect(() => {
    if (isNarrow.peek()) panel.current?.focus();
  }, []);

  function resize(width: number) {
    detailsWidth.value = Math.round(Math.max(WIDTH.least, Math.min(width, WIDTH.most)));
  }
  function onPointerMove(event: PointerEvent) {
    if ((event.currentTarget as HTMLElement).hasPointerCapture(event.pointerId))
      resize(innerWidth - event.clientX);
  }
  function onKeyDown({ key }: KeyboardEvent) {
    resize(detailsWidth.value + WIDTH.step * ({ ArrowLeft: 1, ArrowRight: -1 }[key] ?? 0));
  }

  return (
    <aside
      ref={panel}
      class={styles.panel}
      style={{ "--width": `${detailsWidth.value}px` }}
      aria-label={name}
      tabIndex={-1}
    >
      <div class={styles.heading}>
        {heading}
        <Button isSmall kind="quiet" icon="close" label="Close (Esc)" onClick={onClose} />
      </div>
      {children}
      <hr
        class={styles.handle}
        aria-label="Width of the panel"
        aria-orientation="vertical"
        aria-valuemin={WIDTH.least}
        aria-valuemax={WIDTH.most}
        aria-valuenow={detailsWidth.value}
        tabIndex={0}
        onPointerDown={(event) => event.currentTarget.setPointerCapture(event.pointerId)}
        onPointerMove={onPointerMove}
        onKeyDown={onKeyDown}
      />
    </aside>
  );
}
