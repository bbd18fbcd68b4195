// The bar at the top: pages, tenant, and the user's settings.

import { useState } from "preact/hooks";
import styles from "./App.module.css";
import { Button, Icon } from "./parts/Button";
import { closeMenu, Menu, MenuItem } from "./parts/Menu";
import { Choice, Link, TextField } from "./parts/Parts";
import { Problem } from "./parts/Problem";
import { useShortcuts } from "./parts/shortcuts";
import { isNarrow, isUtc, theme } from "./state/preferences";
import { useAction } from "./state/resource";
import { loadTenants, may, principal, signOut, tenant, tenants } from "./state/session";
import { run, view } from "./state/view";

/** More tenants are found by typing. */
const LISTED_TENANTS = 30;

export const PAGES = {
  explore: { title: "Explore", needsTenant: true, isAllowed: () => may("read") },
  patterns: { title: "Patterns", needsTenant: true, isAllowed: () => may("read") },
  alerts: { title: "Alerts", needsTenant: true, isAllowed: () => may("rules", "whole") },
  tenants: { title: "Tenants", needsTenant: false, isAllowed: () => may("read", "whole") || may("monitor") },
  cluster: { title: "Cluster", needsTenant: false, isAllowed: () => may("monitor") },
} as const;

type Page = keyof typeof PAGES;

/** The page of the view, or else the first that the caller may use. */
export function shownPage(): Page | undefined {
  const allowed = allowedPages();
  return allowed.find((page) => page === view.value.page) ?? allowed[0];
}

function allowedPages(): Page[] {
  return (Object.keys(PAGES) as Page[]).filter((page) => PAGES[page].isAllowed());
}

export function Navigation({ onHelp }: { onHelp(): void }) {
  const allowed = allowedPages();
  const shown = shownPage();
  useShortcuts(Object.fromEntries(allowed.map((page, index) => [index + 1, () => run({ page })])));
  return (
    <header class={styles.navigation}>
      <a href="./" class={styles.brand}>
        <img src="icon.svg" width={20} height={20} alt="" />
        <span class={isNarrow.value ? "unseen" : undefined}>Larch</span>
      </a>
      <nav aria-label="Pages">
        {isNarrow.value ? (
          <Menu style={{ margin: "auto 0" }} text={<MenuTitle text={shown ? PAGES[shown].title : "Pages"} />}>
            {allowed.map((page) => (
              <MenuItem key={page} isChosen={page === shown} onClick={() => run({ page })}>
                {PAGES[page].title}
              </MenuItem>
            ))}
          </Menu>
        ) : (
          allowed.map((page) => (
            <Link key={page} to={{ page }} aria-current={page === shown ? "page" : undefined}>
              {PAGES[page].title}
            </Link>
          ))
        )}
      </nav>
      {principal.value?.multi_tenant && <TenantMenu />}
      <Button id="help" kind="quiet" icon="help" label="Help (?)" onClick={onHelp} />
      <Settings />
    </header>
  );
}

function MenuTitle({ text }: { text: string }) {
  return (
    <>
      <span class="cut">{text}</span>
      <Icon name="down" />
    </>
  );
}

function TenantMenu() {
  const [typed, setTyped] = useState("");
  const { tenants: all = [], any = true } = tenants.value ?? {};
  const matching = all.filter((name) => name.toLowerCase().includes(typed.toLowerCase()));

  function choose(name: string) {
    setTyped("");
    run({ tenant: name, service: "" });
  }
  function submit(event: Event) {
    event.preventDefault();
    closeMenu(event);
    choose(any || all.includes(typed) ? typed.trim() : (matching[0] ?? typed));
  }

  const name = tenant.value || "none";
  return (
    <Menu kind="quiet" label={`Tenant: ${name}`} text={<MenuTitle text={name} />} onClick={loadTenants}>
      <form class={styles.form} onSubmit={submit}>
        <TextField label="Tenant" value={typed} onChange={setTyped} required />
      </form>
      {matching.slice(0, LISTED_TENANTS).map((other) => (
        <MenuItem key={other} isChosen={other === tenant.value} onClick={() => choose(other)}>
          {other}
        </MenuItem>
      ))}
    </Menu>
  );
}

function Settings() {
  const caller = principal.value;
  const leave = useAction(signOut);
  const name = caller?.access_control && !isNarrow.value ? caller.name : "";
  return (
    <Menu
      kind="quiet"
      icon="settings"
      label={name ? `Settings of ${name}` : "Settings"}
      text={name && <span class="cut">{name}</span>}
    >
      <div class={`down ${styles.form}`}>
        <Choice
          label="Theme"
          value={theme.value}
          options={[
            ["system", "As the system"],
            ["light", "Light"],
            ["dark", "Dark"],
          ]}
          onChange={(value) => {
            theme.value = value;
          }}
        />
        <Choice
          label="Time zone"
          value={isUtc.value ? "utc" : "local"}
          options={[
            ["local", "As the system"],
            ["utc", "UTC"],
          ]}
          onChange={(value) => {
            isUtc.value = value === "utc";
          }}
        />
        {caller?.can_log_out && <Button onClick={leave.start}>Sign out {caller.name}</Button>}
        <Problem error={leave.error} />
      </div>
    </Menu>
  );
}
