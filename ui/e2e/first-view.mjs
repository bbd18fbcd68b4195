// Measures how soon the interface shows its first rows, and its whole first view. `larch-bench` runs it.
//
//     node ui/e2e/first-view.mjs 'http://localhost:3100/ui/?from=…&to=…'
//
// Each run has an empty browser cache, and moves the range by a second so that the server's caches do not answer.

import { chromium } from "@playwright/test";

const RUNS = 7;

/** Runs in the page. Times count from the start of the navigation to the frame that shows the result. */
function watch() {
  window.measured = new Promise((resolve) => {
    let firstRows;
    const has = (selector) => document.querySelector(selector) !== null;
    const check = () => {
      const now = performance.now();
      if (has("#rows [role=option]")) firstRows ??= now;
      const hasEditor = firstRows && !has("textarea");
      const hasValues = has("aside[aria-label=Fields] [aria-pressed][title*=' line']");
      if (hasEditor && hasValues && has("canvas") && !has("[aria-busy=true]")) resolve([firstRows, now]);
      else if (has("[role=alert]") || now > 60_000) resolve(document.body.textContent);
      else requestAnimationFrame(check);
    };
    requestAnimationFrame(check);
  });
}

const browser = await chromium.launch({ executablePath: process.env.CHROMIUM ?? "/usr/bin/chromium" });
const result = { first_rows_ms: [], complete_ms: [] };
try {
  for (let run = 0; run < RUNS; run++) {
    const url = new URL(process.argv[2]);
    for (const name of ["from", "to"]) {
      url.searchParams.set(name, new Date(Date.parse(url.searchParams.get(name)) - run * 1000).toISOString());
    }
    const page = await browser.newPage({ viewport: { width: 1440, height: 900 } });
    // A user's browser has its tab before the address is entered.
    await page.goto(new URL("../ready", url).href);
    await page.addInitScript(watch);
    await page.goto(url.href, { waitUntil: "commit" });
    const times = await page.evaluate(() => window.measured);
    if (typeof times === "string") throw new Error(`the first view did not complete: ${times}`);
    result.first_rows_ms.push(Math.round(times[0]));
    result.complete_ms.push(Math.round(times[1]));
    await page.close();
  }
} finally {
  await browser.close();
}
console.log(JSON.stringify(result));
