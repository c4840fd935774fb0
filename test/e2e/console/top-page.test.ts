import assert from "node:assert/strict";
import { writeFileSync } from "node:fs";
import { test } from "node:test";
import { eventually } from "../../support/process.ts";
import { Browser } from "./harness/browser.ts";
import { Harness, LONG_TIMEOUT } from "./harness/harness.ts";

test("an operator finds the file that floods, and the agents stop measuring when the page is left", async () => {
  await using harness = await Harness.start();
  const { logs } = await harness.startAgent("web-7");
  const flood = `${logs}/<img src=x onerror=alert(1)>.log`;
  writeFileSync(flood, "a line of the flood\n".repeat(100_000));
  const entry = { path: `${logs}/*.log`, topic: "app", rateLimit: { linesPerSecond: 20 } };
  await harness.put("web-7/collect_config", [entry]);
  await harness.put("web-8/collect_config", []);
  await using browser = await Browser.start();
  await using tab = await browser.open(`${harness.url}/#/top`);
  const { page } = tab;

  await page.locator(".sources tbody tr").first().getByText(flood).waitFor();
  await page.getByText("1 host (web-8): offline, or not an agent ID").waitFor();
  await page.getByRole("img", { name: /^Backlog, recent trend: peak 2.0 MB/ }).waitFor();
  await tab.assertAccessible();
  await tab.screenshots("top");
  await page.getByRole("button", { name: "Topic" }).click();
  await page.getByRole("rowheader", { name: "app", exact: true }).waitFor();

  await page.getByRole("link", { name: "Fleet" }).click();
  await page.getByRole("button", { name: "Read/s" }).waitFor();
  await eventually(async () => {
    const queries = { prefix: true, signal: AbortSignal.timeout(LONG_TIMEOUT.timeoutMs) };
    const { kvs } = await harness.client.range("/logagent/web-7/questions/", queries);
    assert.deepEqual(
      kvs.map(({ key }) => String(key)).filter((key) => !/\/(watermark|epochs)$/.test(key)),
      [],
    );
  }, LONG_TIMEOUT);
});
