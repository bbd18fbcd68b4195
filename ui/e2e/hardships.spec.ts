// Much data, hostile lines, and a server that goes away.

import { execFileSync } from "node:child_process";
import { clipboard, expect, expectAccessible, explore, panel, pushAll, rows, test } from "./fixtures";

test("an empty server shows a command, and its line appears by itself", async ({ page, server }) => {
  await explore(page, await server.start());
  await page.getByRole("button", { name: "Copy the command" }).click();
  await expectAccessible(page);
  execFileSync("sh", ["-c", await clipboard(page)], { stdio: "pipe" });
  await expect(rows(page)).toHaveText([/order 17 accepted/]);
});

test("scrolling loads 100,000 rows, each once, and then says how to go on", async ({ page, server }) => {
  await server.start(["-limits-config.ingestion-rate-mb=100", "-limits-config.ingestion-burst-size-mb=100"]);
  // A thousand lines share each timestamp, so pages end inside one.
  const entries = Array.from({ length: 100_500 }, (_, n) => ({
    line: `line ${n}.`,
    age: 200_000 - Math.floor(n / 1000),
  }));
  await pushAll(server, { app: "many" }, entries);
  await explore(page, server, { order: "oldest" });
  const list = page.getByRole("listbox", { name: "Lines" });
  const scrollToEnd = async () => {
    await list.evaluate((element) => element.scrollTo(0, element.scrollHeight));
    return rows(page).last().getAttribute("aria-posinset");
  };
  await expect.poll(scrollToEnd, { intervals: [50], timeout: 100_000 }).toBe("100000");
  await expect(rows(page).last()).toContainText("line 99999.");
  await expect(page.getByText("100,000 of 100,500 lines. To see others, zoom in")).toBeVisible();
  expect(await rows(page).count()).toBeLessThan(100);
  await list.evaluate((element) => element.scrollTo(0, 54_321 * 24));
  await expect(rows(page).and(page.locator("[aria-posinset='54322']"))).toContainText("line 54321.");
});

test("the histogram counts exactly the lines of the range", async ({ page, server }) => {
  await server.start();
  const start = Math.floor(Date.now() / 600_000) * 600_000 - 600_000;
  const values = Array.from({ length: 600 }, (_, second) => [`${start + second * 1000}000000`, "info tick"]);
  const body = JSON.stringify({ streams: [{ stream: { app: "clock" }, values }] });
  await fetch(`${server.url}/loki/api/v1/push`, {
    method: "POST",
    headers: { "Content-Type": "application/json" },
    body,
  });
  await explore(page, server, { from: String(start + 3000), to: String(start + 603_000) });
  await expect(page.getByRole("img", { name: /^597 lines/ })).toBeVisible();
});

test("a line of 200 KB is short in the list, and whole on request", async ({ page, server }) => {
  await server.start();
  const line = JSON.stringify({ msg: "large", body: `${"word ".repeat(40_000)}THE END` });
  await pushAll(
    server,
    { app: "large" },
    Array.from({ length: 5 }, (_, age) => ({ line, age: age + 1 })),
  );
  await explore(page, server, { q: "word" });
  expect((await rows(page).first().textContent())?.length).toBeLessThan(2200);
  await rows(page).first().click();
  await page
    .getByRole("button", { name: /Show all 200,\d+ characters/ })
    .first()
    .click();
  await expect(panel(page, "Details")).toContainText("THE END");
  await page.getByRole("button", { name: "Copy the line" }).click();
  expect(await clipboard(page)).toBe(line);
});

test("markup in lines, fields and labels stays text, and numbers stay exact", async ({ page, server }) => {
  await server.start();
  const attack = `<script>document.title="hacked"</script><img src=x onerror="document.title='hacked'">`;
  const json = `{"msg":${JSON.stringify(attack)},"<b>":"javascript:alert(1)","__proto__":"x","nanos":1790812822494853001}`;
  await pushAll(server, { app: attack }, [
    { line: json, age: 1, metadata: { trace_id: attack } },
    { line: `${attack} \u202eelif.exe \u001b[31mred`, age: 2 },
  ]);
  await explore(page, server);
  await expect(rows(page).last()).toContainText(`${attack} \\u202eelif.exe red`);
  await rows(page).first().click();
  await expect(
    panel(page, "Details")
      .getByRole("listitem")
      .filter({ hasText: /^nanos/ }),
  ).toHaveText("nanos1790812822494853001");
  expect(await page.title()).not.toBe("hacked");
  await expect(page.locator("main script, main img[src], main b")).toHaveCount(0);
  await panel(page, "Details").getByRole("button", { name: "Include msg" }).click();
  await expect(rows(page)).toHaveCount(1);
  // Even a bug in the interface could not turn a line into markup.
  const other = await page.context().newPage();
  await other.goto(`${server.url}/ui/`);
  await expect(other.evaluate("document.body.innerHTML = '<b></b>'")).rejects.toThrow(/TrustedHTML/);
});

test("a search and a tail go on when the server returns", async ({ page, server }) => {
  await server.start();
  await pushAll(server, { app: "shop" }, [{ line: "before the stop" }]);
  await explore(page, server);
  await server.stop();
  await page.getByRole("button", { name: "Run" }).click();
  await expect(page.getByText("This page goes on by itself")).toBeVisible();
  await expectAccessible(page);
  await server.start();
  await expect(rows(page)).toHaveText([/before the stop/]);
  await expect(page.getByRole("alert")).toHaveCount(0);

  await page.getByRole("button", { name: "Live" }).click();
  await expect(page.getByText("Following new lines")).toBeVisible();
  await server.stop();
  await expect(page.getByText(/^Connecting again/)).toBeVisible();
  await server.start();
  await pushAll(server, { app: "shop" }, [{ line: "after the stop" }]);
  await expect(rows(page)).toHaveText([/after the stop/, /before the stop/]);
  await expect(page.getByText("Following new lines.", { exact: true })).toBeVisible();
  await expect(page.getByRole("alert")).toHaveCount(0);
});

test("a damaged link says what is wrong", async ({ page, demo }) => {
  await explore(page, demo, { from: "soon" });
  await expect(page.getByText('"soon" is not a time')).toBeVisible();
  await explore(page, demo, { row: "rubbish" });
  await expect(panel(page, "Details").getByRole("alert")).toContainText("cursor");
  await expect(rows(page).first()).toBeVisible();
});

test("hundreds of levels leave a histogram without levels", async ({ page, server }) => {
  await server.start();
  await pushAll(
    server,
    { app: "odd" },
    Array.from({ length: 600 }, (_, n) => ({ line: `level=l${n}`, age: 60_000 })),
  );
  await explore(page, server);
  await expect(page.getByRole("img", { name: /^600 lines/ })).toBeVisible();
});
