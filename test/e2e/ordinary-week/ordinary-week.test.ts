// A week in which nothing goes wrong must raise no alarm. An "hour" lasts until `logctl watermark` has a final result for it.
import assert from "node:assert/strict";
import { truncateSync } from "node:fs";
import { test } from "node:test";
import { startLogstore } from "../../support/harness.ts";
import { eventually, runBin, temporaryFolder } from "../../support/process.ts";
import { AlertHistory } from "./alerts.ts";
import { DAYS, type Day, Host } from "./host.ts";

const WAIT = { timeoutMs: 90_000, intervalMs: 250 } as const;
/** Each host has over 100 logs. */
const FEW_OPEN_FILES = { openFilesMax: 32 };

/** The entries by topic. Their paths are relative to the topic's folder. */
type Entries = Readonly<Record<string, { readonly path: string; readonly [option: string]: unknown }>>;

const FIRST_ENTRIES: Entries = {
  web: { path: "access.log" },
  app: { path: "*.log" },
  system: { path: "**" },
  jobs: { path: "*.log" },
  batch: { path: "*.log" },
  payments: { path: "payments.log", rateLimit: { linesPerSecond: 50 } },
};
const EDITS: Partial<Record<Day, Entries>> = {
  tue: { app: { path: "*.log", maxLineBytes: 65_536 } },
  wed: { web: { path: "*.log" } },
  // Only one host gets this service, a day later.
  thu: { search: { path: "search.log" } },
  sat: { app: { path: "*.log" } },
};

test("an ordinary week is complete and raises no alarm, and a real loss shows only in its topic", {
  timeout: 600_000,
}, async () => {
  await using store = await startLogstore();
  const root = temporaryFolder("logs");
  await using web1 = new Host(root, "web1");
  await using web2 = new Host(root, "web2");
  await using web3 = new Host(root, "web3");
  await using web4 = new Host(root, "web4");
  const week = new Week(store.endpoint, root, [web1, web2, web3, web4]);
  const restarted = { mon: web1, tue: web2, wed: web3, thu: web4, fri: web1, sat: web2, sun: web3 };

  await week.edit(FIRST_ENTRIES);
  await Promise.all(week.hosts.map((host) => host.boot(store.endpoint, host === web2 ? FEW_OPEN_FILES : {})));
  await week.hour("the first start", () => week.untilApplied());
  for (const day of DAYS) {
    await week.hour(`${day}: jobs, logins and changes`, async () => {
      for (const host of week.hosts) host.runDailyJob(day);
      for (const host of week.hosts) host.logIn();
      if (day === "fri") web3.write("search/search.log", 20);
      if (day === "fri") await week.scaleIn(web4);
      if (EDITS[day] === undefined) return;
      await week.edit(EDITS[day]);
      for (const host of week.hosts) host.logIn();
      await week.untilApplied();
    });
    await week.hour(`${day}: cleanup, during a restart of ${restarted[day].id}`, async () => {
      await restarted[day].agent.running().stop();
      for (const host of week.hosts) host.cleanUp(day);
      restarted[day].serve();
      await restarted[day].agent.restart();
    });
    await week.hour(`${day}: logrotate`, () => Promise.all(week.hosts.map((host) => host.rotate())));
    assert.deepEqual(await week.hostsWithDataLost(), [], day);
  }
  const wholeWeek = ["--since=8d", `--until=${new Date().toISOString()}`];
  assert.equal((await week.watermark(wholeWeek)).result, "complete");
  await week.alerts.assertFired([]);

  // The rate limit holds a burst back, and then the log is emptied.
  const linesBefore = web1.delivered("payments").size;
  web1.write("payments/payments.log", 20_000);
  await eventually(() => assert.ok(web1.delivered("payments").size > linesBefore), WAIT);
  truncateSync(`${web1.logs}/payments/payments.log`);
  for (const host of week.hosts) host.serve();
  for (const topic of Object.keys(week.entries)) {
    const { result, hosts } = await week.watermark(["--since=8d", "--topic", topic]);
    const expected = topic === "payments" ? ["lost", "web1"] : ["complete"];
    assert.deepEqual([topic, result, ...hosts.map(({ agent }) => agent)], [topic, ...expected]);
  }
  for (const host of week.hosts) host.assertDelivered(host === web1 ? { except: "payments" } : {});
  await eventually(async () => assert.deepEqual(await week.hostsWithDataLost(), ["web1"]), WAIT);
  await week.scrape();
  // The possible loss is whatever was written between the last poll and the truncation.
  await week.alerts.assertFired([
    { alert: "LogagentLostBytes", instance: "web1" },
    { alert: "LogagentPossibleLoss", instance: "web1" },
  ]);
});

/** What the fleet's operators do and see. */
class Week {
  readonly alerts = new AlertHistory();
  hosts: readonly Host[];
  entries: Entries = {};
  readonly #endpoint: string;
  readonly #root: string;
  #hourStart = new Date().toISOString();

  constructor(endpoint: string, root: string, hosts: readonly Host[]) {
    this.#endpoint = endpoint;
    this.#root = root;
    this.hosts = hosts;
  }

  /** The hour must be complete, and its lines must have arrived when `logctl` says so. */
  async hour(name: string, events: () => unknown): Promise<void> {
    for (const host of this.hosts) host.serve();
    await events();
    for (const host of this.hosts) host.serve();
    const end = new Date(Date.now() + 1).toISOString();
    const report = await this.watermark(["--since", this.#hourStart, "--until", end]);
    assert.equal(report.result, "complete", `${name}: ${JSON.stringify(report, null, 2)}`);
    for (const host of this.hosts) host.assertDelivered();
    await this.scrape();
    this.#hourStart = end;
  }

  async edit(changed: Entries): Promise<void> {
    this.entries = { ...this.entries, ...changed };
    const list = Object.entries(this.entries).map(([topic, entry]) => ({
      ...entry,
      path: `${this.#root}/\${ip}/${topic}/${entry.path}`,
      topic,
    }));
    await this.#succeed("put", "/logagent/groups/all/collect_config", JSON.stringify(list));
  }

  async untilApplied(): Promise<void> {
    await eventually(async () => {
      const applied = (await this.#agents()).filter(({ configState }) => configState === "applied");
      assert.equal(applied.length, this.hosts.length);
    }, WAIT);
  }

  /** The manual's recipe. */
  async scaleIn(host: Host): Promise<void> {
    await this.#succeed("verify", "--host", host.id, "--drained");
    await host.agent.running().stop();
    await this.#succeed("watermark", "--dismiss", "--host", host.id);
    host.assertDelivered();
    this.hosts = this.hosts.filter((other) => other !== host);
  }

  watermark(flags: readonly string[]): Promise<{ result: string; hosts: { agent: string }[] }> {
    return this.#json("watermark", "--wait=45s", ...flags);
  }

  async hostsWithDataLost(): Promise<string[]> {
    const agents = await this.#agents();
    return agents.flatMap(({ agent, findings }) =>
      findings.some(({ code }) => code === "data-lost") ? agent : [],
    );
  }

  scrape(): Promise<void> {
    return this.alerts.scrapeHour([
      { job: "etcd", instance: "store", endpoint: this.#endpoint },
      ...this.hosts.map(({ id, agent }) => ({
        job: "logagent",
        instance: id,
        endpoint: `http://${agent.http}`,
      })),
    ]);
  }

  #agents() {
    type Agent = { agent: string; configState: string; findings: { code: string }[] };
    return this.#json<Agent[]>("agents");
  }

  async #json<Output>(...args: readonly string[]): Promise<Output> {
    const { stdout, stderr } = await runBin("logctl", ["--endpoints", this.#endpoint, "-w", "json", ...args]);
    assert.notEqual(stdout, "", stderr);
    return JSON.parse(stdout);
  }

  async #succeed(...args: readonly string[]): Promise<void> {
    const { code, stdout, stderr } = await runBin("logctl", ["--endpoints", this.#endpoint, ...args]);
    assert.equal(code, 0, stdout + stderr);
  }
}
