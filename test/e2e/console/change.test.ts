/** The Change view in a real browser. The tests share a store, but each has its own group and hosts. */
import assert from "node:assert/strict";
import { writeFileSync } from "node:fs";
import path from "node:path";
import { after, test } from "node:test";
import type { Page } from "playwright-core";
import { digestOf } from "../../../conf/fleet/staging.ts";
import { eventually, runBin, spawnBin, temporaryFolder } from "../../support/process.ts";
import { Browser } from "./harness/browser.ts";
import { Harness, LONG_TIMEOUT } from "./harness/harness.ts";
import type { HostOptions } from "./harness/simulated-hosts.ts";

const LIST = [{ path: "/var/log/nginx/access.log", topic: "web" }];
const TEXT = "- path: /var/log/nginx/access.log\n  topic: web\n";

const [harness, browser] = await Promise.all([Harness.start(), Browser.start()]);
const hosts = await harness.simulate(0);
after(async () => {
  await browser[Symbol.asyncDispose]();
  await harness[Symbol.asyncDispose]();
});

async function addGroup(name: string, count: number, options: HostOptions = {}): Promise<void> {
  await harness.put(`groups/${name}/collect_config`, LIST);
  await hosts.add(count, { ...options, status: () => ({ groups: [name] }) });
}

const open = (place: string) => browser.open(`${harness.url}/#/change${place}`);
const editor = (page: Page) => page.locator("textarea");
const button = (page: Page, name: string | RegExp) => page.getByRole("button", { name });
const shows = (page: Page, text: string | RegExp) => page.getByText(text).first().waitFor();
const listOf = async (group: string) =>
  JSON.parse((await harness.get(`groups/${group}/collect_config`)) ?? "null");
const logctl = (...args: string[]) => runBin("logctl", ["--endpoints", harness.store.endpoint, ...args]);

async function post(action: string, body: object): Promise<{ code?: string; message?: string }> {
  const headers = { "content-type": "application/json", origin: harness.url };
  const response = await fetch(`${harness.url}/api/actions/change/${action}`, {
    method: "POST",
    headers,
    body: JSON.stringify(body),
  });
  return response.json() as Promise<object>;
}

test("a rejected change shows line numbers, and can be fixed using only the page", async () => {
  await addGroup("web", 3);
  await using tab = await open("");
  const { page } = tab;
  await page.getByRole("link", { name: "web", exact: true }).click();
  await shows(page, "3 hosts up to date");
  assert.equal(await editor(page).inputValue(), TEXT);

  await editor(page).fill(`${TEXT}- path: /etc/<b>shadow\n  topik: audit\n`);
  await shows(page, /Line 4: .*did you mean "topic"/);
  await editor(page).fill(`${TEXT}- path: /etc/<b>shadow\n  topic: audit\n`);
  await shows(page, /Line 3: .*3 hosts .*would reject.*<b>shadow/);
  assert.ok(await button(page, /^Apply/).isDisabled());
  await tab.assertAccessible();
  await tab.screenshots("change-refused");
  const forced = {
    target: { kind: "group", name: "web" },
    seen: digestOf(JSON.stringify(LIST)),
    reason: "",
    pace: null,
  };
  assert.match(
    (await post("apply", { ...forced, text: await editor(page).inputValue() })).message ?? "",
    /would reject/,
  );
  assert.deepEqual(await listOf("web"), LIST);

  await button(page, "Discard").click();
  await button(page, "Add entry").click();
  await page.keyboard.type("/var/log/audit.log");
  await page.keyboard.press("ArrowDown");
  await page.keyboard.type("audit");
  await page.getByLabel("Search fields").fill("stack trace");
  await button(page, "Add multiline").click();
  await page.keyboard.type("{preset: java}\nfrom: end");
  await page.getByLabel("Reason").fill("ship the audit log");
  await button(page, "Apply to 3 hosts").click();
  await shows(page, "Applied the change to group web");
  await button(page, "Discard").waitFor({ state: "detached" });
  const added = { path: "/var/log/audit.log", topic: "audit", multiline: { preset: "java" }, from: "end" };
  assert.deepEqual(await listOf("web"), [...LIST, added]);

  const past = page.locator("summary", { hasText: "ship the audit log" });
  assert.match((await past.textContent()) ?? "", /console@.*, \d+ \w+ \d{4}, \d\d:\d\d/);
  await past.click();
  await button(page, "Load previous version").click();
  await button(page, "Apply to 3 hosts").click();
  await eventually(async () => assert.deepEqual(await listOf("web"), LIST), LONG_TIMEOUT);
});

test("a failed rollout rolls back, shows the reason, and keeps the draft", async () => {
  const refuses = (lists: string) => (lists.includes("secret") ? "the topic is not allowed here" : undefined);
  await addGroup("shop", 12, { refuses });
  await using tab = await open("/group/shop");
  const { page } = tab;
  const draft = TEXT.replace("web", "secret");
  await editor(page).fill(draft);
  await button(page, "Start rollout").click();
  await page
    .getByRole("alert")
    .getByText(/At 1%.*the topic is not allowed here/)
    .waitFor();
  await shows(page, "12 hosts up to date");
  assert.deepEqual([await listOf("shop"), await editor(page).inputValue()], [LIST, draft]);
});

test("a rollout survives its page and its console, and can be driven from both the page and logctl", async () => {
  await addGroup("api", 40);
  {
    await using first = await open("/group/api");
    await editor(first.page).fill(`${TEXT}  from: end\n`);
    await first.page.getByLabel("Steps", { exact: true }).fill("30%, 60%");
    await first.page.getByLabel("Bake time per step").fill("1h");
    await first.page.getByLabel("Reason").fill("skip what is old");
    await button(first.page, "Start rollout").click();
    await shows(first.page, "A rollout of this config is in progress");
  }
  await using tab = await open("");
  const { page } = tab;
  await shows(page, "Step 1 of 3 (30%): baking");
  await shows(page, /\d+ hosts? updated/);
  await shows(page, /^Rollout: \d+%$/);
  await tab.assertAccessible();
  await tab.screenshots("change-rollout");
  assert.equal((await post("undo", { id: "an-earlier-one", reason: "" })).code, "conflict");

  await button(page, "Pause").click();
  await shows(page, "Paused by");
  assert.match((await logctl("rollout", "resume")).stdout, /The rollout has resumed/);
  await button(page, "Pause").waitFor();

  await using _console = await harness.withoutController();
  await shows(page, "Interrupted");
  await button(page, "Resume").click();
  await shows(page, "Step 1 of 3 (30%): baking");
  await page.getByLabel("Rollback reason").fill("not tonight");
  await button(page, "Roll back").click();
  await page
    .getByRole("alert")
    .getByText(/undone by .*not tonight/i)
    .waitFor();
  await page.locator("main:focus").waitFor();
  assert.deepEqual(await listOf("api"), LIST);
});

test("after kill -9 of logctl, the page and rollout status show the failing canary", async () => {
  await using _console = await harness.withoutController();
  await harness.put("groups/mail/collect_config", LIST);
  await hosts.add(1, { status: () => ({ groups: ["mail"] }) });
  const file = path.join(temporaryFolder("fleet"), "fleet.yaml");
  writeFileSync(file, JSON.stringify({ groups: { mail: { collect: [{ ...LIST[0], topic: "typo" }] } } }));
  const args = [
    "--endpoints",
    harness.store.endpoint,
    "apply",
    "-f",
    file,
    "--overwrite",
    "--steps=50%",
    "--bake=1h",
  ];
  await using driver = await spawnBin("logctl", args, { readyLine: "baking for" });
  await driver.kill();
  const status = async () => JSON.parse((await logctl("rollout", "status", "-w", "json")).stdout).rollout;
  await eventually(async () => assert.equal((await status()).steerer, null), LONG_TIMEOUT);
  const healthy = await status();
  const [canary] = healthy.hosts.applied;
  assert.deepEqual([healthy.failingHosts, healthy.failedGates], [[], []]);

  // Only a comparison with the status before the step shows that these errors are new.
  await hosts.update(canary, { totals: { sinkErrors: 50 } });
  const failed = await status();
  assert.deepEqual([failed.failingHosts, failed.failedGates[0].gate], [[canary], "sink"]);
  assert.deepEqual(failed.hosts, healthy.hosts);
  const { stdout } = await logctl("rollout", "status");
  assert.match(stdout, /1 host failing: .*50 sink errors/s);
  assert.doesNotMatch(stdout, /host applied/);
  await using tab = await open("");
  await shows(tab.page, /50 sink errors/);
  assert.match(
    String(await tab.page.locator(".share.bad").textContent()),
    new RegExp(`failing a gate.*${canary}`),
  );
  assert.equal(await tab.page.locator(".share.good").count(), 0);
  await tab.assertAccessible();
  await tab.screenshots("change-abandoned");

  await hosts.kill(canary);
  const dead = await status();
  assert.deepEqual(
    [dead.failingHosts, dead.failedGates[0].gate, dead.hosts.notReached],
    [[canary], "dead", []],
  );
  assert.equal((await logctl("rollout", "undo")).code, 0);
});

test("two operators cannot overwrite each other unknowingly, and a draft survives a reload", async () => {
  await addGroup("db", 2);
  await using ann = await open("/group/db");
  await using bob = await open("/group/db");
  const draft = `${TEXT}  from: end\n`;
  await editor(ann.page).fill(draft);
  await editor(bob.page).fill(TEXT.replace("web", "db"));
  await bob.page.getByLabel("Reason").fill("a topic of its own");
  await button(bob.page, "Apply to 2 hosts").click();

  const { page } = ann;
  await page.getByRole("alert").getByText("a topic of its own").waitFor();
  await page.reload();
  await shows(page, "This config was changed while you were editing");
  assert.equal(await editor(page).inputValue(), draft);
  assert.ok(await button(page, /^Apply/).isDisabled());
  const stale = { target: { kind: "group", name: "db" }, text: draft, seen: digestOf(JSON.stringify(LIST)) };
  assert.equal((await post("apply", { ...stale, reason: "", pace: null })).code, "conflict");
  await shows(page, '~ topic: "db" → "web"');
  await ann.assertAccessible();

  await button(page, "Keep my draft").click();
  await editor(page).fill(draft.replace("web", "db"));
  await button(page, "Apply to 2 hosts").click();
  await eventually(
    async () => assert.equal(await editor(bob.page).inputValue(), draft.replace("web", "db")),
    LONG_TIMEOUT,
  );
});

test("a real agent reports matching files, and a draft typed offline is validated after reconnecting", async () => {
  const logs = temporaryFolder("logs");
  writeFileSync(path.join(logs, "app.log"), "one line\n");
  await harness.startAgent("10.9.0.1", { allow: [`${logs}/**`] });
  await using tab = await open("/host/10.9.0.1");
  const { page } = tab;
  await editor(page).fill(`- path: ${logs}/*.txt\n  topic: app\n`);
  await shows(page, "no files");
  await page.route("**/api/**", (route) => route.abort());
  await editor(page).fill(`- path: ${logs}/*.log\n  topic: app\n`);
  await shows(page, "Cannot validate the draft");
  await page.unrouteAll();
  await shows(page, /1 file, 9 B.*app\.log/);
  await page.evaluate(`new MutationObserver(() => {
    if (document.body.textContent.includes("Resolve the conflict")) console.error("its own change is no other one");
  }).observe(document.body, { subtree: true, childList: true, characterData: true })`);
  await button(page, "Apply to 1 host").press("Enter");
  await shows(page, "Applied the change to host 10.9.0.1");
  await page.locator("main:focus").waitFor();
  await shows(page, "1 host up to date");
});

test("a draft survives a session, belongs to its user, and is applied with that user's permissions and name", async () => {
  await using own = await Harness.start();
  await own.put("groups/web/collect_config", LIST);
  const call = { signal: AbortSignal.timeout(LONG_TIMEOUT.timeoutMs) };
  const { auth } = own.client;
  for (const name of ["root", "guest"]) {
    await auth.roleAdd(name, call);
    await auth.userAdd(name, { password: "a password", ...call });
    await auth.userGrantRole({ user: name, role: name }, call);
  }
  const fleet = { key: Buffer.from("/logagent/"), rangeEnd: Buffer.from("/logagent0") };
  await auth.roleGrantPermission("guest", { type: "READ", ...fleet }, call);
  await auth.enable(call);
  await using tab = await browser.open(`${own.url}/#/change/group/web`);
  const { page } = tab;
  const logIn = async (user: string) => {
    await page.getByLabel("User", { exact: true }).fill(user);
    await page.getByLabel("Password").fill("a password");
    await button(page, "Log in").click();
  };
  const draft = `${TEXT}  from: end\n`;
  await logIn("root");
  await editor(page).fill(draft);
  await button(page, "Log out").click();

  await logIn("guest");
  await shows(page, "You do not have permission to view the history");
  assert.equal(await editor(page).inputValue(), TEXT);
  await shows(
    page,
    "Changing configs requires read and write permission on /logagent/ and /.logagent/rollouts/logagent/",
  );
  await editor(page).fill("[]");
  await page.getByText("valid", { exact: true }).waitFor();
  assert.ok(await button(page, /^Apply/).isDisabled());
  await button(page, "Log out").click();

  await logIn("root");
  await editor(page).waitFor();
  await own.startConsole();
  await logIn("root");
  assert.equal(await editor(page).inputValue(), draft);
  await button(page, /^Apply/).click();
  await page.locator("summary", { hasText: "root, " }).waitFor();
});
