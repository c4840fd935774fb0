// Runs the released programs, and stores what they wrote in fixtures/.
//
//   node test/integration/upgrade/generate-fixtures.ts [RELEASE...]
//
// Run it to add a release or a scenario, never to make a test pass: the fixtures stand for data that users already have.
// It needs git history, `ip`, OpenSSL, user namespaces, and the Kafka, etcdctl and systemd tools that the compat suite downloads.
//
// The releases record facts about their host, and LMDB even stores the boot id. So they run in namespaces, on a made-up
// host, and their files are saved unedited.
import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { once } from "node:events";
import {
  appendFileSync,
  cpSync,
  existsSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  renameSync,
  rmSync,
  writeFileSync,
} from "node:fs";
import { createConnection } from "node:net";
import path from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { pino } from "pino";
import { systemClock } from "../../../base/async/clock.ts";
import { ensureKafka } from "../../support/deps/programs.js";
import { etcdctl, etcdProgram } from "../../support/etcd/etcd.ts";
import { JOURNAL_ENV, JOURNAL_TOOLS, TestJournal } from "../../support/journal.ts";
import { startKafka } from "../../support/kafka/broker.ts";
import { consumeAll } from "../../support/kafka/consume.ts";
import { mustRun } from "../../support/namespace.ts";
import { eventually, type RunningProcess, run, startProcess } from "../../support/process.ts";
import { checkOut } from "../../support/release.ts";
import { FIXTURES, HOST, lines, RELEASES, type Release, releasesFrom, saveFixture } from "./fixture.ts";
import {
  assertStoreState,
  CALL,
  connect,
  hasAuth,
  LEASE,
  LEASE_IN_WAL,
  LEASE_WITHOUT_KEYS,
  READER,
  ROOT,
} from "./store-state.ts";

const IN_NAMESPACE = "LOGAGENT_FIXTURE_HOST";
/** An empty tmpfs on the made-up host. */
const SCRATCH = "/var/log";
const ENDPOINT = `http://${HOST.address}:2379`;
const AGENT_HTTP = "127.0.0.1:2381";
const PATIENT = { timeoutMs: 120_000 } as const;
/** Long enough for an agent to find a new file, or new lines. */
const NOTICE_MS = 3_000;

const MODULES_SINCE_0_4: Modules = {
  ClusterPin: ["kafka/cluster/cluster-pin.ts"],
  DeliveryError: ["kafka/delivery-error.ts"],
  ExactlyOnceFixture: ["test/unit/logagent/exactly-once/exactly-once-fixture.ts"],
  startReplay: ["ctl/fleet/replay/replay-store.ts"],
  Cluster: ["test/support/ctl/kubernetes-cluster.ts"],
  MANAGED: ["test/support/ctl/kubernetes-cluster.ts"],
};

/** The modules that the generator calls, by release. 0.1.0 has none of them. */
const MODULES: Readonly<Partial<Record<Release, Modules>>> = {
  "733b4158": {
    ClusterPin: ["logagent/sink/kafka/cluster/cluster-pin.ts"],
    DeliveryError: ["logagent/sink/destination.ts"],
    ExactlyOnceFixture: ["test/logagent/positions/exactly-once-bed.ts", "ExactlyOnceBed"],
  },
  "4f441aa5": {
    ClusterPin: ["logagent/outputs/kafka/cluster/cluster-pin.ts"],
    DeliveryError: ["logagent/outputs/batching/destination.ts"],
    ExactlyOnceFixture: ["test/unit/logagent/state/positions/exactly-once-fixture.ts"],
    startReplay: ["ctl/fleet/replay/replay-store.ts"],
  },
  ed8ead8b: MODULES_SINCE_0_4,
  c2aeb5a5: MODULES_SINCE_0_4,
};

/** By today's name: the release's file, and its export if that had another name. */
type Modules = Readonly<Record<string, readonly [file: string, name?: string]>>;

interface Checkout {
  readonly release: Release;
  readonly folder: string;
}

const names = process.argv.slice(2);
const releases = RELEASES.filter((release) => names.length === 0 || names.includes(release));
assert.ok(releases.length >= names.length, `Unknown release, expected ${RELEASES.join(" or ")}`);

if (process.env[IN_NAMESPACE] === undefined) {
  // The made-up host has no network to download them from.
  await etcdProgram("etcdctl");
  await ensureKafka();
  const namespaces = ["--map-root-user", "--mount", "--net", "--uts", "--pid", "--fork", "--mount-proc"];
  const env = { ...process.env, [IN_NAMESPACE]: "1", PATH: `${process.env.PATH}:/usr/sbin:/sbin` };
  const command = [process.execPath, import.meta.filename, ...names];
  process.exitCode = spawnSync("unshare", [...namespaces, ...command], { env, stdio: "inherit" }).status ?? 1;
} else {
  setUpHost();
  for (const release of releases) {
    const checkout = { release, folder: await checkOut(release) };
    rmSync(path.join(FIXTURES, release), { recursive: true, force: true });
    await generateStore(checkout);
    await generateAgent(checkout);
    if (release === "70310e8") continue;
    await generatePositions(checkout);
    await generateBeginnings(checkout);
    if (releasesFrom("4f441aa5").includes(release)) await generateHistory(checkout);
    if (!releasesFrom("ed8ead8b").includes(release)) continue;
    await generateDiskBuffer(checkout);
    await generateWithheld(checkout);
    await generateLogin(checkout);
    if (releasesFrom("c2aeb5a5").includes(release)) await generateWatermarks(checkout);
  }
}

function setUpHost(): void {
  assert.equal(process.pid, 1, `${IN_NAMESPACE} is set outside the namespaces`);
  mustRun("mount", "-t", "tmpfs", "scratch", SCRATCH);
  process.env.TMPDIR = SCRATCH;
  // Hides the hardware id and the MAC addresses.
  mustRun("mount", "-t", "tmpfs", "empty", "/sys/class");
  const ids = { "/etc/machine-id": HOST.machineId, "/proc/sys/kernel/random/boot_id": HOST.bootId };
  for (const [target, id] of Object.entries(ids)) {
    const source = path.join(SCRATCH, path.basename(target));
    writeFileSync(source, `${id}\n`);
    mustRun("mount", "--bind", source, target);
  }
  mustRun("hostname", HOST.name);
  mustRun("ip", "link", "set", "lo", "up");
  mustRun("ip", "address", "add", `${HOST.address}/32`, "dev", "lo");
}

/** The comments give the revision of each write. */
async function generateStore(checkout: Checkout): Promise<void> {
  const { release } = checkout;
  const root = emptyFolder("store");
  {
    await using _store = await startStore(checkout, root);
    using client = connect(ENDPOINT);
    const putAll = (pairs: readonly (readonly [string | Buffer, string])[]) => {
      const success = pairs.map(([key, value]) => ({ kind: "put" as const, key, value }));
      return client.txn({ compare: [], success, failure: [] }, CALL);
    };
    for (const first of [0, 100, 200]) {
      const numbers = Array.from({ length: 100 }, (_, n) => first + n);
      await putAll(numbers.map((n) => [`bulk/${String(n).padStart(3, "0")}`, "v".repeat(n)])); // 2 to 4
    }
    await putAll([
      ["bulk/large", "large".repeat(60_000)],
      [Buffer.from([0xff, 0, 0xfe]), ""],
    ]); // 5
    await putAll([
      ["app/color", "red"],
      ["app/old", "deleted later"],
      ["app/compacted", "deleted at the compaction revision"],
    ]); // 6
    const success = [
      { kind: "put", key: "app/color", value: "green" },
      { kind: "delete", key: "app/compacted" },
    ] as const;
    await client.txn({ compare: [], success, failure: [] }, CALL); // 7
    await client.put("app/color", "blue", CALL); // 8
    await client.leaseGrant(3_600, { ...CALL, id: LEASE });
    await client.leaseGrant(7_200, { ...CALL, id: LEASE_WITHOUT_KEYS });
    await client.put("app/leased", "held", { ...CALL, lease: LEASE }); // 9
    await client.put("app/late", "deleted in the WAL", CALL); // 10
    await client.delete("app/old", CALL); // 11
    await client.compact(7, { ...CALL, physical: true });
    if (hasAuth(release)) await enableAuth();
  }
  {
    await using store = await startStore(checkout, root);
    using client = connect(ENDPOINT, hasAuth(release) ? ROOT : undefined);
    await client.leases(CALL);
    // The store commits its backend 100 ms after a write. Wait for the entries of the start, then beat the next commit.
    await sleep(500);
    await client.put("app/color", "yellow", CALL); // 12
    await client.leaseGrant(1_800, { ...CALL, id: LEASE_IN_WAL });
    await client.put("app/new", "only in the WAL", { ...CALL, lease: LEASE_IN_WAL }); // 13
    await client.delete("app/late", CALL); // 14
    await store.kill();
  }
  const backend = readFileSync(path.join(root, "data", "member", "db"));
  assert.ok(
    !backend.includes("yellow"),
    "The backend was committed before the kill. Run the generator again.",
  );
  saveFixture(release, "store", root);

  await using _store = await startStore(checkout, root);
  await assertStoreState(release, ENDPOINT);
  const snapshot = emptyFolder("snapshot");
  const login = hasAuth(release) ? [`--user=${ROOT.user}:${ROOT.password}`] : [];
  const args = [...login, "snapshot", "save", path.join(snapshot, "backup.db")];
  const { code, stderr } = await etcdctl(args, { endpoint: ENDPOINT });
  assert.equal(code, 0, stderr);
  saveFixture(release, "snapshot", snapshot);
}

async function enableAuth(): Promise<void> {
  using client = connect(ENDPOINT);
  for (const [{ user, password }, role] of [
    [ROOT, "root"],
    [READER, "read-app"],
  ] as const) {
    await client.auth.userAdd(user, { ...CALL, password });
    await client.auth.roleAdd(role, CALL);
    await client.auth.userGrantRole({ user, role }, CALL);
  }
  const permission = { type: "READ", key: Buffer.from("app/"), rangeEnd: Buffer.from("app0") } as const;
  await client.auth.roleGrantPermission("read-app", permission, CALL);
  await client.auth.enable(CALL);
}

/**
 * Leaves an agent that has shipped lines 1 to 3 of app.log, and has lost line 2 of jobs.log. From 733b4158 on, it has
 * also shipped messages 1 to 3 of the journal and of a syslog port, and has a group. Each input has 4 to 6 left to ship.
 */
async function generateAgent(checkout: Checkout): Promise<void> {
  const { release } = checkout;
  const hasMessageInputs = release !== "70310e8";
  const [root, out] = [emptyFolder("agent"), emptyFolder("out")];
  mkdirSync(path.join(root, "logs"));
  const [app, jobs] = [path.join(root, "logs", "app.log"), path.join(root, "logs", "jobs.log")];
  const journal = hasMessageInputs ? new TestJournal(path.join(root, "journal")) : undefined;
  const output = (topic: string) => path.join(out, `${topic}.log`);
  const shipped = (topic: string, text: string) =>
    eventually(() => assert.equal(readFileSync(output(topic), "utf8"), text));
  // A folder in place of its output file blocks a topic.
  const block = (topic: string) => {
    rmSync(output(topic));
    mkdirSync(output(topic));
  };

  await using _store = await startStore(checkout, emptyFolder("agent-store"));
  using client = connect(ENDPOINT);
  const fileEntries = [
    { path: app, topic: "app" },
    { path: jobs, topic: "jobs" },
  ];
  const syslogEntry = { syslog: { listen: `tcp://127.0.0.1:${HOST.syslogPort}` }, topic: "syslog" };
  const list = hasMessageInputs ? [...fileEntries, syslogEntry] : fileEntries;
  await client.put(`/logagent/${HOST.address}/collect_config`, JSON.stringify(list), CALL);
  if (journal !== undefined) {
    const entry = { journal: { name: "system", directory: journal.folder }, topic: "journal" };
    await client.put("/logagent/groups/all/collect_config", JSON.stringify([entry]), CALL);
  }
  const startAgent = agentStarter(checkout, { root, sink: { type: "file", path: out } });

  writeFileSync(app, lines("app", 1, 3));
  writeFileSync(jobs, lines("jobs", 1, 1));
  {
    journal?.write(["journal 1", "journal 2", "journal 3"]);
    await using agent = await startAgent();
    await shipped("app", lines("app", 1, 3));
    await shipped("jobs", lines("jobs", 1, 1));
    if (hasMessageInputs) {
      await shipped("journal", lines("journal", 1, 3));
      await sendSyslog(lines("<13>syslog", 1, 3));
      await shipped("syslog", lines("<13>syslog", 1, 3));
      // In the same run, so that one segment has both acknowledged and undelivered messages.
      block("syslog");
      await sendSyslog(lines("<13>syslog", 4, 6));
      await agent.waitForLine(/syslog.*EISDIR/);
      // The agent notes that it has a config of its own at its next identity check.
      const identity = path.join(root, "data", "identity.json");
      await eventually(() => assert.match(readFileSync(identity, "utf8"), /hadOwnConfig/));
    }
  }

  block("jobs");
  appendFileSync(jobs, lines("jobs", 2, 2));
  {
    await using agent = await startAgent();
    await agent.waitForLine(/jobs.*EISDIR/);
  }

  rmSync(jobs);
  {
    await using _agent = await startAgent();
    const losses = path.join(root, "data", "checkpoints", "losses.jsonl");
    await eventually(() => assert.match(readFileSync(losses, "utf8"), /jobs\.log/), { timeoutMs: 60_000 });
  }

  appendFileSync(app, lines("app", 4, 6));
  if (journal !== undefined) {
    journal.write(["journal 4", "journal 5", "journal 6"]);
    // The tests replay this output, because they run without systemd.
    const exportArgs = [`--directory=${journal.folder}`, "--output=export"];
    const { code, stdout, stderr } = await run(JOURNAL_TOOLS.journalctl, exportArgs, { env: JOURNAL_ENV });
    assert.equal(code, 0, stderr);
    writeFileSync(path.join(root, "journal.export"), stdout);
    await pinCluster(checkout, path.join(root, "data", "kafka-cluster.json"));
  }
  saveFixture(release, "agent", root);
}

/** Calls the code that the release runs when a broker first responds. */
async function pinCluster(checkout: Checkout, clusterFile: string): Promise<void> {
  const ClusterPin = await importFrom(checkout, "ClusterPin");
  const options = { clusterFile, clusterId: "auto", brokers: ["kafka.example:9092"] };
  const pin = new ClusterPin(options, { logger: pino({ enabled: false }) });
  await pin.check("pinned-cluster", { isConfigured: true });
  assert.ok(existsSync(clusterFile));
}

/** Leaves checkpoints after line 2 and committed positions after line 3, as a crash does. Lines 4 to 6 are not shipped. */
async function generatePositions(checkout: Checkout): Promise<void> {
  await using harness = await exactlyOnceHarness(checkout);
  writeFileSync(harness.path(), "");
  const ship = async (first: number, last: number) => {
    const agent = await harness.start({ from: "end" });
    await eventually(() => assert.ok(harness.broker.positions.size > 1));
    appendFileSync(harness.path(), lines("app", first, last));
    await eventually(() => assert.equal(harness.broker.lines("t").length, last));
    await agent.stop();
  };
  await ship(1, 2);
  harness.setFolder("earlier", "data");
  await ship(3, 3);
  harness.setFolder("data", "earlier");
  harness.setFolder("earlier");
  appendFileSync(harness.path(), lines("app", 4, 6));
  // One record per line: the key, a tab and the value.
  const records = [...harness.broker.positions].map(([key, value]) => `${key}\t${value}\n`);
  writeFileSync(path.join(harness.folder, "positions.tsv"), records.join(""));
  saveFixture(checkout.release, "positions", harness.folder);
}

/** Leaves a new `from: end` entry that was applied after line 3, and never reached a broker. Lines 4 to 6 came later. */
async function generateBeginnings(checkout: Checkout): Promise<void> {
  await using harness = await exactlyOnceHarness(checkout);
  const DeliveryError = await importFrom(checkout, "DeliveryError");
  harness.broker.hooks.fence = () => {
    throw new DeliveryError("ECONNREFUSED", "Cannot reach the broker", { remedy: "again" });
  };
  writeFileSync(harness.path(), lines("app", 1, 3));
  const agent = await harness.start({ from: "end" });
  const checkpoints = path.join(harness.folder, "data", "checkpoints");
  const isInCheckpoints = releasesFrom("ed8ead8b").includes(checkout.release);
  const [file, text] = isInCheckpoints ? ["checkpoints", '"offline"'] : ["beginnings.json", "app.log"];
  await eventually(() => assert.ok(readFileSync(path.join(checkpoints, file), "utf8").includes(text)));
  await agent.stop();
  appendFileSync(harness.path(), lines("app", 4, 6));
  saveFixture(checkout.release, "beginnings", harness.folder);
}

/**
 * Leaves an agent that has shipped app.log and routed.log to Kafka, with its delivery log. records.tsv has the topic and
 * the `pos` header of each record that Kafka got. keys.tsv has the agent's config and four replays of app.log, each named
 * by its topic: `done` has finished, `stopped` has sent some lines, `canceled` never ran, and `repair` waits to send lines 2 and 3.
 */
async function generateHistory(checkout: Checkout): Promise<void> {
  const root = emptyFolder("history");
  mkdirSync(path.join(root, "logs"));
  const [app, routed] = [path.join(root, "logs", "app.log"), path.join(root, "logs", "routed.log")];
  const time = new Date(Date.now() - 60_000).toISOString();
  await using kafka = await startKafka({ own: true });
  const { brokers } = kafka;
  for (const topic of ["app", "routed", "second", "done", "stopped"]) await kafka.createTopic(topic);
  const consume = (topic: string, count: number) =>
    consumeAll({ brokers, topic, until: (all) => all.length >= count, timeoutMs: 120_000 });
  await using _store = await startStore(checkout, emptyFolder("history-store"));
  using client = connect(ENDPOINT);
  const entries = [
    { path: app, topic: "app" },
    {
      path: routed,
      topic: "routed",
      delivery: "exactly-once",
      parse: { pattern: "^routed (?<n>.+)" },
      excludeWhen: [{ n: "3" }],
      routes: [{ topic: "second", when: { n: "2" } }],
    },
  ];
  await client.put(`/logagent/${HOST.address}/collect_config`, JSON.stringify(entries), CALL);
  const logctl = async (...args: string[]) => {
    const command = [path.join(checkout.folder, "ctl", "bin.js"), "--endpoints", ENDPOINT, "-w", "json"];
    const { code, stdout, stderr } = await run(process.execPath, [...command, "replay", ...args]);
    assert.equal(code, 0, stderr);
    return JSON.parse(stdout);
  };
  const replay = (topic: string, ...args: string[]) =>
    logctl("--host", HOST.address, "--path", app, "--since", "1h", "--topic", topic, ...args);
  const startAgent = agentStarter(checkout, { root, sink: { brokers } });
  {
    writeFileSync(app, lines(`${time} app`, 1, 100));
    writeFileSync(routed, lines("routed", 1, 4));
    await using _agent = await startAgent();
    await Promise.all([consume("app", 100), consume("routed", 2), consume("second", 1)]);
  }
  {
    // The second start moves the segments of the first run from deliveries.recent.jsonl into the log.
    appendFileSync(app, lines(`${time} app`, 101, 300));
    appendFileSync(routed, lines("routed", 5, 5));
    await using _agent = await startAgent();
    const records = [];
    for (const [topic, count] of Object.entries({ app: 300, routed: 3, second: 1 }))
      for (const { headers } of await consume(topic, count)) records.push(`${topic}\t${headers.pos}\n`);
    writeFileSync(path.join(root, "records.tsv"), records.join(""));
    await replay("done", "--wait");
    await replay("stopped", "--rate", "1kB");
    await eventually(async () => assert.ok((await logctl("status")).records >= 2), { timeoutMs: 60_000 });
  }
  const { id, since, until, deadline } = await replay("canceled");
  await logctl("cancel", id);

  // `verify --repair` needs a running agent, which would finish the repair. This makes the call that it ends with.
  const startReplay = await importFrom(checkout, "startReplay");
  const fileId = (await consume("app", 1))[0]?.headers.pos?.split(":")[0];
  const ranges = [[lines(`${time} app`, 1, 1).length, lines(`${time} app`, 1, 3).length]];
  await startReplay(
    { ...CALL, client, prefix: "/logagent", user: "root", clock: systemClock, random: { uint64: () => 1n } },
    {
      targets: [{ agent: HOST.address, state: "offline" }],
      sink: "default",
      sinceMs: Date.parse(since),
      untilMs: Date.parse(until),
      deadlineMs: Date.parse(deadline),
      files: new Map([[HOST.address, [{ id: fileId, path: app, topic: "repair", ranges }]]]),
    },
  );
  await saveKeys(root);
  saveFixture(checkout.release, "history", root);
}

/**
 * Leaves an agent that was stopped while Kafka was down. Kafka has lines 1 to 2,000 of app.log. Two generations of the
 * log were deleted: the disk buffer has lines 2,001 to 3,000 of the first, behind a hole, and all of the second, which
 * are lines 3,001 to 4,000. The live file has lines 4,001 to 4,100. From c2aeb5a5 on, the copies have checksums.
 */
async function generateDiskBuffer(checkout: Checkout): Promise<void> {
  const root = emptyFolder("disk-buffer");
  mkdirSync(path.join(root, "logs"));
  const app = path.join(root, "logs", "app.log");
  await using _store = await startStore(checkout, emptyFolder("disk-buffer-store"));
  await collect([{ path: app, topic: "app" }]);
  writeFileSync(app, lines("app", 1, 2_000));
  let startAgent: () => Promise<RunningProcess>;
  {
    await using kafka = await startKafka({ own: true });
    const { brokers } = kafka;
    await kafka.createTopic("app");
    startAgent = agentStarter(checkout, { root, sink: { brokers } });
    await using _agent = await startAgent();
    await consumeAll({ brokers, topic: "app", until: (all) => all.length >= 2_000, timeoutMs: 120_000 });
    await drained(checkout);
  }
  {
    await using _agent = await startAgent();
    const buffer = path.join(root, "data", "disk-buffer");
    for (const [index, text] of [lines("app", 2_001, 3_000), lines("app", 3_001, 4_000)].entries()) {
      appendFileSync(app, text);
      await sleep(NOTICE_MS);
      rmSync(app);
      await eventually(() => assert.equal(readdirSync(buffer).length, index + 1), PATIENT);
    }
    writeFileSync(app, lines("app", 4_001, 4_100));
    await sleep(NOTICE_MS);
  }
  saveFixture(checkout.release, "disk-buffer", root);
}

/**
 * Leaves an agent that has filtered, sampled and skipped lines of app.log.1 and app.log, under two sets of rules. Every
 * tenth line is a debug line, which the entry excludes. shipped.txt has the lines that Kafka got.
 */
async function generateWithheld(checkout: Checkout): Promise<void> {
  const root = emptyFolder("withheld");
  mkdirSync(path.join(root, "logs"));
  const app = path.join(root, "logs", "app.log");
  await using kafka = await startKafka({ own: true });
  const { brokers } = kafka;
  await kafka.createTopic("app");
  await using _store = await startStore(checkout, emptyFolder("withheld-store"));
  const startAgent = agentStarter(checkout, { root, sink: { brokers } });
  const rateLimit = { bytesPerSecond: 5_000, maxBacklogBytes: 65_536 };
  for (const [run, oneIn] of [3, 2].entries()) {
    await collect([{ path: app, topic: "app", exclude: ["debug"], sample: [{ oneIn }], rateLimit }]);
    await using _agent = await startAgent();
    // In the second run, the file gets lines under the new rules before it is rotated.
    for (const part of run === 0 ? [0] : [1, 2]) {
      if (part === 2) renameSync(app, `${app}.1`);
      const time = new Date().toISOString();
      const numbers = Array.from({ length: 8_000 }, (_, n) => part * 8_000 + n + 1);
      appendFileSync(app, numbers.map((n) => `${time} ${n % 10 === 0 ? "debug" : "info"} ${n}\n`).join(""));
      await sleep(NOTICE_MS);
      await drained(checkout);
    }
  }
  const records = await consumeAll({ brokers, topic: "app" });
  writeFileSync(path.join(root, "shipped.txt"), records.map(({ value }) => `${value}\n`).join(""));
  const checkpoints = path.join(root, "data", "checkpoints");
  assert.equal(readdirSync(path.join(checkpoints, "skipped")).length, 2);
  assert.equal(
    JSON.parse(readFileSync(path.join(checkpoints, "selections.json"), "utf8")).selections.length,
    2,
  );
  saveFixture(checkout.release, "withheld", root);
}

/** Leaves the data folder of the agent `node-a`, with the store login that the release's controller issued. */
async function generateLogin(checkout: Checkout): Promise<void> {
  const root = emptyFolder("login");
  await using cluster = await (await importFrom(checkout, "Cluster")).create();
  await cluster.startStore();
  await cluster.startController([...(await importFrom(checkout, "MANAGED")), ...cluster.nodeMode]);
  await cluster.ready();
  const agent = await cluster.agent("node-a", cluster.api.addNode("node-a"));
  const running = await agent.start();
  await agent.ships("one");
  await running.stop();
  cpSync(path.dirname(agent.loginFile), path.join(root, "data"), { recursive: true });
  saveFixture(checkout.release, "login", root);
}

/**
 * Leaves a stopped agent whose topic `app` has a watermark and one gap, because app.log was replaced between two runs.
 * keys.tsv has its config and its watermark key.
 */
async function generateWatermarks(checkout: Checkout): Promise<void> {
  const root = emptyFolder("watermarks");
  mkdirSync(path.join(root, "logs"));
  const app = path.join(root, "logs", "app.log");
  await using kafka = await startKafka({ own: true });
  const { brokers } = kafka;
  await kafka.createTopic("app");
  await using _store = await startStore(checkout, emptyFolder("watermarks-store"));
  await collect([{ path: app, topic: "app" }]);
  const startAgent = agentStarter(checkout, { root, sink: { brokers } });
  for (const run of [0, 1]) {
    rmSync(app, { force: true });
    writeFileSync(app, lines("app", 3 * run + 1, 3 * run + 3));
    await using _agent = await startAgent();
    await drained(checkout);
    await eventually(() => {
      const { topics, gaps } = JSON.parse(readFileSync(path.join(root, "data", "watermarks.json"), "utf8"));
      assert.deepEqual([topics.length, gaps.length], [1, run]);
    }, PATIENT);
    await sleep(NOTICE_MS);
  }
  await saveKeys(root);
  saveFixture(checkout.release, "watermarks", root);
}

/** Writes the store's keys and values to keys.tsv, oldest first. */
async function saveKeys(root: string): Promise<void> {
  using client = connect(ENDPOINT);
  const { kvs } = await client.range("/", { ...CALL, prefix: true });
  const rows = kvs
    .toSorted((a, b) => a.createRevision - b.createRevision)
    .map(({ key, value }) => `${key}\t${value}\n`);
  writeFileSync(path.join(root, "keys.tsv"), rows.join(""));
}

async function collect(entries: readonly object[]): Promise<void> {
  using client = connect(ENDPOINT);
  await client.put(`/logagent/${HOST.address}/collect_config`, JSON.stringify(entries), CALL);
}

/** Waits until the agent has nothing left to ship. */
function drained({ folder }: Checkout): Promise<void> {
  const command = [path.join(folder, "ctl", "bin.js"), "--endpoints", ENDPOINT];
  return eventually(async () => {
    const { code, stdout, stderr } = await run(process.execPath, [
      ...command,
      "verify",
      "--host",
      HOST.address,
      "--drained",
    ]);
    assert.equal(code, 0, stdout + stderr);
  }, PATIENT);
}

/** The release's own test harness: its tasks, checkpoints and transactional sink, with an in-memory broker. */
async function exactlyOnceHarness(checkout: Checkout) {
  return new (await importFrom(checkout, "ExactlyOnceFixture"))();
}

async function importFrom({ release, folder }: Checkout, symbol: string) {
  const [file, name = symbol] =
    MODULES[release]?.[symbol] ?? assert.fail(`Add ${symbol} of ${release} to MODULES`);
  return (await import(path.join(folder, file)))[name];
}

/** Writes the config of an agent, and returns a function that starts it. */
function agentStarter(checkout: Checkout, { root, sink }: { readonly root: string; readonly sink: object }) {
  const config = path.join(SCRATCH, "agent.yaml");
  writeFileSync(
    config,
    JSON.stringify({
      store: { endpoints: [ENDPOINT] },
      sink,
      dataDir: path.join(root, "data"),
      allow: [`${root}/logs/**`, `${root}/journal/**`],
      http: AGENT_HTTP,
      shutdown: { drainMs: 500 },
    }),
  );
  const args = [path.join(checkout.folder, "logagent", "bin.js"), "run", "--config", config];
  return () => startProcess(process.execPath, args, { readyLine: "agent is ready" });
}

function startStore({ folder }: Checkout, root: string): Promise<RunningProcess> {
  const args = [
    path.join(folder, "store", "bin.js"),
    `--data-dir=${path.join(root, "data")}`,
    `--listen-client-urls=${ENDPOINT}`,
    `--advertise-client-urls=${ENDPOINT}`,
  ];
  return startProcess(process.execPath, args, { readyLine: "ready to serve client requests" });
}

async function sendSyslog(text: string): Promise<void> {
  const socket = await eventually(async () => {
    const connecting = createConnection(HOST.syslogPort, "127.0.0.1");
    await once(connecting, "connect");
    return connecting;
  });
  await once(socket.end(text).resume(), "close");
}

function emptyFolder(name: string): string {
  const folder = path.join(SCRATCH, name);
  rmSync(folder, { recursive: true, force: true });
  mkdirSync(folder);
  return folder;
}
