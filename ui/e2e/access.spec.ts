// The interface with access control, behind a path prefix.

import { createHash } from "node:crypto";
import type { Page } from "@playwright/test";
import { clipboard, expect, expectAccessible, panel, pushAll, rows, test } from "./fixtures";
import type { Server } from "./server";

const ADMIN_ID = "0123456789abcdef";
const ADMIN_KEY = `larch_${ADMIN_ID}_${"7".repeat(64)}`;
const AS_ADMIN = { Authorization: `Bearer ${ADMIN_KEY}`, "X-Scope-OrgID": "shop" };
const ACCESS_FILE = `
secret: "${"5".repeat(64)}"
keys:
  - id: "${ADMIN_ID}"
    name: admin
    sha256: "${createHash("sha256").update(ADMIN_KEY).digest("hex")}"
    grants: [{tenants: ["*"], roles: [read, write, rules, delete, monitor, admin]}]
`;

async function start(server: Server) {
  await server.start(["-access.file=access.yaml", "-server.http-path-prefix=/logs"], {
    "access.yaml": ACCESS_FILE,
  });
  await pushAll(server, { app: "cart", env: "dev" }, [{ line: "a line for developers" }], AS_ADMIN);
  await pushAll(server, { app: "vault", env: "prod" }, [{ line: "a hidden line" }], AS_ADMIN);
}

async function signIn(page: Page, key: string) {
  await page.getByLabel("Key").fill(key);
  await page.getByRole("button", { name: "Sign in" }).click();
}

test("a shared link opens after the sign-in, and signing out ends it", async ({ page, server }) => {
  await start(server);
  await page.goto(`${server.url}/ui/?tenant=shop&q=hidden`);
  await signIn(page, "larch_wrong");
  await expect(page.getByRole("alert")).toContainText("Check the key");
  await expectAccessible(page);
  await signIn(page, ADMIN_KEY);
  await expect(rows(page)).toHaveText([/a hidden line/]);
  expect(
    await page.evaluate(() => document.cookie + JSON.stringify([localStorage, sessionStorage])),
  ).not.toContain("larch_");

  await page.getByRole("button", { name: "Settings of admin" }).click();
  await page.getByRole("button", { name: "Sign out" }).click();
  await expect(page.getByRole("heading", { name: "Sign in to Larch" })).toBeVisible();
});

test("a restricted key sees only its streams and pages, until it is revoked", async ({
  page,
  browser,
  server,
}) => {
  await start(server);
  const admin = await browser.newPage({ permissions: ["clipboard-read", "clipboard-write"] });
  await admin.goto(`${server.url}/ui/?page=tenants&tenant=shop`);
  await signIn(admin, ADMIN_KEY);
  await admin.getByRole("button", { name: "Create a key" }).click();
  await admin.getByLabel("Name").fill("developers");
  await admin.getByLabel("Only these streams").fill('{env="dev"}');
  await expectAccessible(admin);
  await admin.getByRole("button", { name: "Create", exact: true }).click();
  await admin.getByRole("button", { name: "Copy the key" }).click();
  const key = await clipboard(admin);
  await admin.keyboard.press("Escape");

  await page.goto(server.url);
  await signIn(page, key);
  await expect(rows(page)).toHaveText([/a line for developers/]);
  await expect(page.getByRole("navigation").getByRole("link")).toHaveText(["Explore", "Patterns"]);
  await expect(panel(page, "Fields").getByRole("button", { name: /^cart/ })).toBeVisible();
  await rows(page).click();
  await page.getByLabel("Streams of the surrounding lines").selectOption("all");
  await expect(page.getByRole("region", { name: "Surrounding lines" }).getByRole("listitem")).toHaveText([
    /cart.*developers/,
  ]);
  await expect(page.locator("body")).not.toContainText(/vault|hidden/);
  await page.getByRole("button", { name: "Explain" }).click();
  await expect(page.getByRole("dialog")).toContainText("withheld");
  await page.keyboard.press("Escape");
  await page.getByRole("button", { name: "Create alert" }).click();
  await expect(page.getByRole("button", { name: "Create", exact: true })).toBeDisabled();
  await page.keyboard.press("Escape");

  await page.getByRole("button", { name: "Live" }).click();
  await expect(page.getByText("Following new lines")).toBeVisible();
  await pushAll(server, { app: "vault", env: "prod" }, [{ line: "hidden again" }], AS_ADMIN);
  await pushAll(server, { app: "cart", env: "dev" }, [{ line: "a new line" }], AS_ADMIN);
  await expect(rows(page)).toHaveText([/a new line/, /for developers/]);

  await admin.getByRole("button", { name: "Revoke developers" }).click();
  await admin.getByRole("button", { name: "Revoke", exact: true }).click();
  await expect(page.getByRole("heading", { name: "Sign in to Larch" })).toBeVisible();
  await admin.close();
});
