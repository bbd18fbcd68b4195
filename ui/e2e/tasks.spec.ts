// Ten everyday tasks on the demo. Each starts at the first view, and may take only so many interactions.

import type { Page } from "@playwright/test";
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

/** Counts what the browser sees: each click, drag, shortcut, and run of typed text. Scrolling is free. */
async function countInteractions(page: Page) {
  await page.evaluate(() => {
    let isTyping = false;
    const count = (event: Event) => {
      const types =
        event instanceof KeyboardEvent &&
        event.key.length === 1 &&
        (event.composedPath()[0] as HTMLElement).isContentEditable;
      if (!(types && isTyping))
        document.body.dataset.interactions = String(Number(document.body.dataset.interactions) + 1);
      isTyping = types;
    };
    document.body.dataset.interactions = "0";
    addEventListener("pointerdown", count, true);
    addEventListener("keydown", count, true);
  });
}

async function expectDoneIn(page: Page, interactions: number) {
  await expect(page.locator("body")).toHaveAttribute("data-interactions", String(interactions));
  await settled(page);
  await expectAccessible(page);
}

async function column(page: Page, index: number): Promise<string[]> {
  const texts = await rows(page).locator(`> span:nth-child(${index})`).allTextContents();
  return [...new Set(texts.map((text) => text.trim()))];
}

const paymentRow = (page: Page) =>
  rows(page)
    .filter({ hasText: /payments.*version=2\.3\.7/ })
    .first();

/** The demo's requests are random, so the first screen may have no payment. */
async function openPayment(page: Page) {
  const list = page.getByRole("listbox", { name: "Lines" });
  const findOrScroll = async () => {
    const found = await paymentRow(page).count();
    if (found === 0) await list.evaluate((element) => element.scrollBy(0, 480));
    return found;
  };
  await expect.poll(findOrScroll, { intervals: [500] }).toBe(1);
  await paymentRow(page).click();
}

test.beforeEach(async ({ page, demo }) => {
  await explore(page, demo);
  await countInteractions(page);
});

test("the first view has 27 rows, a histogram, the services and a focused editor", async ({ page }) => {
  await expect(rows(page).nth(26)).toBeInViewport({ ratio: 1 });
  await expect(page.getByRole("img", { name: /The highest bar/ })).toBeVisible();
  await expect(panel(page, "Fields").getByRole("button", { name: /^payments/ })).toBeVisible();
  await expect(editor(page)).toBeFocused();
  await expectDoneIn(page, 0);
});

test("find an id, also where it is only metadata", async ({ page, demo }) => {
  const answer = await fetch(`${demo.url}/larch/api/v1/rows?limit=20&query={service_name="payments"}`);
  const id = (await answer.json()).data.rows.at(-1).metadata.trace_id;
  await page.keyboard.type(id);
  await page.keyboard.press("Enter");
  await expect(editor(page)).toContainText('{service_name=~".+"}');
  await expect.poll(() => rows(page).count()).toBeLessThan(20);
  expect(await column(page, 3)).toEqual(expect.arrayContaining(["gateway", "checkout", "payments"]));
  await expect(rows(page).filter({ hasText: "gateway" })).not.toContainText(id);
  await expectDoneIn(page, 2);
});

test("show one service", async ({ page }) => {
  await panel(page, "Fields")
    .getByRole("button", { name: /^payments/ })
    .click();
  await expect.poll(() => column(page, 3)).toEqual(["payments"]);
  await expect(editor(page)).toHaveText('{service_name="payments"}');
  await expectDoneIn(page, 1);
  await page.goBack();
  await expect.poll(() => column(page, 3)).toContain("gateway");
});

test("show only errors", async ({ page }) => {
  await page
    .getByRole("region", { name: "Lines over time" })
    .getByRole("button", { name: /^error/ })
    .click();
  await expect.poll(() => column(page, 2)).toEqual(["error"]);
  await expectDoneIn(page, 1);
});

test("exclude a row's value", async ({ page }) => {
  await openPayment(page);
  await page.getByRole("button", { name: "Exclude version" }).click();
  await expect(editor(page)).toHaveText('{service_name=~".+"} | json | version!="2.3.7"');
  await expect(paymentRow(page)).toBeHidden();
  expect(await column(page, 3)).toContain("gateway");
  await expect(page.getByRole("img", { name: /The highest bar/ })).toBeVisible();
  await expectDoneIn(page, 2);
});

test("show a field in every row", async ({ page }) => {
  await openPayment(page);
  await panel(page, "Details").getByRole("button", { name: "Column version" }).click();
  await expect.poll(() => column(page, 4)).toContain("2.3.7");
  expect(parameter(page, "columns")).toBe("service_name,version");
  await expectDoneIn(page, 2);
});

test("read the surrounding lines beside the results", async ({ page }) => {
  await openPayment(page);
  const lines = page.getByRole("region", { name: "Surrounding lines" }).getByRole("listitem");
  await expect.poll(() => lines.count()).toBeGreaterThan(20);
  await expect(lines.and(page.locator("[aria-current]"))).toBeInViewport();
  await expect(paymentRow(page)).toBeInViewport();
  await expectDoneIn(page, 1);
});

test("see a field's top values over the whole range", async ({ page }) => {
  await panel(page, "Fields").getByRole("button", { name: "version", exact: true }).click();
  // The incident is older than all loaded rows.
  await expect(panel(page, "Fields").getByRole("button", { name: /^2\.4\.0 \d\d\d/ })).toBeVisible();
  await expectDoneIn(page, 1);
});

test("read beyond the first rows", async ({ page }) => {
  await expect(rows(page).first()).toHaveAttribute("aria-setsize", "200");
  await rows(page).first().hover();
  await page.mouse.wheel(0, 4000);
  await expect(rows(page).first()).toHaveAttribute("aria-setsize", "400");
  await expectDoneIn(page, 0);
});

test("link to one row", async ({ page }) => {
  await rows(page).first().hover();
  await page.mouse.wheel(0, 4000);
  await expect(rows(page).first()).toHaveAttribute("aria-setsize", "400");
  await page.mouse.wheel(0, 2000);
  const row = rows(page).and(page.locator("[aria-posinset='260']"));
  const text = (await row.textContent()) ?? "";
  await row.click();
  await page.getByRole("button", { name: "Copy a link to this line" }).click();
  await expect(page.getByText("Copied a link")).toBeVisible();
  await expectDoneIn(page, 2);

  await page.goto(await clipboard(page));
  expect(parameter(page, "to")).toMatch(/^\d{4}-.*Z$/);
  const opened = page.getByRole("option", { selected: true }).and(rows(page));
  await expect(opened).toHaveText(text);
  await expect(opened).toBeInViewport();
  await expect(panel(page, "Details")).toContainText(text.slice(0, 12));
});

test("find the cause of a spike", async ({ page }) => {
  await dragOverIncident(page);
  await page.getByRole("button", { name: "Compare" }).click();
  const first = panel(page, "Compare").getByRole("listitem").locator("code");
  await expect(first.first()).toBeVisible();
  expect((await first.allTextContents()).slice(0, 6)).toContain("version=2.4.0");
  await expectDoneIn(page, 2);
});

test("zoom", async ({ page }) => {
  await dragOverIncident(page);
  const minutes =
    (Date.parse(parameter(page, "to") ?? "") - Date.parse(parameter(page, "from") ?? "")) / 60_000;
  expect(minutes).toBeGreaterThan(2);
  expect(minutes).toBeLessThan(5);
  await expectDoneIn(page, 1);
  await page.goBack();
  await expect(page.getByRole("button", { name: "Last 15 minutes" })).toBeVisible();
});

test("follow new lines", async ({ page }) => {
  await page.getByRole("button", { name: "Live" }).click();
  await expect(page.getByText("Following new lines")).toBeVisible();
  await expect(rows(page).first()).not.toHaveText((await rows(page).first().textContent()) ?? "");
  await expectDoneIn(page, 1);
});

test("export", async ({ page }) => {
  const status =
    (await page
      .getByRole("status")
      .filter({ hasText: /of [\d,]+ lines/ })
      .textContent()) ?? "";
  await page.getByRole("button", { name: "Export" }).click();
  const download = page.waitForEvent("download");
  await page.getByRole("button", { name: "JSON lines" }).click();
  const text = Buffer.concat(await (await (await download).createReadStream()).toArray()).toString();
  const lines = text.trimEnd().split("\n");
  // The demo may still have been pushing the last second of the range when the histogram counted it.
  const counted = Number(/of ([\d,]+)/.exec(status)?.[1]?.replaceAll(",", ""));
  expect(lines.length).toBeGreaterThanOrEqual(counted);
  expect(new Set(lines).size).toBe(lines.length);
  expect(Object.keys(JSON.parse(lines[0] ?? ""))).toEqual(["timestamp", "labels", "metadata", "line"]);
  await expectDoneIn(page, 2);
});

/** The histogram shows 15 minutes, and its description names the time of the highest bar. */
async function dragOverIncident(page: Page) {
  const chart = page.getByRole("img", { name: /The highest bar/ });
  const peak = Date.parse(`${/at (.*)\.$/.exec((await chart.getAttribute("aria-label")) ?? "")?.[1]}Z`);
  const box = await chart.locator("> div").last().boundingBox();
  if (!box) throw new Error("the histogram is not visible");
  const x = (time: number) => box.x + box.width * (1 - (Date.now() - time) / (15 * 60_000));
  await page.mouse.move(x(peak - 90_000), box.y + 30);
  await page.mouse.down();
  await page.mouse.move(x(peak + 90_000), box.y + 30, { steps: 3 });
  await page.mouse.up();
  await expect(page).toHaveURL(/baseline=/);
}
