// The SQL mode of Explore.

import { readFileSync } from "node:fs";
import { resolve } from "node:path";
import type { Page } from "@playwright/test";
import { editor, expect, expectAccessible, explore, panel, parameter, pushAll, rows, test } from "./fixtures";
import type { Server } from "./server";

const ENGINE = process.env.LARCH_SQL_BINARY;

function tableRows(page: Page) {
  return page.getByRole("grid", { name: "Rows" }).getByRole("rowgroup").getByRole("row");
}

/** With `fill`, Chromium would copy the styles of the replaced text, which the content security policy reports. */
async function replaceText(page: Page, text: string) {
  await editor(page).press("ControlOrMeta+a");
  await page.keyboard.press("Backspace");
  await page.keyboard.insertText(text);
}

async function runStatement(page: Page, statement: string) {
  await replaceText(page, statement);
  await page.keyboard.press("ControlOrMeta+Enter");
}

/** Sixty orders in the last ten minutes. A third of them are of the plan `pro`. */
async function startShop(server: Server) {
  await server.start([`-sql.binary=${resolve(ENGINE ?? "")}`, "-ruler.evaluation-interval=1s"]);
  const orders = Array.from({ length: 60 }, (_, id) => ({
    line: JSON.stringify({ msg: `=order ${id}`, id, customer: { plan: id % 3 ? "free" : "pro" } }),
    age: id * 10_000,
  }));
  await pushAll(server, { app: "shop" }, orders);
  await pushAll(server, { app: "mail" }, [{ line: "sent" }]);
}

test("without the engine, SQL says how to get it, and a slow statement can be cancelled", async ({
  page,
  server,
}) => {
  await server.start();
  await explore(page, server);
  await page.getByRole("button", { name: "SQL", exact: true }).click();
  await expect(page.getByRole("heading", { name: "Ask with SQL" })).toBeVisible();
  await expectAccessible(page);

  // The first request never gets an answer. The server may find an engine beside its binary, so the second one is refused here.
  await page.route("**/api/v1/sql?*", (route) => route.fulfill({ status: 501 }));
  await page.route("**/api/v1/sql?*", () => {}, { times: 1 });
  const asked = page.waitForRequest("**/api/v1/sql?*");
  await page.getByRole("button", { name: "The newest lines" }).click();
  await asked;
  const aborted = page.waitForEvent("requestfailed", (request) => request.url().includes("/sql?"));
  await page.getByRole("button", { name: "Cancel" }).click();
  await aborted;
  await expect(page.getByRole("heading", { name: "The statement is cancelled" })).toBeVisible();
  await page.keyboard.press("Enter");
  await expect(page.getByText("cargo build --release -p larch-sql")).toBeVisible();
});

test.describe("with the engine", () => {
  test.skip(!ENGINE, "LARCH_SQL_BINARY does not name a larch-sql");

  test("a query becomes a statement, with suggestions, mistakes, charts and files", async ({
    page,
    server,
  }) => {
    await startShop(server);
    await explore(page, server, { q: '{app="shop"}' });
    await page.getByRole("button", { name: "SQL", exact: true }).click();
    await expect(editor(page)).toContainText(`logql('{app="shop"}')`);
    await expect(page.getByRole("grid")).toHaveAttribute("aria-rowcount", "61");
    for (const key of ["Escape", "End", "Enter"]) await page.keyboard.press(key);
    await expect(tableRows(page).last()).toBeInViewport();
    await expect(panel(page, "Row")).toContainText("=order 59");

    await runStatement(page, "SELECT app,\n  cout(*) FROM logs");
    await expect(page.getByRole("alert")).toContainText("line 2, column 3");
    await expect(page.locator(".mistake")).toHaveText("cout");

    await replaceText(page, "SELECT message FROM logs WHERE ");
    for (const [typed, suggested] of [
      ["cust", "customer.plan"],
      [" = 'p", "pro"],
    ]) {
      await page.keyboard.type(typed ?? "");
      await page.getByRole("option", { name: suggested }).click();
    }
    await expect(editor(page)).toHaveText("SELECT message FROM logs WHERE customer.plan = 'pro'");
    await page.keyboard.press("ControlOrMeta+Enter");
    await expect(tableRows(page)).toHaveCount(20);
    await page.getByRole("button", { name: "Export" }).click();
    const saved = page.waitForEvent("download");
    await page.getByRole("button", { name: "CSV" }).click();
    expect(readFileSync(await (await saved).path(), "utf8")).toMatch(/^message\r?\n('=order \d+\r?\n){20}$/);

    await runStatement(
      page,
      "SELECT customer.plan AS plan, count(*) AS n FROM logs GROUP BY plan ORDER BY n",
    );
    await expect(page.getByRole("figure").getByRole("listitem")).toHaveText(["NULL1", "pro20", "free40"]);
    await runStatement(page, "SELECT time(1m) AS t, app, count(*) AS n FROM logs GROUP BY t, app");
    await expect(page.getByRole("img", { name: "A chart of 2 series" })).toBeVisible();
    await tableRows(page).first().click();
    await expectAccessible(page);

    await page.getByRole("button", { name: "LogQL" }).click();
    await expect(rows(page).first()).toContainText("order 0");
  });

  test("a rule with SQL leads to its statement, and the time range narrows that", async ({
    page,
    server,
  }) => {
    await startShop(server);
    await pushAll(server, { app: "till" }, [{ line: "jammed", age: 30 * 60_000 }]);
    const sql =
      "SELECT count(*) AS value, max(line::text) AS annotation_line\nFROM logs WHERE app = 'till' AND timestamp > now() - 2h";
    const body = JSON.stringify({ name: "tills", rules: [{ alert: "Jam", sql }] });
    expect((await fetch(`${server.url}/loki/api/v1/rules/shop`, { method: "POST", body })).status).toBe(202);
    await page.goto(`${server.url}/ui/?page=alerts`);
    await page.getByRole("button", { name: /firing Jam/ }).click();
    await expect(page.getByRole("figure", { name: "Active alerts" })).toContainText("jammed");
    await page.getByRole("link", { name: "Run the statement" }).click();
    await expect(tableRows(page)).toHaveText(["1jammed"]);
    expect(parameter(page, "sql")).toBe(sql);

    await page.getByRole("button", { name: "Last 2 hours" }).click();
    await page.getByRole("button", { name: "Last 5 minutes" }).click();
    await expect(tableRows(page)).toHaveText(["0NULL"]);
    await page.getByRole("button", { name: "Widen the range" }).click();
    await page.reload();
    await expect(tableRows(page)).toHaveText(["1jammed"]);
  });
});
