/** `plan --against` with a real agent, on a store with authentication. The logs hold an hour of steady lines. */
import assert from "node:assert/strict";
import {
  appendFileSync,
  mkdirSync,
  readFileSync,
  symlinkSync,
  truncateSync,
  utimesSync,
  writeFileSync,
} from "node:fs";
import { dirname } from "node:path";
import { after, test } from "node:test";
import { gzipSync } from "node:zlib";
import { parse } from "yaml";
import { estimateQueryText, shippedBytes } from "../../../conf/fleet/estimate-query.ts";
import type { EntryEstimate, VolumeEstimate } from "../../../ctl/fleet/plan/estimate/extrapolate.ts";
import { startLogstore } from "../../support/etcd/logstore.ts";
import { startAgent } from "../../support/harness.ts";
import { eventually, temporaryFolder } from "../../support/process.ts";
import { logctl } from "../../unit/ctl/run-logctl.ts";

const stack = new AsyncDisposableStack();
after(() => stack.disposeAsync());
const { endpoint } = stack.use(
  await startLogstore({ folder: temporaryFolder("store"), args: ["--bcrypt-cost=4"] }),
);

async function run(user: string, line: string, stdin = "") {
  const result = await logctl([`--user=${user}:pw`, ...line.split(" ")], { endpoint, stdin });
  return { ...result, stdout: String(result.stdout) };
}

async function ok(user: string, line: string, stdin = "") {
  const { code, stdout, stderr } = await run(user, line, stdin);
  assert.equal(code, 0, `${line}: ${stdout}${stderr}`);
  return stdout;
}

await ok("root", "user add root:pw");
await ok("root", "auth enable");
for (const line of [
  "user add asker:pw",
  "role add asker",
  "role grant-permission asker read / --prefix",
  "role grant-permission asker readwrite /logagent/web1/questions/ --prefix",
  "user grant-role asker asker",
])
  await ok("root", line);
const more = { ...parse(await ok("root", "fleet enroll --ip web1")), variables: { token: "hunter2" } };
const { logs } = stack.use(
  await startAgent({ endpoint, sink: { type: "file", path: temporaryFolder("out") }, more }),
);
await eventually(async () => assert.match(await ok("root", "get /logagent/web1/status"), /volume/));

const HOUR = 3600;
const fleetFile = (collect: readonly object[]) => JSON.stringify({ hosts: { web1: { collect } } });

/** Writes a line for each second, from `from` to `to` seconds ago. */
function writeLog(name: string, lineOf: (time: string, n: number) => string, [from, to] = [2 * HOUR, 0]) {
  const [path, nowMs] = [`${logs}/${name}`, Date.now()];
  const lines = Array.from(
    { length: from - to },
    (_, n) => `${lineOf(new Date(nowMs - (from - n) * 1000).toISOString(), n)}\n`,
  );
  mkdirSync(dirname(path), { recursive: true });
  writeFileSync(path, name.endsWith(".gz") ? gzipSync(lines.join("")) : lines.join(""));
  utimesSync(path, nowMs / 1000 - to, nowMs / 1000 - to);
  return path;
}

/** A line of 100 bytes. */
const plain = (time: string, n: number) => `${time} ${n % 4 === 0 ? "INFO" : "DEBUG"} `.padEnd(100, "x");

async function estimate(
  before: readonly object[],
  draft: readonly object[],
): Promise<readonly EntryEstimate[]> {
  await ok("root", "put /logagent/web1/collect_config", JSON.stringify(before));
  const plan: { estimate: VolumeEstimate } = JSON.parse(
    await ok("root", "plan -f - --against 1h -w json", fleetFile(draft)),
  );
  assert.deepEqual(plan.estimate.failed, []);
  return plan.estimate.entries;
}

function assertNear(actual: number | undefined, expected: number) {
  assert.ok(
    Math.abs((actual ?? -1) - expected) <= 0.05 * expected,
    `${actual} is not within 5% of ${expected}`,
  );
}

const bytesOf = (volume: EntryEstimate["after"], name: string) =>
  volume?.topics.find(({ topic }) => topic === name)?.bytes;
const codesOf = (entry: EntryEstimate | undefined) => entry?.notes.map(({ code }) => code);

test("it counts each topic's bytes, and the lines that are dropped, unparsed or redacted", async () => {
  const path = writeLog("shop.log", (time, n) => {
    if (n % 10 === 0) return `${time} not JSON`;
    return JSON.stringify({
      time,
      level: n % 10 < 6 ? "debug" : n % 10 < 9 ? "info" : "error",
      text: n % 10 === 6 ? "s3cret s3cret" : "ok",
    });
  });
  const rules = {
    parse: { preset: "json" },
    excludeWhen: [{ level: "debug" }],
    redact: [{ pattern: "s3cret" }],
    routes: [{ topic: "errors", when: { level: "error" } }],
  };
  const [entry] = await estimate([{ path, topic: "shop" }], [{ path, topic: "shop", ...rules }]);
  assert.partialDeepStrictEqual(entry, {
    action: "change",
    hosts: 1,
    before: { droppedLines: 0, redactedLines: 0 },
  });
  assertNear(entry?.after?.readLines, HOUR);
  assertNear(entry?.after?.droppedLines, HOUR / 2);
  assertNear(entry?.after?.parseFailures, HOUR / 10);
  assertNear(entry?.after?.redactedLines, HOUR / 10);
  assertNear(entry?.after?.topics.find(({ topic }) => topic === "errors")?.records, HOUR / 10);
  assert.deepEqual(codesOf(entry), []);
});

test("it reads the period from rotated and compressed files, and scales a log that is younger", async () => {
  // The archive has the time of its compression, as the kubelet's do.
  utimesSync(writeLog("rotated.log.2.gz", plain, [2 * HOUR, 2000]), new Date(), new Date());
  writeLog("rotated.log.1", plain, [2000, 300]);
  const paths = [writeLog("rotated.log", plain, [300, 0]), writeLog("young.log", plain, [900, 0])];
  const entries = await estimate(
    [],
    paths.map((path) => ({ path, topic: "app", from: "end" })),
  );
  for (const entry of entries) assertNear(bytesOf(entry.after, "app"), 100 * HOUR);
  assert.deepEqual(entries.map(codesOf), [[], ["young"]]);
});

test("it finds the lines after the hole that copytruncate leaves", async () => {
  const path = writeLog("sparse.log", plain);
  const lines = readFileSync(path);
  truncateSync(path, 0);
  truncateSync(path, 2 ** 30);
  appendFileSync(path, lines);
  const [entry] = await estimate([], [{ path, topic: "app" }]);
  assertNear(bytesOf(entry?.after, "app"), 100 * HOUR);
  assert.deepEqual(codesOf(entry), ["existing"]);
});

test("it doesn't scale the logs that continue each other", async () => {
  writeLog("jobs/a.log", plain, [HOUR - 10, 1200]);
  writeLog("jobs/b.log", plain, [1190, 0]);
  const [entry] = await estimate([], [{ path: `${logs}/jobs/*.log`, topic: "jobs" }]);
  assertNear(bytesOf(entry?.after, "jobs"), 100 * HOUR);
});

test("it doesn't scale a new log beside an older one", async () => {
  const job = (time: string, n: number) => plain(time, n).padEnd(20_000);
  writeLog("churn/cron/earlier.log", job, [2 * HOUR + 5, 2 * HOUR]);
  writeLog("churn/cron/latest.log", job, [5, 0]);
  writeLog("churn/deploy/old.log", plain, [2 * HOUR, 295]);
  writeLog("churn/deploy/new.log", plain, [300, 0]);
  writeLog("churn/mixed/app.log", plain);
  writeLog("churn/mixed/job.log", job, [5, 0]);
  const [cron, deploy, mixed] = await estimate(
    [],
    ["cron", "deploy", "mixed"].map((name) => ({ path: `${logs}/churn/${name}/*.log`, topic: "t" })),
  );
  assertNear(bytesOf(cron?.after, "t"), 100_000);
  assertNear(bytesOf(deploy?.after, "t"), 100 * HOUR);
  assertNear(bytesOf(mixed?.after, "t"), 100 * HOUR + 100_000);
});

test("it applies a limit to the bytes that a filter keeps, although the dropped lines are shorter", async () => {
  const path = writeLog("limited.log", (time, n) => plain(time, n).padEnd(n % 4 === 0 ? 6000 : 100), [
    HOUR,
    0,
  ]);
  const rateLimit = { bytesPerSecond: 1024, maxBacklogBytes: 65_536 };
  const [entry] = await estimate([], [{ path, topic: "t", exclude: ["DEBUG"], rateLimit }]);
  assertNear(bytesOf(entry?.after, "t"), 1024 * HOUR);
});

test("it fills in a file's variables in a topic that also has a host's", async () => {
  for (const app of ["bank", "shop"]) writeLog(`apps/${app}.log`, plain);
  const [entry] = await estimate(
    [],
    [{ path: `${logs}/apps/*.log`, pathPattern: "/(?<app>[a-z]+)\\.log$", topic: "${token}-${app}" }],
  );
  assert.deepEqual(entry?.after?.topics.map(({ topic }) => topic).sort(), ["${token}-bank", "${token}-shop"]);
});

test("it stops decompressing at one limit for all entries, and scales the rest of a log", async () => {
  writeLog("archives/a.log.1.gz", (time, n) => plain(time, n).padEnd(70_000), [4 * HOUR + 1000, 4 * HOUR]);
  utimesSync(`${logs}/archives/a.log.1.gz`, new Date(), new Date());
  writeLog("archives/b.log.1.gz", plain, [2 * HOUR, 1800]);
  const paths = ["a", "b"].map((name) => writeLog(`archives/${name}.log`, plain, [1800, 0]));
  const [, second] = await estimate(
    [],
    paths.map((path) => ({ path, topic: "t", from: "end" })),
  );
  assert.deepEqual(codesOf(second), ["bound", "young"]);
  assertNear(bytesOf(second?.after, "t"), 100 * HOUR);
});

test("it opens no archive after its sampling time", async () => {
  writeLog("late.log.1.gz", plain, [2 * HOUR, 100]);
  const path = writeLog("late.log", plain, [100, 0]);
  const lists = [{ value: JSON.stringify([{ path, topic: "t" }]) }];
  const draft = { periodMs: HOUR * 1000, samplingMs: 0, before: [], after: lists, paths: [path] };
  await ok("root", "put /logagent/web1/collect_config.drafts/c3", JSON.stringify(draft));
  const response = await ask("root", "c3", estimateQueryText("c3"));
  await ok("root", "del /logagent/web1/collect_config.drafts/c3");
  assert.partialDeepStrictEqual(response, { result: [{ sampledBytes: 100 * 101 }] });
});

test("it shows the files that an added entry takes from an unchanged one, and a removed entry", async () => {
  const [first, , gone] = ["mixed/a.log", "mixed/b.log", "gone.log"].map((name) => writeLog(name, plain));
  const all = { path: `${logs}/mixed/*.log`, topic: "all" };
  const [removed, added] = await estimate(
    [all, { path: gone, topic: "gone" }],
    [{ path: first, topic: "a", exclude: ["DEBUG"] }, all],
  );
  assertNear(bytesOf(added?.before, "all"), 100 * HOUR);
  assertNear(bytesOf(added?.after, "a"), 25 * HOUR);
  assertNear(bytesOf(removed?.before, "gone"), 100 * HOUR);
  assert.partialDeepStrictEqual(removed, { action: "remove", after: { readLines: 0 } });
});

test("it counts multiline groups whole, although they are longer than its windows", async () => {
  const trace = "\n\tat com.example.shop.Checkout.method(Checkout.java:1)".repeat(900);
  const path = writeLog("java.log", (time, n) =>
    n % 60 === 0 ? `${time} ERROR failed${trace}` : plain(time, n),
  );
  const rules = { multiline: { start: "^\\d{4}-", maxLines: 1000 }, include: ["ERROR"] };
  const [entry] = await estimate([], [{ path, topic: "java", ...rules }]);
  assertNear(bytesOf(entry?.after, "java"), 60 * trace.length);
});

test("it reads a sample of many files, and doesn't miss the one that floods", async () => {
  for (let n = 0; n < 150; n++)
    writeLog(`many/${n}.log`, (time, i) => plain(time, i).padEnd(100 + n), [60, 0]);
  writeLog("many/flood.log", (time, n) => plain(time, n).padEnd(30_000), [60, 0]);
  const [entry] = await estimate([], [{ path: `${logs}/many/*.log`, topic: "many", from: "end" }]);
  assert.equal(entry?.sample.files, 151);
  assert.ok(codesOf(entry)?.includes("files"));
  // The logs are young, so their rate falls while the test runs. Their average line stays the same.
  assertNear(
    (bytesOf(entry?.after, "many") ?? 0) / (entry?.after?.readLines ?? 0),
    (150 * 174.5 + 30_000) / 151,
  );
});

test("it reads nothing outside of allow, and nothing that the entry excludes", async () => {
  const outside = `${temporaryFolder("outside")}/other.log`;
  writeFileSync(outside, `${plain(new Date().toISOString(), 0)}\n`);
  const excludePaths = [writeLog("guarded/private.log", plain)];
  symlinkSync(outside, `${logs}/guarded/link.log`);
  const [entry] = await estimate([], [{ path: `${logs}/guarded/*.log`, topic: "t", excludePaths }]);
  assert.equal(entry?.after && shippedBytes(entry.after), 0);
  assert.equal(entry?.sample.bytes, 0);

  const lists = [{ value: JSON.stringify([{ path: outside, topic: "t" }]) }];
  const draft = { periodMs: 60_000, samplingMs: 1000, before: [], after: lists, paths: [outside] };
  await ok("root", "put /logagent/web1/collect_config.drafts/a1", JSON.stringify(draft));
  assert.deepEqual(await ask("root", "a1", estimateQueryText("a1")), {
    error: "it rejects the draft or its current collect config",
  });
  await ok("root", "del /logagent/web1/collect_config.drafts/a1");
});

test("a user who may only send queries gets no counts", async () => {
  const collect = [{ path: writeLog("secret.log", plain), topic: "t", include: ["INFO"] }];
  const { code, stdout } = await run("asker", "plan -f - --against 1h", fleetFile(collect));
  assert.match(
    stdout,
    /Files that currently match:.*Cannot estimate the volume: this user has no permission/s,
  );
  assert.equal(code, 1);

  const draft = JSON.stringify({
    periodMs: 60_000,
    samplingMs: 1000,
    before: [],
    after: [{ value: JSON.stringify(collect) }],
    paths: [collect[0]?.path],
  });
  assert.match(
    (await run("asker", "put /logagent/web1/collect_config.drafts/b2", draft)).stderr,
    /permission denied/,
  );
  const inline = JSON.stringify({ estimate: { draft: "b2", ...JSON.parse(draft) } });
  assert.deepEqual(await ask("asker", "b2", inline), { error: "the draft is missing or invalid" });
});

test("it prints a table without the values of variables, and leaves no key behind", async () => {
  const path = writeLog("text.log", plain);
  await ok("root", "put /logagent/web1/collect_config", JSON.stringify([{ path, topic: "app" }]));
  const text = await ok(
    "root",
    "plan -f - --against 1h",
    fleetFile([{ path, topic: "app-${token}", exclude: ["DEBUG"] }]),
  );
  assert.match(text, /topic app +3\d\d kB +0 B +-100%\n +topic app-\$\{token\} +0 B +\d\d kB\n/);
  assert.match(text, /lines filtered or sampled +0% +75%\n/);
  assert.match(text, /Based on 3\d\d kB sampled from 1 file on 1 host \(web1\)\./);
  assert.doesNotMatch(text, /hunter2|xxx/);
  assert.doesNotMatch(
    await ok("root", "get /logagent/ --prefix --keys-only"),
    /drafts|questions\/(?!(watermark|epochs)$)/m,
  );
});

/** Sends a query without `logctl plan`, and returns the final response. */
async function ask(user: string, id: string, query: string): Promise<unknown> {
  const key = `/logagent/web1/questions/${id}`;
  await ok(user, `put ${key}`, query);
  const response = await eventually(async () => {
    const value = JSON.parse(await ok(user, `get ${key} --print-value-only`));
    assert.ok("error" in value || "result" in value);
    return value;
  });
  await ok(user, `del ${key}`);
  return response;
}

test("a log that an earlier entry reaches through a directory symlink counts only for that entry", async () => {
  writeLog("deploy/shared/pay.log", plain);
  writeLog("deploy/shared/web.log", plain);
  symlinkSync("shared", `${logs}/deploy/current`);
  const pay = { path: `${logs}/deploy/current/pay.log`, topic: "pay" };
  const entries = await estimate([pay], [pay, { path: `${logs}/deploy/shared/*.log`, topic: "rest" }]);
  assert.deepEqual(
    entries.flatMap(({ after }) => after?.topics.map(({ topic }) => topic) ?? []),
    ["rest"],
  );
  assertNear(bytesOf(entries[0]?.after, "rest"), 100 * HOUR);
});
