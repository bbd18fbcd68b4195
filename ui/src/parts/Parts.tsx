// Small elements that many pages use.

import type { ComponentChildren, ComponentProps } from "preact";
import { linkTo, run, type View } from "../state/view";
import { Button } from "./Button";
import styles from "./Parts.module.css";
import { copy } from "./Toast";

type Children = { children: ComponentChildren };

/** A real link to another view, so that it also opens in a new tab. */
export function Link({ to, ...rest }: { to: Partial<View> } & Omit<ComponentProps<"a">, "href" | "role">) {
  function follow(event: MouseEvent) {
    if (event.ctrlKey || event.metaKey || event.shiftKey || event.altKey) return;
    event.preventDefault();
    run(to);
  }
  return <a href={linkTo(to)} onClick={follow} {...rest} />;
}

export function CodeBlock({ name, text }: { name: string; text: string }) {
  return (
    <div class={styles.code}>
      <pre>{text}</pre>
      <Button isSmall kind="quiet" icon="copy" label={`Copy ${name}`} onClick={() => copy(text, name)} />
    </div>
  );
}

/** Stands where results would be. */
export function Notice({ title, children }: { title: string } & Children) {
  return (
    <div class={`down ${styles.notice}`}>
      <h2>{title}</h2>
      {children}
    </div>
  );
}

function Labelled({ label, children }: { label: string } & Children) {
  return (
    // biome-ignore lint/a11y/noLabelWithoutControl: the control is the child
    <label class={styles.labelled}>
      <span class="muted">{label}</span>
      {children}
    </label>
  );
}

interface TextFieldProps {
  label: string;
  value: string;
  onChange(value: string): void;
  type?: "text" | "password" | "number";
  placeholder?: string;
  autocomplete?: string;
  required?: boolean;
}

export function TextField({ label, onChange, type = "text", ...rest }: TextFieldProps) {
  return (
    <Labelled label={label}>
      <input
        type={type as "text"}
        step="any"
        spellcheck={false}
        onInput={(event) => onChange(event.currentTarget.value)}
        {...rest}
      />
    </Labelled>
  );
}

interface ChoiceProps<T> {
  label: string;
  value: T;
  /** The text of each value. */
  options: [T, string][];
  onChange(value: T): void;
}

export function Choice<T extends string>({ label, value, options, onChange }: ChoiceProps<T>) {
  return (
    <Labelled label={label}>
      <select value={value} onChange={(event) => onChange(event.currentTarget.value as T)}>
        {options.map(([option, text]) => (
          <option key={option} value={option}>
            {text}
          </option>
        ))}
      </select>
    </Labelled>
  );
}

/** A bar for a share between 0 and 1. A text beside it must say the same. */
export function Meter({ share, tone = "good" }: { share: number; tone?: string }) {
  return (
    <span class={styles.meter} data-tone={tone}>
      <span style={{ width: share > 0 ? `max(2px, ${Math.min(share, 1) * 100}%)` : "0" }} />
    </span>
  );
}

/** A word with a square of colour before it. */
export function Badge({ tone, colour, children }: { tone?: string; colour?: string } & Children) {
  return (
    <span class={styles.badge} data-tone={tone} style={{ "--bar": colour }}>
      {children}
    </span>
  );
}
