import assert from "node:assert/strict";
import { copyFileSync } from "node:fs";
import path from "node:path";
import { test } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { sharedKafka } from "../../../support/kafka/broker.ts";
import { consumeAll } from "../../../support/kafka/consume.ts";
import { Browser } from "../harness/browser.ts";
import { Harness, LONG_TIMEOUT } from "../harness/harness.ts";
import { HOSTS, orderLine, Shop, TYPO } from "./shop.ts";

/** Set by `RENEW_SCREENSHOT=1 node test/run.ts test/e2e/console/operator`. Only then is docs/console.png updated. */
const UPDATES_SCREENSHOT = process.env.RENEW_SCREENSHOT === "1";
const DOCS_SCREENSHOT = path.resolve(import.meta.dirname, "../../../../docs/console.png");
/** Traffic to generate before that screenshot, so that its charts have data. */
const TRAFFIC = { turns: 45, turnMs: 2_000, orders: 800 } as const;
const SCREEN = { viewport: { width: 1280, height: 630 }, deviceScaleFactor: UPDATES_SCREENSHOT ? 1.5 : 1 };

test("a new operator finds out why a host is behind, fixes its list, and sees it catch up", async () => {
  const kafka = await sharedKafka();
  await using harness = await Harness.start();
  const shop = await Shop.open(harness, kafka);
  shop.takeOrders(2_000);
  await using browser = await Browser.start();
  await using tab = await browser.open(harness.url, SCREEN);
  const { page } = tab;

  // After the first URL, the operator only follows what the page shows.
  const worst = page.getByRole("row").nth(1);
  await worst
    .filter({ hasText: HOSTS.behind })
    .filter({ hasText: /correct its name/i })
    .waitFor();
  await worst.getByText(TYPO).waitFor();
  if (UPDATES_SCREENSHOT) await generateTraffic(shop);
  const picture = await tab.screenshot("operator-1-fleet");

  await worst.getByRole("link", { name: HOSTS.behind }).click();
  const matter = page.getByRole("region", { name: "Problems" });
  await matter.getByText(TYPO).waitFor();
  await page.getByText(/^[\d.]+ \w+ behind$/).waitFor();
  await tab.screenshot("operator-2-host");

  await matter.getByRole("link", { name: /^Edit/ }).click();
  const list = page.getByRole("textbox", { name: `Config of host ${HOSTS.behind}` });
  await list.fill((await list.inputValue()).replace(TYPO, shop.topic));
  await page.getByLabel("Reason").fill("a typo in the topic");
  await page.getByText("valid", { exact: true }).waitFor();
  await tab.screenshot("operator-3-editor");
  await page.getByRole("button", { name: "Apply to 1 host" }).click();
  await page.getByRole("group").filter({ hasText: "a typo in the topic" }).waitFor();
  await tab.screenshot("operator-4-applied");

  await page.goBack();
  await page.getByText("up to date").waitFor();
  await matter.waitFor({ state: "detached" });
  await tab.screenshot("operator-5-caught-up");
  await page.goBack();
  await page.getByRole("searchbox").fill(HOSTS.behind);
  await page.getByRole("row").filter({ hasText: HOSTS.behind }).filter({ hasText: "Healthy" }).waitFor();

  const written = Array.from({ length: shop.lines }, (_, i) => orderLine(HOSTS.behind, i + 1));
  const linesOf = (records: readonly { readonly value: unknown }[]) =>
    new Set(records.map(({ value }) => String(value)).filter((line) => line.startsWith(HOSTS.behind)));
  const until = (records: Parameters<typeof linesOf>[0]) => linesOf(records).size >= written.length;
  assert.deepEqual(
    [...linesOf(await consumeAll({ brokers: kafka.brokers, topic: shop.topic, until, ...LONG_TIMEOUT }))],
    written,
  );
  if (UPDATES_SCREENSHOT) copyFileSync(picture, DOCS_SCREENSHOT);
});

async function generateTraffic(shop: Shop): Promise<void> {
  for (let turn = 1; turn <= TRAFFIC.turns; turn += 1) {
    shop.takeOrders(TRAFFIC.orders);
    await shop.othersReport(turn);
    await sleep(TRAFFIC.turnMs);
  }
}
