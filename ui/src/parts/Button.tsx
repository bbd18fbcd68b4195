import type { ComponentProps } from "preact";
import styles from "./Parts.module.css";

/** Paths on a grid of 16 by 16. */
const ICONS = {
  bell: "M3 11.5h10c-1-1-1.5-2-1.5-5a3.5 3.5 0 0 0-7 0c0 3-.5 4-1.5 5zM7 14h2",
  bookmark: "M4 2.5h8v11l-4-3-4 3z",
  bulb: "M6 11.5c0-2-2-2.5-2-5a4 4 0 0 1 8 0c0 2.5-2 3-2 5zM6.5 14h3",
  clock: "M8 2a6 6 0 1 0 0 12A6 6 0 0 0 8 2zM8 5v3l2 1.5",
  close: "M4 4l8 8M12 4l-8 8",
  column: "M2.5 3h11v10h-11zM6 3v10M10 3v10",
  copy: "M5.5 5.5h8v8h-8zM2.5 10.5v-8h8",
  down: "M4 6l4 4 4-4",
  download: "M8 2.5v8M5 7.5l3 3 3-3M3 13.5h10",
  filter: "M2.5 4h11M4.5 8h7M6.5 12h3",
  help: "M5.5 5.5a2.5 2.5 0 1 1 3.5 2.3c-.7.4-1 .8-1 1.7M8 12.5v.1",
  left: "M10 4L6 8l4 4",
  link: "M6.5 9.5l3-3M7 4.5l1-1a3.2 3.2 0 0 1 4.5 4.5l-1 1M9 11.5l-1 1A3.2 3.2 0 0 1 3.5 8l1-1",
  minus: "M3.5 8h9",
  pause: "M5.5 3.5v9M10.5 3.5v9",
  play: "M5 3l8 5-8 5z",
  plus: "M3.5 8h9M8 3.5v9",
  right: "M6 4l4 4-4 4",
  settings: "M2.5 5h6M12.5 5h1M2.5 11h1M7.5 11h6M10.5 3v4M5.5 9v4",
  up: "M4 10l4-4 4 4",
  wrap: "M2.5 4h11M2.5 8h9a2 2 0 0 1 0 4h-4M9 10.5L7.5 12 9 13.5M2.5 12h2",
};

type IconName = keyof typeof ICONS;

export type ButtonProps = ComponentProps<"button"> & {
  kind?: "primary" | "quiet";
  icon?: IconName;
  /** The name of a button that shows only an icon. */
  label?: string;
  isSmall?: boolean;
};

export function Button({
  kind,
  icon,
  label,
  isSmall,
  children,
  class: className = "",
  ...rest
}: ButtonProps) {
  return (
    <button
      type="button"
      class={`${styles.button} ${className}`}
      data-kind={kind}
      data-small={isSmall || undefined}
      data-icon-only={!children || undefined}
      aria-label={label}
      title={label}
      {...rest}
    >
      {icon && <Icon name={icon} />}
      {children}
    </button>
  );
}

export function Icon({ name }: { name: IconName }) {
  return (
    <svg class={styles.icon} viewBox="0 0 16 16" aria-hidden="true">
      <path d={ICONS[name]} />
    </svg>
  );
}
