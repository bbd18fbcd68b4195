// The frame around all pages.

import { useEffect, useErrorBoundary, useState } from "preact/hooks";
import styles from "./App.module.css";
import { isOnline } from "./api/http";
import { Explore } from "./explore/Explore";
import { submitted } from "./explore/search";
import { hasLoadFailed, loadTheRest, pages } from "./later";
import { Navigation, PAGES, shownPage } from "./Navigation";
import { Notice } from "./parts/Parts";
import { Problem } from "./parts/Problem";
import { useShortcuts } from "./parts/shortcuts";
import { say, Toast } from "./parts/Toast";
import { loadSession, principal, session, tenant, tenants } from "./state/session";
import { view } from "./state/view";

/** Explore loads the rest of the code after its first rows. If these are slow, the editor does not wait for them. */
const LOAD_DELAY = 400;

export function App() {
  const [showsHelp, setShowsHelp] = useState(false);
  const later = pages.value;
  const page = principal.value && shownPage();
  const title = page ? PAGES[page].title : "Larch";
  const q = submitted.value;
  const needsTheRest = session.value.state !== "loading" && page !== "explore";

  useShortcuts({ "?": () => setShowsHelp(true) });
  useEffect(() => {
    const timer = setTimeout(loadTheRest, needsTheRest ? 0 : LOAD_DELAY);
    return () => clearTimeout(timer);
  }, [needsTheRest]);
  const asked = view.value.page;
  useEffect(() => {
    if (page && page !== asked && asked !== "explore")
      say(`The page ${asked} is not open to you. An administrator can grant its role.`);
  }, [page, asked]);
  useEffect(() => {
    document.title = page ? `${(page === "explore" && q.slice(0, 80)) || title} – Larch` : title;
  }, [page, title, q]);

  return (
    <>
      {principal.value && <Navigation onHelp={() => setShowsHelp(true)} />}
      <main class={styles.main}>
        <h1 class="unseen">{title}</h1>
        <Connection />
        <Page />
      </main>
      {showsHelp && later && <later.Help onClose={() => setShowsHelp(false)} />}
      <Toast />
    </>
  );
}

function Connection() {
  if (isOnline.value && !hasLoadFailed.value) return null;
  return (
    <p role="alert" class={styles.connection}>
      {isOnline.value
        ? "A part of this page did not load. Reload it."
        : "The server does not answer. This page goes on by itself when it is back."}
    </p>
  );
}

function Page() {
  const current = session.value;
  const later = pages.value;
  const [crash] = useErrorBoundary();
  if (crash) {
    return (
      <Notice title="This page has a bug">
        <p>
          Please report it with this text: <code>{String(crash)}</code>. Then <a href="./">start again</a>.
        </p>
      </Notice>
    );
  }
  if (current.state === "failed") {
    return (
      <Notice title="Larch cannot tell who you are">
        <Problem error={current.error} retry={loadSession} />
      </Notice>
    );
  }
  if (current.state !== "signed in") return current.state === "signed out" && later ? <later.SignIn /> : null;

  const lacksTenant = current.principal.multi_tenant && !tenant.value;
  if (lacksTenant && !tenants.value) return null;
  const page = shownPage();
  if (!page) {
    return (
      <Notice title="Nothing here is open to you">
        <p>
          You are signed in as {current.principal.name}, without a role to read logs
          {tenant.value && ` of the tenant ${tenant.value}`}. Choose another tenant, or ask an administrator
          for the role read.
        </p>
      </Notice>
    );
  }
  if (lacksTenant && PAGES[page].needsTenant) return later ? <later.NoTenant /> : null;
  // Nothing of one tenant stays on the screen while the next one loads.
  if (page === "explore") return <Explore key={tenant.value} />;
  const Shown = later?.[PAGES[page].title];
  return Shown ? <Shown key={tenant.value} /> : null;
}
