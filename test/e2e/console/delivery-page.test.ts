import assert from "node:assert/strict";
import { truncateSync, writeFileSync } from "node:fs";
import { after, test } from "node:test";
import type { Page } from "playwright-core";
import type { Gap } from "../../../conf/fleet/watermark.ts";
import { HOUR_MS } from "../../../console/protocol/delivery.ts";
import { eventually, runBin } from "../../support/process.ts";
import { type Published, publishedKeys } from "../../unit/console/server/delivery/fixture.ts";
import { Browser, PHONE } from "./harness/browser.ts";
import { Harness, LONG_TIMEOUT } from "./harness/harness.ts";

const MARKUP = "<img src=x onerror=alert(1)>";
const START_MS = Date.now();
const hoursAgo = (hours: number) => START_MS - (START_MS % HOUR_MS) - hours * HOUR_MS;
const browser = await Browser.start();
after(() => browser[Symbol.asyncDispose]());

test("an operator follows a real loss to its file and acknowledges it, and logctl agrees", async () => {
  await using harness = await Harness.start();
  const agent = await harness.startAgent("web-7");
  const file = `${agent.logs}/${MARKUP}.log`;
  writeFileSync(file, "a line that waits\n".repeat(100_000));
  await harness.put("web-7/collect_config", [
    { path: `${agent.logs}/*.log`, topic: "app", rateLimit: { linesPerSecond: 20 } },
    { path: `${agent.logs}/*.txt`, topic: "web" },
  ]);
  await eventually(async () => assert.match(await agent.tasks(), /"linesAcked": ?[1-9]/), LONG_TIMEOUT);
  truncateSync(file);
  assert.equal((await logctl(harness, "watermark", "--topic=app", "--wait=45s")).code, 5);
  await using tab = await browser.open(`${harness.url}/#/delivery`);
  const { page } = tab;

  await untilCell(page, "web", hoursAgo(2), "Complete");
  await page
    .getByRole("link", { name: /^app, .*: Lost$/ })
    .last()
    .click();
  await page.getByRole("list", { name: "Lost", exact: true }).getByText(`${file} 1.8 MB`).waitFor();
  const possible = page.getByRole("list", { name: "Possibly lost" });
  assert.equal(await possible.getByText(file).count(), 1);
  assert.equal(await possible.getByText("possible loss").count(), 1);
  await acknowledge(page, "  ");
  await page.getByRole("alert").getByText("Invalid request").waitFor();
  await acknowledge(page, MARKUP);
  await page.getByText(/^Acknowledged \d+ loss/).waitFor();
  assert.equal(await page.getByRole("form", { name: "Acknowledge losses" }).count(), 0);
  await page
    .getByText(/^Acknowledged by console@.* on \d.*: <img/)
    .first()
    .waitFor();
  assert.equal((await logctl(harness, "watermark", "--topic=app", "--wait=45s")).code, 0);

  await page.getByRole("link", { name: "web-7" }).click();
  await page.getByRole("region", { name: "Stats" }).getByText("1.8 MB + 1 unknown").waitFor();
  const card = page.getByRole("region", { name: "Watermark" });
  await card.getByRole("list", { name: "Acknowledged" }).waitFor();
  await card.getByRole("link", { name: "web", exact: true }).waitFor();
  await page.getByText("Failing", { exact: true }).waitFor({ state: "detached" });
  await tab.assertAccessible();
  await tab.screenshots("delivery-host-online");
});

test("the grid of 1,000 hosts shows each state, works by keyboard, and asks no host that keeps up", async () => {
  await using harness = await Harness.start();
  const names = ["audit", "billing", "k8s-*", "nginx-access", "nginx-error", "search", "syslog"];
  const topics = Object.fromEntries(names.map((topic) => [topic, hoursAgo(40)]));
  const idle = { topics, status: { asOfMs: Date.now(), throughMs: Date.now() } };
  const acknowledged = { by: "ann", atMs: hoursAgo(12), reason: "A load test" };
  const gaps = [gap("billing", 6, "lost"), gap("billing", 6, "possibly-lost")];
  await publish(harness, {
    ...Object.fromEntries(Array.from({ length: 995 }, (_, index) => [`idle-${index}`, idle])),
    "web-1": {
      ...idle,
      stored: { gaps: [gap("nginx-error", 9, "possibly-lost"), gap("search", 2, "lost")] },
    },
    "pay-1": {
      topics,
      stored: { state: "finished", gaps, acknowledged: [{ ...gap("syslog", 15, "lost"), acknowledged }] },
    },
    "pay-2": { topics, stored: { state: "finished", gaps: gaps.slice(1) } },
    "search-1": { topics: { search: hoursAgo(3.5) } },
    "audit-1": { topics: { audit: hoursAgo(-5) } },
  });
  const { revision } = (await harness.client.get("/", withTimeout())).header;
  await using tab = await browser.open(`${harness.url}/#/delivery`);
  const { page } = tab;

  await untilCell(page, "billing", hoursAgo(7), "Complete");
  await untilCell(page, "billing", hoursAgo(6), "Lost");
  await untilCell(page, "nginx-error", hoursAgo(9), "Possibly lost");
  await untilCell(page, "syslog", hoursAgo(15), "Acknowledged");
  await untilCell(page, "search", hoursAgo(4), "Late");
  await untilCell(page, "search", hoursAgo(2), "Late, and lost");
  await untilCell(page, "audit", hoursAgo(4), "Unknown");
  await tab.assertAccessible();
  await tab.screenshots("delivery");
  const endRevision = await harness.put("end", "");
  for await (const item of harness.client.watch({
    key: "/",
    prefix: true,
    startRevision: revision + 1,
    ...withTimeout(),
  })) {
    if (item.kind !== "events") continue;
    for (const { kv } of item.events) assert.doesNotMatch(String(kv.key), /questions/);
    if (item.revision >= endRevision) break;
  }

  await page.getByRole("searchbox").press("Tab");
  assert.equal(await page.locator("tbody a:focus").count(), 1);
  assert.equal(await page.locator("tbody a[tabindex='0']").count(), 1);
  await cell(page, "audit", hoursAgo(5)).focus();
  for (const key of ["ArrowDown", "ArrowLeft", "Enter"]) await page.keyboard.press(key);
  await page.getByText("Complete: 996 hosts · Possibly lost: 1 host · Lost: 1 host").waitFor();
  await page.getByRole("combobox").selectOption("pay-2");
  await tab.assertAccessible();
  await tab.screenshots("delivery-cell");
  await acknowledge(page, "The file was empty");
  await page.getByText("Complete: 996 hosts · Lost: 1 host · Acknowledged: 1 host").waitFor();

  await page.getByRole("link", { name: "pay-1" }).click();
  for (const name of ["Lost", "Possibly lost", "Acknowledged"])
    await page.getByRole("list", { name, exact: true }).waitFor();
  await tab.assertAccessible();
  await tab.screenshots("delivery-host");
  await acknowledge(page, "Sent again from the database");
  await page.getByText("Acknowledged 2 losses").waitFor();
  await page.setViewportSize(PHONE);
  await page.getByRole("link", { name: "Delivery" }).click();
  await untilCell(page, "billing", hoursAgo(6), "Acknowledged");
  assert.equal(await page.evaluate("document.documentElement.scrollWidth"), PHONE.width);
  await tab.screenshot("delivery-opened-on-phone");
  await page.getByRole("searchbox").fill("nginx");
  await eventually(
    async () =>
      assert.deepEqual(await page.getByRole("rowheader").allTextContents(), [
        "All topics",
        "nginx-access",
        "nginx-error",
      ]),
    LONG_TIMEOUT,
  );
});

test("a read-only user sees the grid, and cannot ask a host that is behind or acknowledge a loss", async () => {
  await using harness = await Harness.start();
  const topics = { app: hoursAgo(40), web: hoursAgo(40) };
  const status = { asOfMs: Date.now(), throughMs: hoursAgo(3.5) };
  await publish(harness, {
    "web-1": { topics, status },
    "web-2": { topics, stored: { state: "finished", gaps: [gap("app", 6, "lost")] } },
  });
  for (const command of [
    "user add root:secret",
    "user add viewer:secret",
    "role add viewer",
    "role grant-permission viewer read /logagent/ --prefix",
    "user grant-role viewer viewer",
    "auth enable",
  ])
    assert.equal((await logctl(harness, ...command.split(" "))).code, 0, command);
  await using viewer = await logIn(harness, "viewer");
  await untilCell(viewer.page, "app", hoursAgo(5), "Complete");
  await untilCell(viewer.page, "app", hoursAgo(3), "Unknown");
  await cell(viewer.page, "app", hoursAgo(6)).click();
  await acknowledge(viewer.page, "Not mine to accept");
  await viewer.page
    .getByRole("alert")
    .getByText(/^web-2: .*permission/)
    .waitFor();

  await using root = await logIn(harness, "root");
  await untilCell(root.page, "app", hoursAgo(3), "Late");
  await cell(root.page, "app", hoursAgo(6)).click();
  await acknowledge(root.page, "Accepted");
  await viewer.page.getByText(/^Acknowledged by root on/).waitFor();
});

function gap(topic: string, hours: number, fate: "lost" | "possibly-lost"): Gap {
  const bytes = fate === "lost" ? 1_250_000 : 0;
  const reason = fate === "lost" ? "truncated before it was shipped" : "deleted while the agent was stopped";
  const files = [{ path: `/var/log/${topic}/${fate === "lost" ? "server" : "worker"}.log`, bytes }];
  return {
    topic,
    fromMs: hoursAgo(hours - 0.25),
    toMs: hoursAgo(hours - 0.5),
    reason,
    fate,
    files,
    fileCount: 1,
    bytes,
  };
}

async function publish({ client }: Harness, hosts: Readonly<Record<string, Published>>): Promise<void> {
  const puts = Object.entries(hosts)
    .flatMap(([agent, host]) => publishedKeys(agent, host))
    .map(([key, value]) => ({ kind: "put" as const, key, value }));
  while (puts.length > 0) await client.txn({ success: puts.splice(0, 100) }, withTimeout());
}

async function logIn({ url }: Harness, user: string) {
  const tab = await browser.open(`${url}/#/delivery`);
  await tab.page.getByLabel("User").fill(user);
  await tab.page.getByLabel("Password").fill("secret");
  await tab.page.keyboard.press("Enter");
  return tab;
}

function cell(page: Page, topic: string, sinceMs: number) {
  return page.locator(`a[href="#/delivery/${sinceMs}?topic=${topic}"]`);
}

function untilCell(page: Page, topic: string, sinceMs: number, state: string): Promise<void> {
  return eventually(async () => {
    const label = await cell(page, topic, sinceMs).getAttribute("aria-label");
    assert.equal(label?.split(": ")[1], state);
  }, LONG_TIMEOUT);
}

async function acknowledge(page: Page, reason: string): Promise<void> {
  await page.getByLabel("Reason").fill(reason);
  await page.keyboard.press("Enter");
}

function logctl({ store }: Harness, ...args: readonly string[]) {
  return runBin("logctl", ["--endpoints", store.endpoint, ...args]);
}

function withTimeout() {
  return { signal: AbortSignal.timeout(LONG_TIMEOUT.timeoutMs) };
}
