// Runs the released programs, and stores what they wrote in fixtures/.
//
//   node test/integration/upgrade/generate-fixtures.ts [RELEASE...]
//
// Run it to add a release or a scenario, never to make a test pass: the fixtures stand for data that users already have.
// It needs git history, `ip`, user namespaces, and the etcdctl and systemd tools that the compat suite downloads.
//
// The releases record facts about their host, and LMDB even stores the boot id. So they run in namespaces, on a made-up
// host, and their files are saved unedited.
import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { once } from "node:events";
import {
  appendFileSync,
  existsSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  rmSync,
  writeFileSync,
} from "node:fs";
import { createConnection } from "node:net";
import path from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { pino } from "pino";
import { etcdctl, etcdProgram } from "../../support/etcd/etcd.ts";
import { JOURNAL_ENV, JOURNAL_TOOLS, TestJournal } from "../../support/journal.ts";
import { mustRun } from "../../support/namespace.ts";
import { eventually, type RunningProcess, run, startProcess } from "../../support/process.ts";
import { checkOut } from "../../support/release.ts";
import { FIXTURES, HOST, RELEASES, type Release, saveFixture } from "./fixture.ts";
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

interface Checkout {
  readonly release: Release;
  readonly folder: string;
}

const names = process.argv.slice(2);
const releases = RELEASES.filter((release) => names.length === 0 || names.includes(release));
assert.ok(releases.length >= names.length, `Unknown release, expected ${RELEASES.join(" or ")}`);

if (process.env[IN_NAMESPACE] === undefined) {
  // The made-up host has no network to download it from.
  await etcdProgram("etcdctl");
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
  const config = path.join(SCRATCH, "agent.yaml");
  writeFileSync(
    config,
    JSON.stringify({
      store: { endpoints: [ENDPOINT] },
      sink: { type: "file", path: out },
      dataDir: path.join(root, "data"),
      allow: [`${root}/logs/**`, `${root}/journal/**`],
      http: AGENT_HTTP,
      shutdown: { drainMs: 500 },
    }),
  );
  const args = [path.join(checkout.folder, "logagent", "bin.js"), "run", "--config", config];
  const startAgent = () => startProcess(process.execPath, args, { readyLine: "agent is ready" });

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
async function pinCluster({ folder }: Checkout, clusterFile: string): Promise<void> {
  const module = await import(path.join(folder, "logagent", "sink", "kafka", "cluster", "cluster-pin.ts"));
  const options = { clusterFile, clusterId: "auto", brokers: ["kafka.example:9092"] };
  const pin = new module.ClusterPin(options, { logger: pino({ enabled: false }) });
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
  const { DeliveryError } = await import(path.join(checkout.folder, "logagent", "sink", "destination.ts"));
  harness.broker.hooks.fence = () => {
    throw new DeliveryError("ECONNREFUSED", "Cannot reach the broker", { remedy: "again" });
  };
  writeFileSync(harness.path(), lines("app", 1, 3));
  const agent = await harness.start({ from: "end" });
  const checkpoints = path.join(harness.folder, "data", "checkpoints");
  await eventually(() => assert.ok(readdirSync(checkpoints).includes("beginnings.json")));
  await agent.stop();
  appendFileSync(harness.path(), lines("app", 4, 6));
  saveFixture(checkout.release, "beginnings", harness.folder);
}

/** The release's own test harness: its tasks, checkpoints and transactional sink, with an in-memory broker. */
async function exactlyOnceHarness({ folder }: Checkout) {
  const module = await import(path.join(folder, "test", "logagent", "positions", "exactly-once-bed.ts"));
  return new module.ExactlyOnceBed();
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

/** `lines("app", 1, 2)` is "app 1\napp 2\n". */
function lines(prefix: string, first: number, last: number): string {
  return Array.from({ length: last - first + 1 }, (_, n) => `${prefix} ${first + n}\n`).join("");
}
