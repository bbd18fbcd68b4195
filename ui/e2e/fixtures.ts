// The shared parts of all tests: servers, a page that must not report errors, and the check of accessibility.

import { readFileSync } from "node:fs";
import { createRequire } from "node:module";
import { test as base, expect, type Page } from "@playwright/test";
import type { AxeResults } from "axe-core";
import { type Entry, Server } from "./server";

export { expect };

const AXE = readFileSync(createRequire(import.meta.url).resolve("axe-core/axe.min.js"), "utf8");

/** `server` is not started yet. Each test gets a new `demo`, because its incident leaves the first view after minutes. */
export const test = base.extend<{ server: Server; demo: Server }>({
  // biome-ignore lint/correctness/noEmptyPattern: Playwright reads the needed fixtures from this pattern
  server: async ({}, use) => {
    const server = new Server();
    await use(server);
    await server.remove();
  },
  demo: async ({ server }, use) => use(await server.start(["-demo", "-log.level=info"])),
  page: async ({ page }, use) => {
    const faults: string[] = [];
    page.on("pageerror", (error) => faults.push(error.stack ?? error.message));
    page.on("console", (message) => {
      if (/Content Security Policy|Trusted/.test(message.text())) faults.push(message.text());
    });
    page.on("request", (request) => {
      if (!/^(blob:)?http:\/\/localhost:/.test(request.url()))
        faults.push(`external request to ${request.url()}`);
    });
    await use(page);
    expect(faults).toEqual([]);
  },
});

export function rows(page: Page) {
  return page.getByRole("listbox", { name: "Lines" }).getByRole("option");
}

export function editor(page: Page) {
  return page.locator(".cm-content");
}

export function panel(page: Page, name: string) {
  return page.getByRole("complementary", { name });
}

export function parameter(page: Page, name: string): string | null {
  return new URL(page.url()).searchParams.get(name);
}

export function clipboard(page: Page): Promise<string> {
  return page.evaluate(() => navigator.clipboard.readText());
}

/** Opens Explore, and waits until all of it is there. */
export async function explore(page: Page, server: Server, view: Record<string, string> = {}) {
  await page.goto(`${server.url}/ui/?${new URLSearchParams(view)}`);
  await expect(editor(page)).toBeVisible();
  await settled(page);
}

export async function settled(page: Page) {
  // One request starts when another ends, so the page must be idle in two frames.
  const isIdle = async () => {
    const isBusy = () => document.querySelector("[aria-busy=true]") !== null;
    if (isBusy()) return false;
    await new Promise((resolve) => requestAnimationFrame(() => requestAnimationFrame(resolve)));
    return !isBusy();
  };
  await expect.poll(() => page.evaluate(isIdle), { intervals: [100] }).toBe(true);
}

export async function pushAll(
  server: Server,
  labels: Record<string, string>,
  entries: Entry[],
  headers = {},
) {
  expect(await server.push(labels, entries, headers)).toEqual({ status: 204, text: "" });
}

/** Runs axe on the page as it is, in both themes. */
export async function expectAccessible(page: Page) {
  await page.evaluate(`window.axe || (() => { ${AXE} })()`);
  for (const colorScheme of ["dark", "light"] as const) {
    await page.emulateMedia({ colorScheme });
    await expect(page.locator("html")).toHaveAttribute("data-theme", colorScheme);
    const { violations } = await page.evaluate<AxeResults>(
      "axe.run({ resultTypes: ['violations'], preload: false })",
    );
    const found = violations.map(
      ({ id, nodes }) => `${colorScheme}: ${id}: ${nodes[0]?.html} ${nodes[0]?.failureSummary}`,
    );
    expect(found).toEqual([]);
  }
}
