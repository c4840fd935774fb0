import assert from "node:assert/strict";
import { after, test } from "node:test";
import { hostKeys, replayProgressKey } from "../../../conf/fleet/keys.ts";
import { NOT_STARTED, type ReplayProgress } from "../../../conf/fleet/replay.ts";
import { eventually } from "../../support/process.ts";
import { logctl } from "../../unit/ctl/run-logctl.ts";
import { Browser } from "./harness/browser.ts";
import { Harness, LONG_TIMEOUT } from "./harness/harness.ts";

const MARKUP = "<img src=x onerror=alert(1)>";
const stack = new AsyncDisposableStack();
after(() => stack.disposeAsync());
const harness = stack.use(await Harness.start());
const browser = stack.use(await Browser.start());

async function ctl(...args: string[]): Promise<string> {
  const { code, stdout, stderr } = await logctl(args, harness.store);
  assert.equal(code, 0, stderr);
  return String(stdout);
}

async function watchers(): Promise<number> {
  const metrics = await (await fetch(`${harness.store.endpoint}/metrics`)).text();
  const [, count] = /^etcd_debugging_mvcc_watcher_total (\d+)$/m.exec(metrics) ?? assert.fail(metrics);
  return Number(count);
}

/** The hosts have no agents, so the test writes their progress. */
async function startReplay(hosts: readonly string[], ...args: string[]) {
  const { id } = JSON.parse(
    await ctl("replay", "--host", hosts.join(), "--since", "2h", ...args, "-w", "json"),
  );
  const report = (agent: string, progress: Partial<ReplayProgress>) =>
    harness.client.put(
      replayProgressKey(hostKeys(harness.prefix, agent), id),
      JSON.stringify({ ...NOT_STARTED, ...progress }),
      { signal: AbortSignal.timeout(60_000) },
    );
  return { id, report };
}

test("an operator follows a replay on 2,000 hosts, finds the hosts with problems, and cancels it", async () => {
  await using tab = await browser.open(`${harness.url}/#/replay`);
  const { page } = tab;
  await page.getByText("No recent replays").waitFor();
  const hosts = Array.from({ length: 2_000 }, (_, n) => `web-${String(n).padStart(4, "0")}`);
  const { id, report } = await startReplay(hosts, "--path", "/var/log/nginx/*.log", "--topic", "again");
  await startReplay(["db-1"], "--deadline", "2s");
  const replays = page.locator(".replays > li");
  await replays.nth(1).getByText("Incomplete").waitFor();
  await replays.first().getByText("/var/log/nginx/*.log, to topic again").waitFor();

  const sent = { bytes: 4e6, totalBytes: 4e6, records: 20_000 };
  await Promise.all(hosts.slice(0, 500).map((agent) => report(agent, { state: "done", ...sent })));
  await page.getByText("25%, 500 of 2,000 hosts done").waitFor();
  await tab.assertAccessible();
  await tab.screenshot("replays");
  const withFleet = (await watchers()) - 1;

  await page.getByRole("link", { name: `Replay ${id}` }).click();
  await page.getByText("1 to 50 of 2,000 hosts").waitFor();
  await report("web-1999", {
    state: "done",
    ...sent,
    problems: [`${MARKUP}\u202e`],
    notes: ["09:00 is gone"],
  });
  await report("web-1500", { state: "running", ...sent, bytes: 1e6, blockedBy: "the topic does not exist" });
  const rows = page.locator(".replay-hosts > li");
  await rows.nth(1).getByText("Waiting: the topic does not exist").waitFor();
  assert.deepEqual((await rows.first().locator("p").allTextContents()).slice(0, 2), [
    `Not sent: ${MARKUP}\\u202e`,
    "Note: 09:00 is gone",
  ]);
  assert.equal(await rows.count(), 50);
  await tab.screenshots("replay");

  await page.getByLabel("State").selectOption("done");
  await page.getByText("1 to 50 of 500 hosts").waitFor();
  await page.getByRole("button", { name: "Next" }).click();
  await rows.first().getByText("web-0050").waitFor();
  await page.getByRole("searchbox").pressSequentially("0499");
  await rows.first().getByText("web-0499").waitFor();
  assert.equal(await rows.count(), 1);

  await page.getByRole("button", { name: "Cancel replay" }).click();
  await tab.assertAccessible();
  await page.getByRole("button", { name: "Cancel on all hosts" }).click();
  await page.getByText("Canceled by console@").waitFor();
  assert.doesNotMatch(await ctl("get", "/logagent/web-", "--prefix", "--keys-only"), /\.replays/);

  await page.goto(`${harness.url}/#/replay/unknown`);
  await page.getByText("There is no such replay").waitFor();

  // The view's watch ends with the page.
  await page.getByRole("link", { name: "Replays" }).click();
  await eventually(async () => assert.equal(await watchers(), withFleet + 1), LONG_TIMEOUT);
  await page.getByRole("link", { name: "Store" }).click();
  await eventually(async () => assert.equal(await watchers(), withFleet), LONG_TIMEOUT);
});

test("the list marks a blocked replay, and one that has sent nothing", async () => {
  await using tab = await browser.open(`${harness.url}/#/replay`);
  const { id, report } = await startReplay(["db-3"]);
  const row = tab.page.locator(".replays > li", { hasText: id });
  await report("db-3", { state: "running", totalBytes: 9, blockedBy: "the topic does not exist" });
  await row.getByText("Blocked", { exact: true }).waitFor();
  await row.getByText("0%, 0 of 1 host done, 1 blocked").waitFor();
  assert.match(await ctl("replay", "status", id), /is blocked\./);
  await report("db-3", { state: "done", totalBytes: 0 });
  await row.getByText("Nothing sent", { exact: true }).waitFor();
  await row.getByText("No matching lines, 1 of 1 host done").waitFor();
  assert.match(await ctl("replay", "history"), new RegExp(`${id}.*nothing sent`));
  await tab.assertAccessible();
});

test("viewing and canceling need the user's own permissions", async () => {
  const { id } = await startReplay(["db-2"]);
  const keys = ["/logagent/", "/.logagent/replays/logagent/"];
  const users = { ann: ["readwrite", keys], bob: ["read", keys], eve: ["read", ["/logagent/"]] } as const;
  for (const [user, [type, prefixes]] of Object.entries(users)) {
    await ctl("user", "add", `${user}:pw`);
    await ctl("role", "add", user);
    for (const prefix of prefixes) await ctl("role", "grant-permission", user, type, prefix, "--prefix");
    await ctl("user", "grant-role", user, user);
  }
  await ctl("user", "add", "root:pw");
  await ctl("auth", "enable");
  await using tab = await browser.open(`${harness.url}/#/replay/${id}`);
  const { page } = tab;
  const logIn = async (user: string) => {
    await page.getByLabel("User").fill(user);
    await page.getByLabel("Password").fill("pw");
    await page.getByLabel("Password").press("Enter");
  };
  const cancel = async () => {
    await page.getByRole("button", { name: "Cancel replay" }).click();
    await page.getByRole("button", { name: "Cancel on all hosts" }).click();
  };

  await logIn("bob");
  await cancel();
  await page.getByText("Canceling a replay requires write permission").waitFor();
  await page.getByRole("button", { name: "Log out" }).click();
  await logIn("eve");
  await page.getByText("requires read permission on /.logagent/replays/logagent/").waitFor();
  assert.equal(await page.getByText("db-2").count(), 0);
  await page.getByRole("button", { name: "Log out" }).click();
  await logIn("ann");
  await cancel();
  await page.getByText("Canceled by ann").waitFor();
});
