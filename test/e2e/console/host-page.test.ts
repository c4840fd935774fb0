import assert from "node:assert/strict";
import { appendFileSync, writeFileSync } from "node:fs";
import { test } from "node:test";
import { eventually } from "../../support/process.ts";
import { Browser } from "./harness/browser.ts";
import { Harness, LONG_TIMEOUT } from "./harness/harness.ts";

const MARKUP = [
  "<script>alert(1)</script>",
  "<img src=x onerror=alert(2)>",
  '</samp><a href="javascript:alert(3)">&amp;</a><style>*{display:none}</style>',
];
const requests = (count: number) =>
  Array.from(
    { length: count },
    (_, at) => `10.4.0.${at % 250} "GET /cart/${at} HTTP/1.1" 200 ${at % 97}ms\n`,
  ).join("");

test("an operator finds out why a host is behind, and tails lines that contain HTML", async () => {
  await using harness = await Harness.start();
  const { logs } = await harness.startAgent("10.0.0.7", { groups: ["web"], machineName: "web-07" });
  const [access, app, odd] = [`${logs}/access.log`, `${logs}/app.log`, `${logs}/<b>&?#%.log`];
  writeFileSync(access, requests(20_000));
  writeFileSync(app, requests(10));
  const limited = { path: access, topic: "web", rateLimit: { linesPerSecond: 20 } };
  await harness.put("groups/web/collect_config", [limited, { path: app, topic: "web" }]);
  await harness.put("10.0.0.7/collect_config", [
    { path: `${logs}/app*.log`, topic: "app" },
    { path: app, off: true },
    { path: odd, topic: "app" },
  ]);
  await using browser = await Browser.start();
  await using tab = await browser.open(`${harness.url}/#/host/10.0.0.7`);
  const { page } = tab;

  await page.getByText("The rateLimit of 20 lines per second is delaying").waitFor();
  await page.locator(".host-heading").getByText("Lagging", { exact: true }).waitFor();
  await page.getByText("<b>&?#%.log: waiting for file").waitFor();
  const editor = page.getByRole("link", { name: "Edit group web", exact: true });
  assert.equal(await editor.getAttribute("href"), "#/change/group/web");
  await page.locator(".amount").getByText("lines/s").first().waitFor();
  await tab.assertAccessible();
  await tab.screenshots("host");

  await page.getByRole("link", { name: `Live tail of ${odd}` }).press("Enter");
  await page.getByText("Waiting for new lines").waitFor();
  const shows = (check: (texts: string[]) => void) =>
    eventually(async () => check(await page.locator("samp").allTextContents()), LONG_TIMEOUT);
  appendFileSync(odd, `${requests(150)}${MARKUP.join("\n")}\n\u001b[31mred\u202e\n`);
  await shows((texts) => assert.deepEqual(texts.slice(-4), [...MARKUP, "\\u001b[31mred\\u202e"]));
  assert.equal(await page.locator("samp *").count(), 0);
  await page.getByText("54 lines shipped but not shown").waitFor({ state: "attached" });
  await tab.screenshots("tail");

  await page.getByRole("region", { name: "Lines" }).press("PageUp");
  await page.getByRole("button", { name: "Resume" }).waitFor();
  await eventually(async () => {
    appendFileSync(odd, "a later <SCRIPT>\n");
    assert.match(
      String(await page.locator(".tail header p").textContent()),
      /^[1-9]\d* new lines? while paused/,
    );
  }, LONG_TIMEOUT);
  await page.getByRole("searchbox").fill("<script");
  await shows((texts) => assert.deepEqual(texts, [MARKUP[0]]));
  await page.getByRole("button", { name: "Resume" }).press("Enter");
  await shows((texts) => assert.equal(texts[1], "a later <SCRIPT>"));
  assert.deepEqual((await page.locator("mark").allTextContents()).slice(0, 2), ["<script", "<SCRIPT"]);
  assert.match(page.url(), /&search=%3Cscript$/);
  await tab.assertAccessible();
});
