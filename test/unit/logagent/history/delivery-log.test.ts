import assert from "node:assert/strict";
import { appendFileSync, mkdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import path from "node:path";
import { test } from "node:test";
import { systemClock } from "../../../../base/async/clock.ts";
import { nodeDisk } from "../../../../base/fs/node-disk.ts";
import { createLogger } from "../../../../base/log/logger.ts";
import { otherDestinationAt } from "../../../../logagent/history/other-destination.ts";
import { reconciled } from "../../../../logagent/history/reconcile.ts";
import type { ShippedFile } from "../../../../logagent/outputs/output.ts";
import { DeliveryLog } from "../../../../logagent/state/deliveries/delivery-log.ts";
import { eventually, temporaryFolder } from "../../../support/process.ts";
import { unreadable } from "../../../support/unreadable.ts";

/** One record at `from`, which was read `from` seconds after the epoch. */
const segment = (from: number, to: number, file = "a") => {
  const counts = { records: 1, checksum: from, filtered: 0, rejected: 0, unknown: undefined };
  return {
    file,
    path: "/a.log",
    topics: ["t"],
    from,
    to,
    firstMs: from * 1000,
    lastMs: from * 1000,
    ...counts,
  };
};

function fixture(options = {}) {
  const [folder, time] = [temporaryFolder("deliveries"), { nowMs: 0 }];
  const clock = { ...systemClock, wallMs: () => time.nowMs };
  const logger = createLogger({ name: "test", level: "fatal" });
  const open = (hasCheckpoints = false) =>
    DeliveryLog.open({
      folder,
      disk: nodeDisk,
      clock,
      logger,
      hasCheckpoints,
      offsetOf: () => undefined,
      ...options,
    });
  return { folder, time, open };
}

async function collected<Item>(items: AsyncIterable<Item>) {
  const all: Item[] = [];
  for await (const item of items) all.push(item);
  return all;
}

async function contents(log: DeliveryLog) {
  using reader = await log.read(() => undefined);
  const segments = await collected(reconciled(reader.segments(), { progress: new Map(), coveredSinceMs: 0 }));
  return {
    sinceMs: reader.coveredSinceMs,
    ranges: segments.map(({ from, to, records }) => [from, to, records]),
  };
}

test("the delivery log merges a minute's deliveries, and has what was flushed before a crash", async () => {
  const { folder, time, open } = fixture();
  const log = await open();
  for (const from of [0, 30, 60]) log.add(segment(from, from + 30));
  time.nowMs = 61_000;
  await log.flush();
  log.add(segment(90, 120));
  appendFileSync(path.join(folder, "deliveries.jsonl"), '\n["a","/a.l');
  const next = await open(true);
  next.add(segment(90, 100));
  await next.flush();
  assert.deepEqual(await contents(await open(true)), {
    sinceMs: 0,
    ranges: [
      [0, 60, 2],
      [60, 90, 1],
      [90, 100, 1],
    ],
  });
});

for (const closed of [0, 1])
  test(`a write that a power failure leaves as zeros damages none of the ${closed} segments before it, nor the header`, async () => {
    const { folder, time, open } = fixture();
    const log = await open();
    log.add(segment(0, 30));
    time.nowMs = closed * 61_000;
    await log.flush();
    appendFileSync(path.join(folder, "deliveries.jsonl"), Buffer.alloc(40));
    assert.deepEqual(await contents(await open(true)), { sinceMs: 0, ranges: [[0, 30, 1]] });
  });

test("a segment of a backlog keeps the time since which its lines waited, on a line that 0.4.0 skips", async () => {
  const { folder, time, open } = fixture();
  const log = await open();
  log.add({ ...segment(10, 20), sampled: 5, selection: "s", writtenSinceMs: 3 });
  log.add(segment(10, 20, "b"));
  time.nowMs = 100_000;
  await log.flush();
  using reader = await (await open(true)).read(() => undefined);
  const segments = await collected(reader.segments());
  assert.deepEqual(
    segments.map(({ writtenSinceMs }) => writtenSinceMs),
    [3, undefined],
  );
  const lines = readFileSync(path.join(folder, "deliveries.jsonl"), "utf8").split("\n");
  assert.equal(
    lines.find((line) => line.startsWith('["a"')),
    '["a","/a.log",["t"],[10,20,10000,0,1,10,0,0],null,[5,0,"s"]]',
  );
});

test("each segment of a long delivery log keeps the time since which its lines waited", async () => {
  const log = await fixture().open();
  const times = Array.from({ length: 3_000 }, (_, index) => index);
  for (const writtenSinceMs of times)
    log.add({ ...segment(10, 20, `file${writtenSinceMs}`), skipped: 5, writtenSinceMs });
  log.closeSegments();
  await log.flush();
  using reader = await log.read(() => undefined);
  const segments = await collected(reader.segments());
  assert.deepEqual(
    segments.map(({ writtenSinceMs }) => writtenSinceMs),
    times,
  );
});

test("the delivery log says from when it is complete, after an upgrade and after rotations", async () => {
  const { time, open } = fixture({ fileBytesMax: 60 });
  time.nowMs = 5_000;
  const log = await open(true);
  assert.equal((await contents(log)).sinceMs, 5_000);
  for (const from of [100, 200, 300]) {
    log.add(segment(from, from + 100));
    time.nowMs = (from + 61) * 1000;
    await log.flush();
  }
  assert.deepEqual(await contents(await open(true)), {
    sinceMs: 261_000,
    ranges: [
      [200, 300, 1],
      [300, 400, 1],
    ],
  });
});

test("a delivery log of version 1 has other checksums, so it is replaced and its time is not covered", async () => {
  const { folder, time, open } = fixture();
  const line = '["a","/a.log",["t"],[0,30,0,0,3,30,0,0]]';
  appendFileSync(path.join(folder, "deliveries.jsonl"), `{"version":1,"sinceMs":0}\n${line}`);
  appendFileSync(path.join(folder, "deliveries.recent.jsonl"), `${line}\n`);
  time.nowMs = 5_000;
  const log = await open(true);
  log.add(segment(30, 40));
  await log.flush();
  assert.deepEqual(await contents(await open(true)), { sinceMs: 5_000, ranges: [[30, 40, 1]] });
});

test("the delivery log keeps its segments while it cannot be written", async () => {
  const { folder, time, open } = fixture();
  const log = await open();
  rmSync(folder, { recursive: true });
  log.add(segment(0, 10));
  time.nowMs = 61_000;
  await log.flush();
  assert.deepEqual((await contents(log)).ranges, [[0, 10, 1]]);
  mkdirSync(folder);
  await log.flush();
  assert.deepEqual((await contents(await open())).ranges, [[0, 10, 1]]);
});

test("reconciled() accounts for each acknowledged byte once, and marks what the log lacks", async () => {
  const checkpoint = {
    path: "/a.log",
    offset: 100,
    seen: 100,
    ackedBytes: 95,
    foundAtMs: 1,
    seenAtMs: 200_000,
  };
  const logged = [segment(10, 20), segment(10, 20), segment(15, 30), segment(30, 40), segment(50, 60)];
  const all = await collected(
    reconciled(logged, { progress: new Map([["a", checkpoint]]), coveredSinceMs: 0 }),
  );
  assert.deepEqual(
    all.map(({ from, to, unknown }) => `${from}-${to}${unknown === "gap" ? " gap" : ""}`),
    ["5-10 gap", "10-20", "20-30 gap", "30-40", "40-50 gap", "50-60", "60-100 gap"],
  );
});

test("reconciled() keeps the segments from before a checkpoint's account began", async () => {
  const checkpoint = { path: "/a.log", offset: 20, seen: 20, ackedBytes: 0, foundAtMs: 1, seenAtMs: 2 };
  const logged = [segment(0, 10), segment(10, 20)];
  const known = { progress: new Map([["a", checkpoint]]), coveredSinceMs: 0 };
  assert.deepEqual(await collected(reconciled(logged, known)), logged);
});

/** Prepares a delivery with a record at every tenth offset. */
function send(log: DeliveryLog, [from, to]: readonly [number, number], { mayCommitUnseen = true } = {}) {
  const count = (to - from) / 10;
  const starts = Uint32Array.from({ length: count }, (_, record) => record * 10);
  const spans = { bytes: Buffer.alloc(to - from), base: from, count, starts, ends: starts, from, to };
  const file = { id: "a", path: "/a.log" } as ShippedFile;
  return log.prepare(
    { topic: "t", file, spans, readAtMs: 0, headers: true },
    { filtered: 0, writer: mayCommitUnseen ? "session" : undefined },
  );
}

test("the delivery log has the transactions that committed just before a crash, and not the aborted ones", async () => {
  const checkpoint = { offset: 0 };
  const { folder, open } = fixture({ offsetOf: () => checkpoint.offset });
  const log = await open();
  log.add(send(log, [0, 20])!);
  checkpoint.offset = 20;
  send(log, [20, 50]);
  await log.flush();
  send(log, [50, 60]);
  send(log, [60, 90]);
  await eventually(() =>
    assert.match(readFileSync(path.join(folder, "deliveries.sent.jsonl"), "utf8"), /\[60,90,/),
  );

  const next = await open(true);
  await next.flush();
  checkpoint.offset = 60;
  const committed = [
    [0, 20, 2],
    [20, 50, 3],
    [50, 60, 1],
  ];
  assert.deepEqual((await contents(next)).ranges, committed);
  next.add(send(next, [60, 100], { mayCommitUnseen: false })!);
  checkpoint.offset = 100;
  await next.flush();
  assert.deepEqual((await contents(await open(true))).ranges, [...committed, [60, 100, 4]]);
});

test("the delivery log has a transaction whose acknowledgment was lost with the connection", async () => {
  const log = await fixture().open();
  send(log, [0, 20]);
  send(log, [20, 30]);
  log.add(send(log, [20, 50])!);
  assert.deepEqual((await contents(log)).ranges, [
    [0, 20, 2],
    [20, 50, 3],
  ]);
});

test("the delivery log has no gap if a crash left it ahead of the checkpoint", async () => {
  const { open } = fixture({ offsetOf: () => 20 });
  const atLeastOnce = { mayCommitUnseen: false };
  const log = await open();
  log.add(send(log, [0, 50], atLeastOnce)!);
  await log.flush();
  const next = await open(true);
  assert.equal(send(next, [20, 40], atLeastOnce), undefined);
  assert.partialDeepStrictEqual(send(next, [40, 70], atLeastOnce), {
    from: 50,
    to: 70,
    records: 2,
    checksum: 577_777_160,
  });
});

test("the delivery log has no gap if the segment that is ahead of the checkpoint was closed", async () => {
  const { open, time } = fixture({ offsetOf: () => 20 });
  const atLeastOnce = { mayCommitUnseen: false };
  const log = await open();
  log.add(send(log, [0, 50], atLeastOnce)!);
  time.nowMs = 61_000;
  await log.flush();
  const next = await open(true);
  next.add(send(next, [20, 70], atLeastOnce)!);
  assert.deepEqual((await contents(next)).ranges, [
    [0, 50, 5],
    [50, 70, 2],
  ]);
});

test("the delivery log keeps the counts by topic, unless a part of a segment lacks them", async () => {
  const { open } = fixture();
  const log = await open();
  const routed = (from: number, file: string, byTopic?: [number, number][]) => ({
    ...segment(from, from + 1, file),
    topics: ["t", "u"],
    ...(byTopic && { byTopic }),
  });
  log.add(
    routed(0, "both", [
      [1, 2 ** 32 - 1],
      [0, 0],
    ]),
  );
  log.add(
    routed(1, "both", [
      [2, 3],
      [4, 5],
    ]),
  );
  log.add(
    routed(0, "first", [
      [1, 1],
      [0, 0],
    ]),
  );
  log.add(routed(1, "first"));
  log.add(routed(0, "second"));
  log.add(
    routed(1, "second", [
      [1, 1],
      [0, 0],
    ]),
  );
  await log.flush();
  using reader = await (await open(true)).read(() => undefined);
  assert.deepEqual(
    (await collected(reader.segments())).map(({ file, byTopic }) => [file, byTopic]),
    [
      [
        "both",
        [
          [3, 2],
          [4, 5],
        ],
      ],
      ["first", undefined],
      ["second", undefined],
    ],
  );
});

for (const name of ["deliveries.jsonl", "deliveries.recent.jsonl"])
  test(`the delivery log keeps an unreadable ${name}, and continues it when it is readable`, async () => {
    const { folder, open } = fixture();
    const first = await open();
    first.add(segment(0, 10));
    await first.flush();
    let log: DeliveryLog;
    {
      using _ = unreadable(path.join(folder, name));
      log = await open(true);
      log.add(segment(10, 20));
      await log.flush();
      await assert.rejects(contents(log), { code: "ELOOP" });
    }
    await log.flush();
    assert.deepEqual(await contents(await open(true)), {
      sinceMs: 0,
      ranges: [
        [0, 10, 1],
        [10, 20, 1],
      ],
    });
  });

const STDOUT = { type: "stdout" } as const;
const cluster = (clusterId: string) => ({ type: "kafka" as const, clusterId, brokers: ["kafka:9092"] });

test("a destination gets the lines that the previous one has not acknowledged, also after a restart", async () => {
  const { time, open } = fixture();
  const first = await open();
  first.setDestination(STDOUT);
  first.add(segment(0, 10));
  await first.flush();
  time.nowMs = 5_000;
  const second = await open(true);
  time.nowMs = 15_000;
  second.setDestination(cluster("a"));
  second.add(segment(10, 20));
  time.nowMs = 25_000;
  second.setDestination(cluster("b"));
  second.add(segment(20, 30));
  await second.flush();

  const third = await open(true);
  using reader = await third.read(() => undefined);
  assert.deepEqual(
    (await collected(reader.segments())).map(({ firstMs }) => third.destinations.at(firstMs)),
    [STDOUT, cluster("a"), cluster("b")],
  );
});

test("a destination that is learned late gets the lines since the start", async () => {
  const { time, open } = fixture();
  const first = await open();
  first.setDestination(STDOUT);
  await first.flush();
  time.nowMs = 5_000;
  const second = await open(true);
  const { firstMs } = segment(10, 20);
  second.add(segment(10, 20));
  second.setDestination(cluster("a"));
  assert.deepEqual(second.destinations.at(firstMs), cluster("a"));
});

test("a cluster that has moved is rebuilt if another one has its last address", async () => {
  const { open } = fixture();
  const deliveries = await open();
  deliveries.setDestination({ ...cluster("a"), brokers: ["old:9092"] });
  deliveries.add(segment(0, 10));
  deliveries.setDestination(cluster("a"));
  const earlier = (brokers: readonly string[]) =>
    otherDestinationAt({ deliveries, config: { sink: { brokers, clusterId: "auto" } } } as never, {
      readAtMs: segment(0, 10).firstMs,
      clusterId: "b",
    });
  assert.deepEqual([earlier(["kafka:9092"]), earlier(["new:9092"])], [undefined, "the Kafka cluster a"]);
});

test("lines without a logged destination belong to the first one that is known", async () => {
  const { folder, time, open } = fixture();
  writeFileSync(path.join(folder, "destinations.json"), "{damaged");
  time.nowMs = 5_000;
  const log = await open(true);
  assert.equal(log.destinations.at(0), undefined);
  log.setDestination(STDOUT);
  await log.flush();
  time.nowMs = 9_000;
  const next = await open(true);
  next.setDestination(cluster("a"));
  assert.deepEqual(next.destinations.at(0), STDOUT);
});
