// The rest of Explore, on the demo.

import { execFileSync } from "node:child_process";
import {
  clipboard,
  editor,
  expect,
  expectAccessible,
  explore,
  panel,
  parameter,
  rows,
  settled,
  test,
} from "./fixtures";

test("browsers at / arrive in the interface", async ({ page, demo }) => {
  await page.goto(demo.url);
  await expect(rows(page).first()).toBeVisible();
  expect(page.url()).toBe(`${demo.url}/ui/`);
});

test("the editor completes labels, values, fields and functions", async ({ page, demo }) => {
  await explore(page, demo);
  const accept = async (typed: string, option: RegExp) => {
    await page.keyboard.type(typed);
    await page.getByRole("listbox", { name: "Completions" }).getByRole("option", { name: option }).click();
  };
  await accept("count_o", /^count_over_time/);
  await accept("{serv", /^service_name/);
  await accept('="pay', /^payments/);
  await accept("} | vers", /^version/);
  await accept("=", /^2\.4\.0/);
  await accept(" [", /^5m/);
  await page.keyboard.type("])");
  await expect(editor(page)).toHaveText(
    'count_over_time({service_name="payments"} | json | version="2.4.0" [5m])',
  );
});

test("a mistake is underlined at its place, and the error says what to do", async ({ page, demo }) => {
  await explore(page, demo);
  await page.keyboard.insertText('{app="🙂"} | json | status ~ 3');
  await expect(page.locator(".mistake")).toHaveText("~");
  await page.keyboard.press("Enter");
  await expect(page.getByRole("alert")).toContainText(/col \d+.*Correct the query/);
  await expect(rows(page)).toHaveCount(0);
  await expectAccessible(page);
});

test("plain words search all services, and are marked", async ({ page, demo }) => {
  await explore(page, demo);
  await page.keyboard.type("Decrypted -zebra");
  await page.keyboard.press("Enter");
  await expect(editor(page)).toHaveText('{service_name=~".+"} |~ "(?i)Decrypted" !~ "(?i)zebra"');
  await expect(rows(page).first().locator("mark").first()).toHaveText("decrypted");
});

test("an id leads to its lines in all services", async ({ page, demo }) => {
  await explore(page, demo, { q: '{service_name="payments"} |= "decrypted"' });
  await rows(page).first().click();
  await panel(page, "Details").getByRole("link").first().click();
  await expect(rows(page).filter({ hasText: "order failed" })).toHaveCount(1);
  await expect(rows(page).filter({ hasText: "gateway" })).toHaveCount(1);
});

test("an empty result says what was searched, and offers a wider range", async ({ page, demo }) => {
  await explore(page, demo, { q: "decrypted", from: "now-1m" });
  await expect(page.getByRole("region", { name: "Lines", exact: true })).toContainText(
    /No lines match.*\(\?i\)decrypted/,
  );
  await expectAccessible(page);
  await page.getByRole("button", { name: "Last hour" }).click();
  await expect(rows(page).first()).toContainText("decrypted");
});

test("a metric query draws lines, bars and a table", async ({ page, demo }) => {
  await explore(page, demo, { q: 'sum by (service_name) (count_over_time({env="prod"} [5m]))' });
  await expect(page.getByRole("img", { name: /A chart of \d series/ })).toBeVisible();
  await page.getByRole("button", { name: "Bars" }).click();
  await page.getByRole("button", { name: "service_name=payments" }).click();
  await expect(page.getByRole("img", { name: /A chart of 1 series/ })).toBeVisible();
  await expectAccessible(page);
  await page.getByRole("button", { name: "Table" }).click();
  await expect(page.getByRole("row", { name: /^payments [\d,]+$/ })).toBeVisible();
  await page.getByRole("link", { name: "Show the log lines" }).click();
  await expect(editor(page)).toHaveText('{env="prod"}');
});

test("everything works by keyboard", async ({ page, demo }) => {
  await explore(page, demo);
  const press = async (...keys: string[]) => {
    for (const key of keys) await page.keyboard.press(key);
  };
  await press("Escape", "j", "j", "ArrowDown", "k", "Enter");
  await expect(rows(page).nth(1)).toHaveAttribute("aria-selected", "true");
  await press("Tab");
  await expect(page.getByRole("button", { name: "Copy the line" })).toBeFocused();
  await press("Escape", "?");
  await expect(page.getByRole("dialog", { name: "Help" })).toBeVisible();
  await expectAccessible(page);
  await press("Escape");
  await expect(page.getByRole("listbox", { name: "Lines" })).toBeFocused();
  await press("t");
  await expect(page.getByRole("button", { name: "Last 5 minutes" })).toBeFocused();
  await expectAccessible(page);
  await press("ArrowDown", "ArrowDown", "Enter");
  await expect(page).toHaveURL(/from=now-1h/);
  await press("+");
  await expect(page).toHaveURL(/baseline=/);
  await press("c");
  await expect(panel(page, "Compare")).toBeVisible();
  await press("/");
  await expect(editor(page)).toBeFocused();
  await press("Escape", "2");
  await expect(page.getByRole("list", { name: "Patterns" })).toBeVisible();
});

test("saved queries survive a reload, and combine", async ({ page, demo }) => {
  await explore(page, demo, { q: '{env="prod"} | detected_level="error"' });
  await page.getByRole("button", { name: "Saved" }).click();
  await page.getByLabel("Name for this query").fill("errors");
  await page.keyboard.press("Enter");
  await explore(page, demo);
  await page.keyboard.type('{service_name="checkout"}');
  await page.keyboard.press("Enter");
  await page.getByRole("button", { name: "Saved" }).click();
  await expect(page.getByRole("button", { name: /^\{service_name="checkout"\}/ })).toBeVisible();
  await expectAccessible(page);
  await page.getByRole("button", { name: "Add errors to the query" }).click();
  await expect(editor(page)).toHaveText('{service_name="checkout", env="prod"} | detected_level="error"');
});

test("copied commands and links have fixed times, and the command runs", async ({ page, demo }) => {
  await explore(page, demo, { q: `{service_name="payments"} |= "decrypted" != "it's $HOME"` });
  const copied = async (name: string) => {
    await page.getByRole("button", { name: "Share" }).click();
    await page.getByRole("button", { name }).click();
    return clipboard(page);
  };
  expect(await copied("Copy link")).toMatch(/from=\d{4}-.*Z&to=\d{4}-.*Z/);
  expect(parameter(page, "from")).toBeNull();
  expect(await copied("Copy as larchctl")).toMatch(
    /^larchctl query '\{service_name.*' --from \S+Z --to \S+Z --addr http:\S+\d$/,
  );
  const answer = execFileSync("sh", ["-c", await copied("Copy as curl")], { stdio: "pipe", maxBuffer: 1e8 });
  expect(JSON.parse(String(answer)).data.result[0].values[0][1]).toContain("decrypted");
});

test("Explain draws the funnel and the pieces, and gives advice", async ({ page, demo }) => {
  await fetch(`${demo.url}/flush/all`, { method: "POST" });
  await explore(page, demo, { q: '{env="prod"} |= "50"', from: "now-24h" });
  await page.getByRole("button", { name: "Explain" }).click();
  const dialog = page.getByRole("dialog");
  await expect(dialog).toContainText(/skips no chunks.*search for a longer text/);
  await expect(dialog.getByRole("listitem").filter({ hasText: "In the segments" })).toContainText(/[1-9]/);
  await expect(dialog.getByRole("heading", { name: /\d pieces?/ })).toBeVisible();
  await expectAccessible(page);
});

test("the live tail pauses on scroll, and counts the waiting lines", async ({ page, demo }) => {
  await explore(page, demo, { live: "1" });
  await rows(page).nth(20).hover();
  await page.mouse.wheel(0, 240);
  await expect(page.getByText(/^Paused/)).toBeVisible();
  const shown = await rows(page).allTextContents();
  await expect(page.getByText(/Paused\. \d\d+ lines are waiting/)).toBeVisible();
  expect((await rows(page).allTextContents()).slice(0, 30)).toEqual(shown.slice(0, 30));

  await rows(page).nth(15).click();
  await expect(panel(page, "Details").getByRole("heading", { name: "Metadata" })).toBeVisible();
  await page.getByRole("button", { name: "Resume" }).click();
  await expect(page.getByText("Following new lines")).toBeVisible();
  await expect(rows(page).first()).not.toHaveText(shown[0] ?? "");
});

test("at 360 px nothing overflows, and panels are drawers", async ({ page, demo }) => {
  await page.setViewportSize({ width: 360, height: 740 });
  const expectToFit = async () => {
    await settled(page);
    expect(await page.evaluate(() => document.documentElement.scrollWidth)).toBe(360);
    await expectAccessible(page);
  };
  await explore(page, demo);
  await expectToFit();
  await page.getByRole("button", { name: "Fields" }).click();
  await panel(page, "Fields")
    .getByRole("button", { name: /^payments/ })
    .click();
  await expect(panel(page, "Fields")).toBeHidden();
  await settled(page);
  await rows(page).first().click();
  await expect(panel(page, "Details")).toContainText("version");
  await expectToFit();
  for (const name of ["Patterns", "Alerts", "Tenants", "Cluster"]) {
    await page.goto(`${demo.url}/ui/?page=${name.toLowerCase()}`);
    await expect(page.getByRole("heading", { level: 2 }).first()).toBeVisible();
    await expectToFit();
  }
});

test("Include never widens the query, and works after stages that change the line", async ({
  page,
  demo,
}) => {
  await explore(page, demo, { q: '{service_name="payments"} | json | line_format "paid"' });
  await rows(page).first().click();
  await panel(page, "Details").getByRole("button", { name: "Include service_name" }).click();
  await panel(page, "Details").getByRole("button", { name: "Include version" }).click();
  await expect(editor(page)).toHaveText(
    /^\{service_name="payments"\} \| json \| version="[\d.]+" \| line_format "paid"$/,
  );
  await settled(page);
  await expect(rows(page).first()).toContainText("paid");
});

test("the newest lines show even if the browser's clock is behind", async ({ page, demo }) => {
  await page.clock.install({ time: Date.now() - 3_600_000 });
  await explore(page, demo);
  await page.getByRole("button", { name: "Share" }).click();
  await page.getByRole("button", { name: "Copy link" }).click();
  const end = Date.parse(new URL(await clipboard(page)).searchParams.get("to") ?? "");
  expect(Date.now() - end).toBeLessThan(300_000);
});

test("a field is found as the rows show it, and a click keeps what was typed", async ({ page, demo }) => {
  await explore(page, demo);
  await page.keyboard.press("?");
  await expect(page.getByRole("dialog", { name: "Help" })).toBeVisible();
  await page.keyboard.press("Escape");
  await editor(page).click();
  await page.keyboard.type("version=2.4.0");
  await page.getByRole("button", { name: /^error \d/ }).click();
  await expect(editor(page)).toContainText('| version="2.4.0" | detected_level="error"');
  await expect(rows(page).first()).toContainText(/error payments.*version=2\.4\.0/);
});

test("Grafana's variables for windows work", async ({ page, demo }) => {
  await explore(page, demo, { q: 'sum(count_over_time({env="prod"} [$__auto]))' });
  await expect(page.getByRole("img", { name: /A chart of 1 series/ })).toBeVisible();
});
