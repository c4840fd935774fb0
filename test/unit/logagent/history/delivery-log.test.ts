import assert from "node:assert/strict";
import { appendFileSync, mkdirSync, rmSync } from "node:fs";
import path from "node:path";
import { test } from "node:test";
import { systemClock } from "../../../../base/async/clock.ts";
import { createLogger } from "../../../../base/log/logger.ts";
import { GAP, reconciled } from "../../../../logagent/history/reconcile.ts";
import { DeliveryLog } from "../../../../logagent/state/deliveries/delivery-log.ts";
import { temporaryFolder } from "../../../support/process.ts";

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
    DeliveryLog.open({ folder, clock, logger, hasCheckpoints, ...options });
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
    all.map(({ from, to, unknown }) => `${from}-${to}${unknown === GAP ? " gap" : ""}`),
    ["5-10 gap", "10-20", "20-30 gap", "30-40", "40-50 gap", "50-60", "60-100 gap"],
  );
});
