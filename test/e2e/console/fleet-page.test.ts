import assert from "node:assert/strict";
import { appendFileSync } from "node:fs";
import { after, before, test } from "node:test";
import type { Locator, Page } from "playwright-core";
import type { StatusTask } from "../../../conf/diagnostics/agent-status.ts";
import type { FleetMessage } from "../../../console/protocol/fleet.ts";
import { FrameReader } from "../../../console/web/shell/frames.ts";
import { eventually } from "../../support/process.ts";
import { Browser, DESKTOP, PHONE, type Tab } from "./harness/browser.ts";
import { Harness, LONG_TIMEOUT } from "./harness/harness.ts";
import type { SimulatedHosts } from "./harness/simulated-hosts.ts";

const MARKUP = "<img src=x onerror=alert(1)>\u202e";
const call = { signal: new AbortController().signal };

// The tests are consecutive steps of one session. Separate fixtures would take five times as long.
const stack = new AsyncDisposableStack();
let harness: Harness;
let hosts: SimulatedHosts;
let tab: Tab;
let page: Page;

before(async () => {
  harness = stack.use(await Harness.start());
  hosts = await harness.simulate(0);
  tab = stack.use(await stack.use(await Browser.start()).open(harness.url));
  page = tab.page;
});
after(() => stack.disposeAsync());

const rowOf = (ip: string) => page.locator(`tr[data-key="${ip}"]`);
const seenIn = async (part: Locator) => (await part.allInnerTexts()).join();
const button = (name: string) => page.getByRole("button", { name, exact: true });
const listed = (ips: readonly string[]) =>
  eventually(
    async () => assert.deepEqual(await page.locator("tbody a").allTextContents(), ips),
    LONG_TIMEOUT,
  );
const focused = (ip: string) => rowOf(ip).locator("a:focus").waitFor();

function task(more: Partial<StatusTask>): StatusTask[] {
  return [
    { path: "/var/log/web.log", topic: "web", state: "running", bytesBehind: 0, problems: [], ...more },
  ];
}

/** Checks accessibility in light mode at desktop size, then in dark mode at phone size. */
async function assertUsable(): Promise<void> {
  await tab.assertAccessible();
  await page.emulateMedia({ colorScheme: "dark" });
  await page.setViewportSize(PHONE);
  await tab.assertAccessible();
  assert.equal(await page.evaluate("document.documentElement.scrollWidth"), PHONE.width);
  await page.emulateMedia({ colorScheme: "light" });
  await page.setViewportSize(DESKTOP);
}

test("Fleet lists the worst hosts first, each with a reason and advice", async () => {
  await page.getByText("No agents yet").waitFor();
  for (const group of ["web", "db"]) await harness.put(`groups/${group}/collect_config`, []);
  await hosts.add(5, { status: (at) => ({ groups: [at < 3 ? "web" : "db"], linesPerSecond: 1_000 }) });
  await hosts.update("10.0.0.5", { worst: task({ problems: [`Cannot open ${MARKUP}: EACCES`] }) });
  const lag = { bytesBehind: 31e6 };
  await hosts.update("10.0.0.3", { totals: lag, worst: task({ ...lag, isHeldByRate: true }) });
  await hosts.update("10.0.0.4", { worst: task({ state: "waiting for file" }) });

  await listed(["10.0.0.5", "10.0.0.3", "10.0.0.4", "10.0.0.1", "10.0.0.2"]);
  assert.match(
    await seenIn(rowOf("10.0.0.3")),
    /Lagging\s+The rateLimit is delaying 31 MB.*\s+Raise or remove the/,
  );
  assert.ok((await seenIn(rowOf("10.0.0.5"))).includes("<img src=x onerror=alert(1)>\\u202e"));
  await page.getByRole("img", { name: "Lines per second, recent trend: peak 5,000" }).waitFor();
});

test("a host whose only key was its status is shown as down when it dies, also after a reload", async () => {
  await hosts.kill("10.0.0.2");
  await page.getByRole("link", { name: "1 offline" }).waitFor();
  await page.reload();
  await listed(["10.0.0.2", "10.0.0.5", "10.0.0.3", "10.0.0.4", "10.0.0.1"]);
  assert.match(await seenIn(rowOf("10.0.0.2")), /web-2\s+Offline\s+Agent is offline/);
  await assertUsable();
});

test("filters are kept in the URL, and the counts reflect them", async () => {
  await page.getByLabel("Group", { exact: true }).selectOption("web");
  await button("Lagging 1").click();
  await listed(["10.0.0.3"]);
  assert.equal(new URL(page.url()).hash, "#/fleet?state=behind&group=web");
  await button("All 3").waitFor();
  await page.goBack();
  await listed(["10.0.0.2", "10.0.0.3", "10.0.0.1"]);
  await page.keyboard.press("/");
  await page.keyboard.type("eacces");
  await page.getByText("No matching hosts").waitFor();
  await page.getByLabel("Group", { exact: true }).selectOption("");
  await listed(["10.0.0.5"]);
});

test("an operator can forget a decommissioned host", async () => {
  await page.getByRole("link", { name: "1 offline" }).click();
  await button("Remove 1 host").click();
  await page.getByRole("link", { name: "Show all hosts" }).click();
  await listed(["10.0.0.5", "10.0.0.3", "10.0.0.4", "10.0.0.1"]);
});

test("a real agent reports its rate while the page is open, even when idle, and leaves its watermark", async () => {
  const agent = await harness.startAgent("10.9.9.9");
  const file = `${agent.logs}/app.log`;
  await page.getByText("Hosts report every 10 s").waitFor();
  // The first status has no rate. Unless it is asked, an idle agent writes the next one after ten minutes.
  await rowOf("10.9.9.9").locator(".rate").getByText("0").waitFor();
  await harness.put("10.9.9.9/collect_config", [{ path: file, topic: "app" }]);
  await eventually(async () => {
    appendFileSync(file, "a line\n".repeat(10));
    assert.match(await seenIn(rowOf("10.9.9.9").locator(".rate")), /[1-9]/);
  }, LONG_TIMEOUT);
  await agent[Symbol.asyncDispose]();
  await rowOf("10.9.9.9").getByText("Offline", { exact: true }).waitFor();
  assert.match(await seenIn(rowOf("10.9.9.9").locator(".watermark")), /^\d+ \w+ ago$/);
});

test("Store shows the member, and the page reports when the store or the console is unavailable", async () => {
  await page.getByRole("link", { name: "Store" }).click();
  await page.getByText("Healthy, no alarms").waitFor();
  assert.match(await seenIn(page.getByRole("listitem")), /Leader\s+Up to date.* of 2\.1 GB/s);

  await harness.store.kill();
  const alert = page.getByRole("alert");
  await alert.getByText("The store is unavailable").waitFor();
  await page.getByText("Member default is unreachable").waitFor();
  await assertUsable();
  await page.getByRole("link", { name: "Fleet" }).click();
  await rowOf("10.0.0.1").waitFor();

  await harness.store.restart();
  await alert.waitFor({ state: "detached" });
  await eventually(() => hosts.update("10.0.0.5", { worst: [] }), LONG_TIMEOUT);
  await rowOf("10.0.0.5").getByText("Healthy").waitFor();

  await harness.stopConsole();
  await alert.getByText("Connection to the console lost").waitFor();
  await harness.startConsole();
  await alert.waitFor({ state: "detached" });
});

test("with 10,000 hosts the worst come first, few rows are rendered, and the keyboard reaches the last", async () => {
  await page.goto("about:blank");
  await hosts.add(9_995);
  const last = hosts.ips.at(-1) ?? "";
  await hosts.update(last, { flags: ["checkpoints-not-written"] });
  await eventually(async () => {
    const { rows, counts, hasMore } = await firstMessage();
    assert.deepEqual([rows.length, rows[1]?.id, counts.healthy, hasMore], [60, last, 9_996, true]);
  }, LONG_TIMEOUT);
  await hosts.update(last, { flags: [] });

  await page.goto(harness.url);
  await page.locator('table[aria-rowcount="10001"]').waitFor();
  await button("Failing 0").waitFor();
  await button("Last report").focus();
  await page.keyboard.press("Tab");
  await page.keyboard.press("End");
  await focused(last);
  assert.equal(await rowOf(last).getAttribute("aria-rowindex"), "10001");
  await rowOf(hosts.ips.at(-5) ?? "").waitFor();
  assert.ok((await page.locator("tbody tr").count()) < 100);

  // The stream is closed and reopened, as happens for a hidden tab.
  const place = await page.evaluate("scrollY");
  const response = page.waitForResponse(/api\/stream/);
  await page.evaluate("stop()");
  await response;
  await hosts.update(last, { linesPerSecond: 777 });
  await rowOf(last).getByText("777").waitFor();
  assert.equal(await page.evaluate("scrollY"), place);

  await page.keyboard.press("Enter");
  await page.getByRole("heading", { name: last }).waitFor();
  const loss = {
    path: "/var/log/nginx/access.log",
    from: 0,
    to: 9e6,
    reason: "truncated below what was read",
  };
  await hosts.update(last, { losses: [{ ...loss, at: "2020-01-02T03:04:05.678Z" }] });
  await page.setViewportSize(PHONE);
  const size = await page.getByRole("cell", { name: "9.0 MB" }).boundingBox();
  assert.ok(size !== null && size.x + size.width <= PHONE.width);
  await tab.screenshot("host-losses-phone", { fullPage: true });
  await page.setViewportSize(DESKTOP);
  await page.goBack();
  await focused(last);
  assert.equal(await page.evaluate("scrollY"), place);

  await hosts.kill(last);
  await rowOf(last).getByText("Offline", { exact: true }).waitFor();
  await focused(last);
  await page.keyboard.press("ArrowDown");
  await focused("10.9.9.9");
});

test("the page requires a login as soon as auth is enabled, and reports missing permissions", async () => {
  const { auth } = harness.client;
  await hosts[Symbol.asyncDispose]();
  await harness.client.delete(`${harness.prefix}/10.0.`, { prefix: true, ...call });
  for (const user of ["root", "guest"]) await auth.userAdd(user, { password: `${user}-word`, ...call });
  await auth.roleAdd("root", call);
  await auth.userGrantRole({ user: "root", role: "root" }, call);
  await auth.enable(call);
  const logIn = async (user: string, password: string) => {
    await page.getByLabel("User").fill(user);
    await page.getByLabel("Password").fill(password);
    await page.keyboard.press("Enter");
  };

  await logIn("guest", "wrong");
  await page.getByText("Incorrect user name or password.").waitFor();
  assert.equal(await page.getByRole("table").count(), 0);
  await assertUsable();
  await logIn("guest", "guest-word");
  await page.getByText("Permission denied", { exact: true }).waitFor();
  await button("Log out").click();
  await logIn("root", "root-word");
  await rowOf("10.9.9.9").waitFor();
  await page.getByRole("banner").getByText("root").waitFor();
});

async function firstMessage(): Promise<FleetMessage> {
  const { body } = await fetch(`${harness.url}/api/stream/fleet`);
  const reader = new FrameReader();
  for await (const chunk of body?.pipeThrough(new TextDecoderStream()) ?? [])
    for (const frame of reader.take(chunk))
      if (frame.kind === "message" && frame.topic === "fleet") return frame.message as FleetMessage;
  throw new Error("the stream has ended without the fleet");
}
