import assert from "node:assert/strict";
import { type TestContext, test } from "node:test";
import type { Entry } from "../../../../../conf/collect/entry.ts";
import { problem } from "../../../../../conf/diagnostics/problems.ts";
import { acknowledgedKey, hostKeys, watermarkKey } from "../../../../../conf/fleet/keys.ts";
import { gapsIn } from "../../../../../conf/fleet/verdict.ts";
import { earliestOf } from "../../../../../conf/fleet/watermark.ts";
import { type ConfigState, NO_CONFIG } from "../../../../../logagent/control/status/config-state.ts";
import { respondToWatermarkQuery } from "../../../../../logagent/control/watermark/respond.ts";
import { limitedTopics, publishedGaps } from "../../../../../logagent/control/watermark/summary.ts";
import { watermarkFile } from "../../../../../logagent/control/watermark/watermark-file.ts";
import { WatermarkWriter } from "../../../../../logagent/control/watermark/watermark-writer.ts";
import { MountTable } from "../../../../../logagent/files/mounts.ts";
import type { Barrier, Lag } from "../../../../../logagent/inputs/barrier.ts";
import { initialStatus } from "../../../../../logagent/inputs/lazy-task.ts";
import type { MissingLines } from "../../../../../logagent/inputs/missing-lines.ts";
import { CheckpointIndex } from "../../../../../logagent/state/checkpoints/checkpoint-index.ts";
import { Ledger } from "../../../../../logagent/state/losses/ledger.ts";
import { OwedSince } from "../../../../../logagent/state/owed-since.ts";
import { MemoryDisk } from "../../../../support/fakes/memory-disk.ts";
import { recordedLog } from "../../../../support/fakes/recorded-log.ts";
import { SettlingClock } from "../../../../support/fakes/settling-clock.ts";
import { watermarkSink } from "../../../../support/fakes/watermark-sink.ts";
import { seededRandom } from "../../../../support/simulation/seeded-random.ts";

const HOST = hostKeys("/logagent", "web1");
const MINUTE = 60_000;
const NEVER = new AbortController().signal;
const applied = { revision: 1, entries: 1, origin: "store", digest: "d" } as const;

/** Lets the writes to a MemoryDisk finish before each step. */
class DiskClock extends SettlingClock {
  override async advance(ms: number): Promise<void> {
    for (let leftMs = ms; leftMs > -10_000; leftMs -= 10_000) {
      for (let turns = 0; turns < 10; turns += 1) await super.advance(0);
      await super.advance(Math.max(0, Math.min(leftMs, 10_000)));
    }
  }
}

/** A host with one entry, whose task passes each barrier at once, except for `lags`. */
function hostFixture(t: TestContext, fields: object = {}) {
  const entry = { path: "/log/*", topic: "web", redact: [], ...fields } as unknown as Entry;
  const clock = new DiskClock();
  const host = {
    clock,
    disk: new MemoryDisk(),
    config: { ...NO_CONFIG, applied } as ConfigState,
    lags: [] as Lag[],
    losses: [] as object[],
    puts: [] as string[],
    checkpoints: new CheckpointIndex(),
    runs: 0,
    shipper: undefined as string | undefined,
    report: (_: MissingLines): void => undefined,
    start,
  };
  async function start() {
    const task = {
      entry,
      status: initialStatus(entry),
      watermark: (scanned: Barrier) => ({ scanned, lags: host.lags }),
    };
    const supervisor = { shippers: [task], entryAt: () => entry, hasUnlistedWork: false };
    const txn = async ({ success }: { success: { value: string }[] }) => host.puts.push(success[0]!.value);
    await host.disk.makeFolder("/data");
    const sink = watermarkSink(supervisor, host.losses as never);
    const writer = await WatermarkWriter.open({
      sinks: [
        {
          ...sink,
          shipperOf: () => host.shipper,
          onMissing: (listener) => {
            host.report = listener;
          },
        },
      ],
      ledger: new Ledger(),
      owedSince: new OwedSince(clock),
      config: () => host.config,
      instance: `run ${++host.runs}`,
      linesAcked: () => 0,
      isAlone: () => true,
      store: { txn, leaseGrant: async () => ({ id: 7n }) } as never,
      dataDir: "/data",
      disk: host.disk,
      clock,
      random: seededRandom(1),
      log: recordedLog().log,
    });
    const stored = host.puts
      .slice(-1)
      .map((text) => [watermarkKey(HOST), { value: Buffer.from(text), modRevision: 1 } as never] as const);
    writer.observe(HOST, new Map(stored));
    const killed = new AbortController();
    t.after(() => killed.abort());
    void writer.run(killed.signal);
    await clock.advance(MINUTE);
    async function ask(more: object = {}) {
      const query = { sinceMs: 0, untilMs: clock.wallMs(), askedAtMs: clock.wallMs(), spreadMs: 0, ...more };
      const response = respondToWatermarkQuery(query, {
        writer,
        sinks: [
          {
            name: sink.name,
            checkpoints: host.checkpoints as never,
            mounts: new MountTable({ allowsNetwork: false }),
          },
        ],
        clock,
      }).run(NEVER);
      await clock.advance(3_000);
      return JSON.parse((await response) ?? "");
    }
    return { writer, ask, task, supervisor, sink, kill: () => killed.abort() };
  }
  return host;
}

test("the key waits for the checkpoints, so that a crash can't take back what it says", async (t) => {
  const host = hostFixture(t);
  const { ask, sink } = await host.start();
  const written = Promise.withResolvers<void>();
  t.mock.method(sink.checkpoints, "persisted", () => written.promise);
  await ask();
  await host.clock.advance(MINUTE);
  assert.equal(host.puts.length, 1);
  written.resolve();
  await host.clock.advance(0);
  assert.equal(host.puts.length, 2);
});

test("an idle host advances without writing to the store, and stores what it reports", async (t) => {
  const host = hostFixture(t);
  const { writer, ask } = await host.start();
  await host.clock.advance(60 * MINUTE);
  assert.deepEqual(writer.watermarks.topics, [{ topic: "web", throughMs: host.clock.wallMs() }]);
  assert.equal(host.puts.length, 1);
  const { earliest } = await ask();
  assert.deepEqual(JSON.parse(host.puts[1]!).topics, [earliest]);
});

test("an entry for pod logs has live topics while it has a backlog, and all are live while the agent is unsure", async (t) => {
  const host = hostFixture(t, { path: "/var/log/pods/*/*/*.log", topic: `app-\${name}` });
  await host.start();
  const liveTopics = async () => {
    await host.clock.advance(MINUTE);
    return JSON.parse(host.puts.at(-1)!).liveTopics;
  };
  assert.deepEqual([await liveTopics(), host.puts.length], [[], 1]);
  host.lags = [{ passed: undefined, path: "/var/log/pods/a/b/0.log", topic: "app-a" }];
  assert.deepEqual(await liveTopics(), ["app-a"]);
  host.config = { ...host.config, failed: { revision: 2, reason: "bad" } };
  assert.ok((await liveTopics()).includes("*"));
});

test("after a crash, a backlog keeps the watermark where it was", async (t) => {
  const host = hostFixture(t);
  const first = await host.start();
  const { earliest } = await first.ask();
  first.kill();
  host.lags = [{ passed: undefined, path: "/log/a" }];
  const response = await (await host.start()).ask();
  assert.deepEqual([response.earliest, response.gaps], [earliest, []]);
  assert.match(response.cause, /^\/log\/a: /);
});

for (const [name, state] of Object.entries({
  rejected: { failed: { revision: 2, reason: "bad" } },
  "from the disk": {
    applied: { ...applied, origin: "disk" as const },
    storeAway: { sinceMs: 0, reason: "down" },
  },
  missing: { applied: undefined },
}))
  test(`no topic advances while the config is ${name}`, async (t) => {
    const host = hostFixture(t);
    const { ask } = await host.start();
    const beforeMs = host.clock.wallMs();
    host.config = { ...host.config, ...state };
    await host.clock.advance(5 * MINUTE);
    for (const topic of ["web", "other"]) assert.equal((await ask({ topic })).earliest.throughMs, beforeMs);
  });

test("a file holds back only its own topic and path", async (t) => {
  const host = hostFixture(t, { topic: `app-\${name}` });
  const { ask } = await host.start();
  host.lags = [{ passed: undefined, path: "/log/a", topic: "app-a" }];
  await host.clock.advance(MINUTE);
  const isLate = async (query: object) => (await ask(query)).cause !== undefined;
  const files = (path: string) => ({ files: { sink: "default", path } });
  assert.deepEqual(
    [await isLate({ topic: "app-a" }), await isLate({ topic: "app-b" }), await isLate({})],
    [true, false, true],
  );
  assert.deepEqual([await isLate(files("/log/a")), await isLate(files("/log/b"))], [true, false]);
  assert.equal((await ask({ topic: "db" })).earliest, undefined);
});

test("a file holds back its real path too", async (t) => {
  const host = hostFixture(t);
  const { ask } = await host.start();
  host.checkpoints.add({ id: "a", path: "/log/a", folder: "/disk", entry: "/log/*" } as never);
  host.lags = [{ passed: undefined, path: "/log/a" }];
  await host.clock.advance(MINUTE);
  const isLate = async (path: string) =>
    (await ask({ files: { sink: "default", path } })).cause !== undefined;
  assert.deepEqual([await isLate("/disk/a"), await isLate("/disk/b")], [true, false]);
});

test("a loss is a gap from the watermark on, in each route, in the key and in the next run", async (t) => {
  const host = hostFixture(t, { routes: [{ topic: "errors" }] });
  const { kill } = await host.start();
  const fromMs = host.clock.wallMs();
  host.lags = [{ passed: undefined }];
  await host.clock.advance(5 * MINUTE);
  host.report({
    entry: "/log/*",
    topic: "web",
    path: "/log/a",
    fate: "lost",
    ranges: [[1, 9]],
    cause: "gone",
  });
  const gaps = ["web", "errors"].map((topic) => ({
    topic,
    fromMs,
    toMs: host.clock.wallMs(),
    reason: "gone: /log/a",
    fate: "lost",
    files: [{ path: "/log/a", bytes: 8 }],
    fileCount: 1,
    bytes: 8,
  }));
  await host.clock.advance(1);
  assert.deepEqual(JSON.parse(host.puts.at(-1) ?? "").gaps, gaps);
  kill();
  const { ask } = await host.start();
  assert.deepEqual((await ask()).gaps, gaps);
  assert.deepEqual((await ask({ untilMs: fromMs })).gaps, []);
});

test("a loss record from just before a crash becomes a gap", async (t) => {
  const host = hostFixture(t);
  (await host.start()).kill();
  host.losses = [
    {
      entry: "/log/*",
      topic: "web",
      path: "/log/a",
      from: 0,
      to: 9,
      reason: "gone",
      noticedAtMs: host.clock.wallMs(),
    },
  ];
  assert.equal((await (await host.start()).ask({ topic: "web" })).gaps.length, 1);
});

for (const isFinished of [false, true])
  test(`a new data directory is ${isFinished ? "no gap after a final" : "a gap after an ordinary"} stop`, async (t) => {
    const host = hostFixture(t);
    const { writer, kill } = await host.start();
    kill();
    await writer.close({ isFinished, signal: NEVER });
    assert.equal(writer.expiry, isFinished ? 7n : 0n);
    host.disk = new MemoryDisk();
    assert.equal((await (await host.start()).ask()).gaps.length, isFinished ? 0 : 1);
  });

test("a clock that is set back takes a stuck watermark with it", async (t) => {
  const host = hostFixture(t);
  const { writer, ask } = await host.start();
  const passed = writer.watermarks.hurry();
  host.lags = [{ passed }];
  const wallMs = host.clock.wallMs.bind(host.clock);
  host.clock.wallMs = () => wallMs() - 60 * MINUTE;
  assert.equal((await ask()).earliest.throughMs, passed.wallMs - 60 * MINUTE);
});

for (const [name, state] of Object.entries({ "a backlog": {}, "a missing config": { applied: undefined } }))
  test(`${name} is not passed after a restart with a clock that was set back`, async (t) => {
    const host = hostFixture(t);
    (await host.start()).kill();
    const wallMs = host.clock.wallMs.bind(host.clock);
    host.lags = [{ passed: undefined, createdAtMs: wallMs() }];
    host.config = { ...host.config, ...state };
    host.clock.wallMs = () => wallMs() - 60 * MINUTE;
    assert.equal((await (await host.start()).ask()).earliest.throughMs, 0);
  });

test("a host whose clock is slightly ahead passes only when the client's time has", async (t) => {
  const host = hostFixture(t);
  const { writer, ask } = await host.start();
  const passed = writer.watermarks.hurry();
  host.lags = [{ passed }];
  await host.clock.advance(MINUTE);
  assert.equal((await ask({ untilMs: passed.wallMs })).cause, undefined);
  assert.ok((await ask({ untilMs: passed.wallMs, askedAtMs: host.clock.wallMs() - 2_000 })).cause);
});

test("the stored form of many topics and gaps claims no more than the full one", () => {
  const topics = Array.from({ length: 200 }, (_, n) => ({ topic: `t${n}`, throughMs: 1_000 - n }));
  const limited = limitedTopics(topics);
  const ledger = new Ledger();
  ledger.restore(topics.map(({ topic }, n) => ({ topic, fromMs: 10 * n, toMs: 10 * n + 1, reason: "" })));
  const { gaps } = publishedGaps(ledger.gaps);
  assert.deepEqual([limited.length, gaps.length], [65, 200]);
  for (const [n, { topic, throughMs }] of topics.entries()) {
    assert.equal(earliestOf(limited, topic)?.throughMs, Math.min(throughMs, 865));
    assert.equal(gapsIn(gaps, { topic, sinceMs: 10 * n, untilMs: 10 * n + 1 }).length, 1);
  }
});

test("a backlog keeps its watermark when its entry moves to a topic that is complete", async (t) => {
  const host = hostFixture(t);
  const { writer, ask, task, supervisor } = await host.start();
  const entry = { ...task.entry, path: "/idle", topic: "idle" };
  supervisor.shippers.push({ ...task, entry, watermark: (scanned) => ({ scanned, lags: [] }) });
  const passed = writer.watermarks.hurry();
  host.lags = [{ passed }];
  await host.clock.advance(5 * MINUTE);
  task.entry = { ...task.entry, topic: "idle" };
  host.lags = [{ passed: undefined }];
  assert.equal((await ask({ topic: "idle" })).earliest.throughMs, passed.wallMs);
});

test("a new entry's backlog begins when its file was created, and the key follows when it is shipped", async (t) => {
  const host = hostFixture(t);
  host.lags = [{ passed: undefined, createdAtMs: 1_000 }];
  await host.start();
  host.lags = [];
  await host.clock.advance(10 * MINUTE);
  assert.deepEqual(
    host.puts.map((text) => JSON.parse(text).topics[0].throughMs),
    [1_000, host.clock.wallMs() - 10 * MINUTE],
  );
});

test("a healthy host passes although its first measurement stalls", async (t) => {
  const host = hostFixture(t);
  const { ask, task } = await host.start();
  await host.clock.advance(1);
  t.mock.method(
    task,
    "watermark",
    (scanned: Barrier) => {
      host.clock.jump(500);
      return { scanned, lags: [] };
    },
    { times: 1 },
  );
  assert.equal((await ask()).cause, undefined);
});

for (const [code, fates] of [
  ["folder-permission-denied", ["possibly-lost"]],
  ["not-a-regular-file", []],
] as const)
  test(`an entry that is removed during ${code} leaves ${fates[0] ?? "no"} lines`, async (t) => {
    const host = hostFixture(t);
    const { writer, task, supervisor } = await host.start();
    const obstacle = problem(code, { path: "/log", action: "read", reason: "no" } as never);
    task.watermark = (scanned) => ({ scanned, lags: [], obstacle });
    writer.watermarks.measure();
    supervisor.shippers = [];
    writer.watermarks.measure();
    assert.deepEqual(
      writer.ledger.gaps.map(({ fate }) => fate),
      fates,
    );
  });

test("a new data directory inherits a deselected backlog with its acknowledgment", async (t) => {
  const { writer } = await hostFixture(t).start();
  const gap = { topic: "web", fate: "deselected", fromMs: 1, toMs: 2, reason: "" };
  const acknowledged = [{ ...gap, acknowledged: { by: "ann", atMs: 3, reason: "known" } }];
  const kv = (value: object) => ({ value: Buffer.from(JSON.stringify(value)), modRevision: 9 }) as never;
  const stored = { state: "finished", instance: "other", groups: [], topics: [], gaps: [gap] };
  writer.observe(
    HOST,
    new Map([
      [watermarkKey(HOST), kv(stored)],
      [acknowledgedKey(HOST), kv({ acknowledged })],
    ]),
  );
  assert.deepEqual(
    [writer.watermarks.summary.gaps, writer.watermarks.summary.acknowledged],
    [[], acknowledged],
  );
});

test("a removed sink leaves a gap in each of its topics that was behind", async (t) => {
  const host = hostFixture(t);
  const topics = Object.entries({ web: 9, "old/late": 5, "old/idle": 9 }).map(([topic, throughMs]) => ({
    topic,
    throughMs,
  }));
  await host.disk.makeFolder("/data");
  await watermarkFile(host.disk, "/data").write({
    topics,
    gaps: [],
    entries: [],
    instances: [],
    savedAtMs: 10,
  });
  assert.deepEqual(
    (await host.start()).writer.ledger.gaps.map(({ topic }) => topic),
    ["old/late"],
  );
});

test("a checkpoint write fails while a new gap can't be saved", async (t) => {
  const host = hostFixture(t);
  const { sink } = await host.start();
  const snapshot = () => Promise.all(sink.checkpoints.onSnapshot.map((hook) => hook()));
  const open = t.mock.method(host.disk, "open", () => Promise.reject(new Error("disk full")));
  await snapshot();
  host.report({ entry: "/log/*", topic: "web", path: "/log/a", fate: "rejected", cause: "too large" });
  await assert.rejects(snapshot(), /disk full/);
  open.mock.restore();
  await snapshot();
  assert.equal((await watermarkFile(host.disk, "/data").read())?.ledger?.length, 1);
});

test("a gap that only the key has, because the disk has filled up, survives a restart", async (t) => {
  const host = hostFixture(t);
  const first = await host.start();
  const open = t.mock.method(host.disk, "open", () => Promise.reject(new Error("disk full")));
  host.report({ entry: "/log/*", topic: "web", path: "/log/a", fate: "possibly-lost", cause: "gone" });
  await host.clock.advance(MINUTE);
  first.kill();
  open.mock.restore();
  const { writer } = await host.start();
  assert.deepEqual(
    writer.ledger.gaps.map(({ fate, reason }) => [fate, reason]),
    first.writer.ledger.gaps.map(({ fate, reason }) => [fate, reason]),
  );
  assert.equal(writer.ledger.gaps.length, 1);
});

for (const [state, shipper, fates] of [
  ["removed", undefined, ["possibly-lost"]],
  ["caught up", "/log/*", []],
] as const)
  test(`an entry with unsaved checkpoints has ${fates[0] ?? "no"} lines if it is ${state} after a crash`, async (t) => {
    const host = hostFixture(t);
    const first = await host.start();
    Object.assign(first.sink.checkpoints, { failure: "disk full" }).onWritten?.();
    await host.clock.advance(0);
    first.kill();
    host.shipper = shipper;
    const { writer, sink } = await host.start();
    t.mock.method(sink.scanned, "has", () => true);
    await host.clock.advance(MINUTE);
    assert.deepEqual(
      writer.ledger.items.map(({ fate }) => fate),
      fates,
    );
    assert.equal(writer.ledger.gaps.length, fates.length);
    assert.equal(JSON.parse(host.puts.at(-1)!).unsavedEntries, undefined);
  });

test("a disk that fails every other write causes at most two writes of the key a minute", async (t) => {
  const host = hostFixture(t);
  const { sink } = await host.start();
  const before = host.puts.length;
  for (let second = 0; second < 120; second += 1) {
    Object.assign(sink.checkpoints, { failure: second % 2 === 0 ? "disk full" : undefined }).onWritten?.();
    await host.clock.advance(1_000);
  }
  const puts = host.puts.length - before;
  assert.ok(puts > 0 && puts <= 5, `${puts} writes`);
});

test("a gap that closes after the disk has room again stays closed after a crash", async (t) => {
  const host = hostFixture(t);
  const { writer, kill } = await host.start();
  const open = t.mock.method(host.disk, "open", () => Promise.reject(new Error("disk full")));
  host.report({ entry: "/log/*", topic: "web", path: "/log/a", fate: "possibly-lost", cause: "gone" });
  await host.clock.advance(1_000);
  open.mock.restore();
  await host.clock.advance(20_000);
  for (const item of writer.ledger.items) writer.ledger.replace(item, undefined);
  await host.clock.advance(10_000);
  kill();
  assert.equal(JSON.parse(host.puts.at(-1)!).gaps.length, 1, "the key is written only once a minute");
  assert.deepEqual((await host.start()).writer.ledger.gaps, []);
});
