import type { ComponentChildren } from "preact";
import { useId, useLayoutEffect, useRef } from "preact/hooks";
import { Button } from "./Button";
import styles from "./Parts.module.css";

interface DialogProps {
  title: string;
  width?: number;
  onClose(): void;
  children: ComponentChildren;
}

/** A modal dialog that is open as long as it is rendered. */
export function Dialog({ title, width, onClose, children }: DialogProps) {
  const id = useId();
  const dialog = useRef<HTMLDialogElement>(null);

  useLayoutEffect(() => {
    const opener = document.activeElement as HTMLElement | null;
    dialog.current?.showModal();
    dialog.current?.querySelector("input")?.focus();
    return () => queueMicrotask(() => opener?.focus());
  }, []);

  return (
    <dialog
      ref={dialog}
      class={styles.dialog}
      style={{ "--width": width && `${width}px` }}
      aria-labelledby={id}
      onClose={onClose}
    >
      <div class="down">
        <div class="across">
          <h2 id={id} class="grow">
            {title}
          </h2>
          <Button kind="quiet" icon="close" label="Close" onClick={onClose} />
        </div>
        {children}
      </div>
    </dialog>
  );
}
