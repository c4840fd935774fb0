import assert from "node:assert/strict";
import { appendFileSync, writeFileSync } from "node:fs";
import { test } from "node:test";
import { eventually } from "../../support/process.ts";
import { Browser } from "./harness/browser.ts";
import { Harness, LONG_TIMEOUT } from "./harness/harness.ts";

test("an operator tries a parser on redacted lines from a live host, and sees why one fails", async () => {
  await using harness = await Harness.start();
  const { logs } = await harness.startAgent("10.0.0.7", { groups: ["web"] });
  const path = `${logs}/app.log`;
  writeFileSync(path, "");
  await harness.put("groups/web/collect_config", [
    { path, topic: "web", format: "json", redact: [{ pattern: "s3cret" }] },
  ]);
  await using browser = await Browser.start();
  await using tab = await browser.open(`${harness.url}/#/change/group/web`);
  const { page } = tab;
  await page.getByText("1 host up to date").first().waitFor();
  await page
    .locator("textarea")
    .fill(
      `- path: ${path}\n  topic: web\n  parse: {grok: "^%{WORD:verb} %{INT:status:int} %{GREEDYDATA:rest}"}\n`,
    );

  await page.getByRole("button", { name: "Try on sample lines" }).click();
  await page.getByRole("button", { name: "Get lines" }).click();
  await eventually(async () => {
    appendFileSync(path, "GET 200 s3cret\nGET <b>bold</b>\n");
    assert.equal(await page.locator(".stages").count(), 10);
  }, LONG_TIMEOUT);
  await page.getByText('verb="GET" status=200 rest="***"').first().waitFor();
  await page
    .getByText(/stops at character 5: <b>bold<\/b>/)
    .first()
    .waitFor();
  assert.doesNotMatch(String(await page.locator(".samples").textContent()), /s3cret/);
  await tab.assertAccessible();
  await tab.screenshots("change-samples");
});
