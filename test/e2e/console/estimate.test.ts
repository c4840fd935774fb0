import assert from "node:assert/strict";
import { writeFileSync } from "node:fs";
import { test } from "node:test";
import { Browser } from "./harness/browser.ts";
import { Harness } from "./harness/harness.ts";

test("an operator estimates a draft's volume, and the estimate goes away when the draft changes", async () => {
  await using harness = await Harness.start();
  const { logs } = await harness.startAgent("10.0.0.7", { groups: ["web"] });
  const path = `${logs}/app.log`;
  const lineOf = (_: unknown, n: number) =>
    `${JSON.stringify({ time: new Date(Date.now() - (1800 - n) * 1000), level: ["debug", "debug", "info", "error"][n % 4] })}\n`;
  writeFileSync(path, Array.from({ length: 1800 }, lineOf).join(""));
  await harness.put("groups/web/collect_config", [{ path, topic: "web" }]);
  await using browser = await Browser.start();
  await using tab = await browser.open(`${harness.url}/#/change/group/web`);
  const { page } = tab;
  await page.getByText("1 host up to date").first().waitFor();
  const draft = `- path: ${path}
  topic: web
  parse: {preset: json}
  excludeWhen: [{level: debug}]
  routes: [{topic: errors, when: {level: error}}]
`;
  await page.locator("textarea").fill(draft);

  await page.getByRole("button", { name: "Estimate" }).click();
  await page.getByRole("row", { name: "lines filtered or sampled 0% 50%" }).waitFor();
  await page.getByRole("row", { name: /^topic errors 0 B \d+ kB/ }).waitFor();
  await page.getByText("Uncertain: some logs on disk cover only a part of the period.").waitFor();
  await tab.assertAccessible();
  await tab.screenshots("change-estimate");

  await page.locator("textarea").fill(draft.replace("debug", "info"));
  await page.getByText("Only counts leave them.").waitFor();
  assert.equal(await page.locator(".estimate table").count(), 0);
});
