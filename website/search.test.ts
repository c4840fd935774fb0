// Searches the built site in Chromium: `npm run docs && npm --prefix website test`.
import assert from "node:assert/strict";
import path from "node:path";
import process from "node:process";
import { test } from "node:test";
import { Browser } from "../test/e2e/console/harness/browser.ts";
import { freePort, startProcess } from "../test/support/process.ts";

const RSPRESS = path.join(import.meta.dirname, "node_modules/.bin/rspress");
/** Each query, and the page of its first result. */
const QUERIES = {
  "kafka tls": "guides/connect-to-kafka",
  "TLS  Kafka?": "guides/connect-to-kafka",
  "exclude pod": "guides/pod-metadata",
  "pods exclu": "guides/pod-metadata",
  "single sign-on": "reference/not-supported",
};

test("the site's search", async (t) => {
  const port = String(await freePort());
  await using server = await startProcess(
    process.execPath,
    [RSPRESS, "preview", "--host", "127.0.0.1", "--port", port],
    { cwd: import.meta.dirname },
  );
  await server.waitForLine(new RegExp(port));
  await using browser = await Browser.start();
  const { page } = await browser.open(`http://127.0.0.1:${port}${process.env.DOCS_BASE ?? "/"}`);
  await page.waitForLoadState("networkidle");
  await page.locator(".rp-search-button").click();
  const results = page.locator(".rp-suggest-item__link");

  async function search(query: string): Promise<void> {
    const outcome = results.or(page.locator(".rp-no-search-result")).first();
    await page.getByLabel("SearchPanelInput").fill("");
    await outcome.waitFor({ state: "detached" });
    await page.getByLabel("SearchPanelInput").fill(query);
    await outcome.waitFor();
    await page.locator(".rp-search-panel__search-icon--loading").waitFor({ state: "detached" });
  }

  for (const [query, expected] of Object.entries(QUERIES))
    await t.test(`"${query}" leads to ${expected}`, async () => {
      await search(query);
      assert.notEqual(await results.count(), 0);
      assert.match((await results.first().getAttribute("href")) ?? "", new RegExp(`/docs/${expected}\\b`));
    });

  await t.test("finds a part of an option's name", async () => {
    await search("BacklogBytes");
    assert.notEqual(await results.count(), 0);
  });

  await t.test("finds nothing if one word is on no page", async () => {
    await search("kafka (xyzzy");
    assert.equal(await results.count(), 0);
  });
});
