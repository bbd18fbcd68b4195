// The pages beside Explore.

import { editor, expect, expectAccessible, explore, pushAll, rows, test } from "./fixtures";

test("Patterns puts what is new first, and leads to its lines", async ({ page, demo }) => {
  await page.goto(`${demo.url}/ui/?page=patterns`);
  const patterns = page.getByRole("list", { name: "Patterns" }).getByRole("listitem");
  await expect(patterns.first()).toContainText(/^New.*could not be decrypted/);
  await expect(patterns.last()).not.toContainText("New");
  await expectAccessible(page);
  await patterns.first().getByRole("link").click();
  await expect(rows(page).first()).toContainText("could not be decrypted");
});

test("Alerts shows the state, the history and the query", async ({ page, demo }) => {
  await page.goto(`${demo.url}/ui/?page=alerts`);
  await page.getByRole("button", { name: /firing PaymentErrors/ }).click();
  await expect(page.getByRole("figure", { name: "History" })).toContainText("firing");
  await expectAccessible(page);
  await page.getByRole("link", { name: "Show the lines" }).click();
  await expect(editor(page)).toContainText("payments");
  await expect(rows(page).first()).toBeVisible();
});

test("a query becomes an alert, with a preview of when it would have fired", async ({ page, server }) => {
  await server.start(["-ruler.evaluation-interval=1s"]);
  const burst = (minutes: number) => [1, 2, 3].map((n) => ({ line: `boom ${n}`, age: minutes * 60_000 }));
  await pushAll(server, { app: "shop" }, [
    ...burst(45),
    { line: "boom alone", age: 25 * 60_000 },
    ...burst(2),
  ]);
  await explore(page, server, { q: '{app="shop"} |= "boom"' });
  const create = async () => {
    await page.getByRole("button", { name: "Create alert" }).click();
    await page.getByLabel("Name", { exact: true }).fill("Boom");
    await expect(page.getByRole("dialog")).toContainText("would have fired 3 times");
    await page.getByLabel("Threshold").fill("2");
    await expect(page.getByRole("dialog")).toContainText("would have fired 2 times");
  };
  await create();
  await expectAccessible(page);
  await page.getByRole("button", { name: "Create", exact: true }).click();
  await expect(page.getByRole("dialog")).toBeHidden();
  await create();
  await page.getByRole("button", { name: "Create", exact: true }).click();
  await expect(page.getByRole("alert")).toContainText("already has a group Boom");
  await page.keyboard.press("Escape");

  await page.getByRole("link", { name: "Alerts" }).click();
  await page.getByRole("button", { name: /firing Boom/ }).click();
  await expect(page.getByText("set ruler.alert_history")).toBeVisible();
  await page.getByRole("button", { name: "Delete the group" }).click();
  await page.getByRole("button", { name: "Delete", exact: true }).click();
  await expect(page.getByRole("heading", { name: "No rules yet" })).toBeVisible();
});

test("Tenants shows limits, refusals and usage, and switches the tenant", async ({ page, server }) => {
  await server.start(["-auth-enabled=true", "-limits-config.max-line-size=100"]);
  const of = (tenant: string) => ({ "X-Scope-OrgID": tenant });
  await pushAll(server, { app: "ledger" }, [{ line: "a line of the bank" }], of("bank"));
  await pushAll(server, { app: "cart" }, [{ line: "a line of the shop" }], of("shop"));
  expect((await server.push({ app: "cart" }, [{ line: "x".repeat(200) }], of("shop"))).status).toBe(400);
  await explore(page, server);
  await expect(rows(page)).toHaveText([/of the bank/]);
  await page.getByRole("button", { name: "Tenant: bank" }).click();
  await page.getByRole("button", { name: "shop" }).click();
  await expect(rows(page)).toHaveText([/of the shop/]);

  await page.getByRole("link", { name: "Tenants" }).click();
  await expect(page.getByRole("region", { name: "Limits of shop" })).toContainText(
    /Active streams1of [\d,]+/,
  );
  await expect(page.getByRole("row", { name: /^line_too_long 1 .*max entry size/ })).toBeVisible();
  await expect(page.getByRole("figure", { name: "Usage by service" })).toContainText("cart");
  await expect(page.getByRole("figure", { name: "Usage by tenant" })).toContainText(/shop.*bank/);
  await expectAccessible(page);
});

test("Cluster replaces the status pages, and says whether a process may stop", async ({ page, demo }) => {
  await page.goto(`${demo.url}/ring`);
  await expect(page.getByRole("region", { name: "Cluster" })).toContainText("1 of 1");
  await expect(page.getByRole("row", { name: /active .*ingester.* 100%.* No / })).toBeVisible();
  await expectAccessible(page);
});
