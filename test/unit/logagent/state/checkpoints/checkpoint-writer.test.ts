import assert from "node:assert/strict";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterEach, beforeEach, suite, test } from "node:test";
import { pino } from "pino";
import type { Clock } from "../../../../../base/async/clock.ts";
import { runAtOnce } from "../../../../../base/async/steps.ts";
import type { Disk } from "../../../../../base/fs/disk.ts";
import { nodeDisk } from "../../../../../base/fs/node-disk.ts";
import { newAccount, newRemovedTotals } from "../../../../../logagent/state/checkpoints/account.ts";
import {
  type Checkpoint,
  NEW_STREAM,
  type NewCheckpoint,
  NO_BYTES,
} from "../../../../../logagent/state/checkpoints/checkpoint.ts";
import {
  decodeCheckpoints,
  encodeInSteps,
  snapshotOf,
} from "../../../../../logagent/state/checkpoints/checkpoint-codec.ts";
import { readNewest } from "../../../../../logagent/state/checkpoints/checkpoint-file.ts";
import { CheckpointStore } from "../../../../../logagent/state/checkpoints/checkpoint-store.ts";
import {
  ACKS_TAKE_MS,
  CHECKPOINT_BYTES_PER_SECOND_MAX,
  CHECKPOINT_INTERVAL_MAX_MS,
  CHECKPOINT_INTERVAL_MS,
  CheckpointWriter,
  EARLY_WRITES,
  NEW_ID_BYTES_PER_SECOND_MAX,
  WriteRateLimiter,
} from "../../../../../logagent/state/checkpoints/checkpoint-writer.ts";
import { ManualClock } from "../../../../support/fakes/manual-clock.ts";
import { SettlingClock } from "../../../../support/fakes/settling-clock.ts";
import { seededRandom } from "../../../../support/simulation/seeded-random.ts";

const FILES = 2_000;
const SIZE = 100;

function checkpointOf(file: number): Checkpoint {
  return { id: `${file}`, ...NEW_STREAM, ...fields(file), account: newAccount(SIZE, 0) };
}

function fields(file: number): NewCheckpoint {
  return {
    dev: 1n,
    ino: BigInt(file),
    birthtimeNs: 5n,
    path: `/var/log/${file}.log`,
    entry: "/var/log/*.log",
    topic: "t",
    fingerprint: { length: SIZE, hash: "0123456789abcdef" },
    offset: 0,
    tail: NO_BYTES,
    seen: SIZE,
    seenAtMs: 0,
  };
}

/** Acknowledges the whole file, as its ledger would. */
function ackAll(one: Checkpoint): void {
  one.account.acked += SIZE - one.offset;
  Object.assign(one, { offset: SIZE });
}

const contentOf = (files: Iterable<Checkpoint>) => ({
  files,
  entries: new Map<string, number>(),
  removed: newRemovedTotals(),
  losses: 0,
  isClosed: false,
});

suite("encodeInSteps()", () => {
  test("encodes every checkpoint, and yields between bounded steps", () => {
    const steps = encodeInSteps(
      snapshotOf(contentOf(Array.from({ length: FILES }, (_, i) => checkpointOf(i)))),
    );
    let turns = 0;
    let step = steps.next();
    for (; step.done !== true; step = steps.next()) turns += 1;
    assert.ok(turns >= 8, `${turns} turns`);
    const decoded = decodeCheckpoints(Buffer.concat(step.value), "test");
    assert.deepEqual(
      decoded.files.map(({ id }) => Number(id)),
      Array.from({ length: FILES }, (_, i) => i),
    );
  });

  test("encodes a consistent snapshot, whatever changes between the steps", () => {
    const checkpoints = Array.from({ length: FILES }, (_, i) => checkpointOf(i));
    const content = contentOf(checkpoints);
    const steps = encodeInSteps(snapshotOf(content));
    steps.next();
    for (const one of checkpoints) ackAll(one);
    content.removed.files += 1;
    const decoded = decodeCheckpoints(Buffer.concat(runAtOnce(steps)), "test");
    assert.ok(decoded.files.every(({ offset, account }) => offset === 0 && account.acked === 0));
    assert.equal(decoded.removed.files, 0);
  });

  test("stores tombstones under the key that released agents read", () => {
    const tombstones = [{ id: "1", mirrored: { session: 7 }, account: newAccount(SIZE, 0) }];
    const bytes = Buffer.concat(runAtOnce(encodeInSteps(snapshotOf({ ...contentOf([]), tombstones }))));
    const [, , totals = ""] = bytes.toString().split("\n");
    assert.deepEqual(JSON.parse(totals).graves, tombstones);
    assert.deepEqual(decodeCheckpoints(bytes, "test").tombstones, tombstones);
  });
});

suite("WriteRateLimiter", () => {
  test("allows small checkpoint files every second, and limits large ones by bytes per second", async () => {
    const clock = new ManualClock();
    const limiter = new WriteRateLimiter(clock);
    limiter.wrote(1_000);
    assert.equal(limiter.intervalMs, CHECKPOINT_INTERVAL_MS);
    await limiter.wait({ signal: new AbortController().signal });
    limiter.wrote(5 * CHECKPOINT_BYTES_PER_SECOND_MAX);
    assert.equal(limiter.intervalMs, 5_000);
    limiter.wrote(1_000 * CHECKPOINT_BYTES_PER_SECOND_MAX);
    assert.equal(limiter.intervalMs, CHECKPOINT_INTERVAL_MAX_MS);
  });

  test("writes progress shortly after each whole second", () => {
    const clock = new ManualClock();
    clock.advance(7_010);
    assert.equal(new WriteRateLimiter(clock).untilProgressMs, ACKS_TAKE_MS - 10);
  });

  test("allows a burst of early writes, and then few", () => {
    const clock = new ManualClock();
    const limiter = new WriteRateLimiter(clock);
    const allowed = () => Array.from({ length: 100 }).filter(() => limiter.takeEarlyWrite()).length;
    assert.equal(allowed(), EARLY_WRITES.burst);
    clock.advance(EARLY_WRITES.everyMs);
    assert.equal(allowed(), 1);
  });

  test("wait() spaces out the writes for new ids, and returns on abort", async () => {
    const clock = new ManualClock();
    const limiter = new WriteRateLimiter(clock);
    limiter.wrote(NEW_ID_BYTES_PER_SECOND_MAX);
    let hasWaited = false;
    const waiting = limiter.wait({ signal: new AbortController().signal }).then(() => {
      hasWaited = true;
    });
    clock.advance(999);
    await Promise.resolve();
    assert.ok(!hasWaited);
    clock.advance(1);
    await waiting;
    limiter.wrote(NEW_ID_BYTES_PER_SECOND_MAX);
    await limiter.wait({ signal: AbortSignal.abort() });
  });
});

suite("CheckpointStore with thousands of checkpoints", () => {
  let folder: string;
  beforeEach(() => {
    folder = mkdtempSync(join(tmpdir(), "logagent-checkpoints-"));
  });
  afterEach(() => rmSync(folder, { recursive: true, force: true }));

  const open = (options: { readonly clock?: Clock; readonly disk?: Disk } = {}) =>
    CheckpointStore.open({
      folder,
      disk: options.disk ?? nodeDisk,
      clock: options.clock ?? new ManualClock(),
      random: seededRandom(1),
      logger: pino({ enabled: false }),
    });

  test("yields to the event loop while it encodes, and still writes a consistent snapshot", async () => {
    let turns = 0;
    let turnsUntilWritten = 0;
    const rename = (from: string, to: string) => {
      turnsUntilWritten ||= turns;
      return nodeDisk.rename(from, to);
    };
    const store = await open({ clock: new FastClock(), disk: { ...nodeDisk, rename } });
    const checkpoints = Array.from({ length: FILES }, (_, file) => store.create(fields(file)));
    // Change every checkpoint in each turn of the event loop.
    const loop = () => {
      turns += 1;
      for (const one of checkpoints) Object.assign(one, { seenAtMs: turns });
      if (turnsUntilWritten === 0) setImmediate(loop);
    };
    setImmediate(loop);
    if (!store.isDurable(checkpoints[0] as Checkpoint)) await store.persisted();
    const { content } = await readNewest({ folder, disk: nodeDisk, logger: pino({ enabled: false }) });
    assert.equal(content.files.length, FILES);
    assert.equal(new Set(content.files.map(({ seenAtMs }) => seenAtMs)).size, 1, "one moment");
    assert.ok(turnsUntilWritten > 4, `${turnsUntilWritten} turns`);
    await store.close();
  });

  test("persisted(checkpoint) needs no second write if only other checkpoints changed during the first", async () => {
    const gate = Promise.withResolvers<void>();
    let writes = 0;
    const rename: Disk["rename"] = async (from, to) => {
      if (from.endsWith(".tmp")) writes += 1;
      await gate.promise;
      await nodeDisk.rename(from, to);
    };
    const store = await open({ disk: { ...nodeDisk, rename } });
    const one = store.create(fields(1));
    await new Promise((resolve) => setImmediate(resolve));
    store.touch();
    const written = store.persisted(one);
    gate.resolve();
    await written;
    assert.deepEqual([store.isDurable(one), writes], [true, 1]);
    await store.close();
  });

  test("persisted() waits for a first fingerprint that was set while the id was being written", async () => {
    const gate = Promise.withResolvers<void>();
    let syncs = 0;
    const slow: Disk = {
      ...nodeDisk,
      rename: async (from, to) => {
        syncs += 1;
        if (syncs === 1) await gate.promise;
        await nodeDisk.rename(from, to);
      },
    };
    const store = await open({ disk: slow });
    const one = store.create({ ...fields(1), fingerprint: NO_BYTES });
    const written = store.persisted();
    while (syncs === 0) await new Promise((resolve) => setImmediate(resolve));
    store.update(one, { ...one, fingerprint: { length: SIZE, hash: "fedcba9876543210" } });
    gate.resolve();
    await written;
    if (!store.isDurable(one)) await store.persisted(one);
    const { content } = await readNewest({ folder, disk: nodeDisk, logger: pino({ enabled: false }) });
    assert.equal(content.files[0]?.fingerprint.length, SIZE);
    await store.close();
  });
});

/** Advances on every read, far enough that any time slice has expired. */
class FastClock extends ManualClock {
  override monotonicMs(): number {
    this.advance(20);
    return super.monotonicMs();
  }
}

test("a large store that has never been written is retried at the interval for its size", async () => {
  const clock = new SettlingClock();
  let attempts = 0;
  const writer = new CheckpointWriter({
    path: "checkpoints",
    clock,
    logger: pino({ level: "silent" }),
    prepare: async () => undefined,
    write: async ({ onEncoded }) => {
      attempts += 1;
      onEncoded(10 * CHECKPOINT_BYTES_PER_SECOND_MAX);
      throw new Error("ENOSPC: no space left");
    },
    onFinished: () => undefined,
  });
  writer.touch();
  for (let second = 0; second < 25; second += 1) await clock.advance(1_000);
  assert.equal(attempts, 3);
});
