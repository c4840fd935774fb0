import assert from "node:assert/strict";
import { suite, test } from "node:test";
import { FileWatermark } from "../../../logagent/inputs/file/reader/file-watermark.ts";
import { Ledger } from "../../../logagent/state/losses/ledger.ts";
import { seedCount } from "../../support/seed-count.ts";
import { invariantOf } from "../../support/simulation/violation.ts";
import { scenarioOf } from "./plan.ts";
import type { Operation, Scenario } from "./scenario.ts";
import {
  ackAll,
  append,
  assertHolds,
  copytruncate,
  failReads,
  poll,
  rotate,
  shipped,
  start,
  stop,
} from "./scenario-test.ts";
import { report, shrink } from "./shrink.ts";
import { simulate } from "./simulation.ts";

const SEEDS = seedCount({ ci: 20, all: 100 });
const INVARIANT = "the watermark passes only lines that are accounted for";
/** The seeds that meet a fault of known-faults.test.ts. A line that is lost without a record can't hold the watermark. */
const KNOWN_FAULTS = { "at-least-once": [], "exactly-once": [96] } as Record<string, readonly number[]>;
const halfLine = { op: "append", part: 0.5 } as const;
const SCENARIOS: Readonly<Record<string, Scenario>> = {
  "lines that wait for the flush interval": {
    flushIntervalMs: 1_000,
    ops: [...shipped, append, { op: "poll", ms: 200 }],
  },
  "an unfinished line": { ops: [...shipped, halfLine] },
  "unfinished lines in more files than descriptors": {
    openFilesMax: 1,
    ops: [halfLine, { ...halfLine, log: "b.log" }],
  },
  "a stack trace": {
    format: "multiline",
    ops: [{ op: "append", lines: 9 }, { op: "poll", ms: 200 }, ackAll],
  },
  "a copytruncate that no poll has seen": { ops: [...shipped, append, copytruncate, append] },
  "an archive": { ops: [...shipped, stop, append, rotate, { op: "compress" }, append] },
  "an unreadable file that was rewritten before a restart": {
    ops: [append, poll, failReads, { op: "truncate", refill: 1 }, { op: "crash" }],
  },
  "an unreadable file that has given up its descriptor": {
    openFilesMax: 1,
    ops: [append, { op: "poll", during: [{ op: "copytruncate", gap: true }] }, append, failReads],
  },
  "a file that overlayfs has copied up": { hasImage: true, ops: [{ op: "copy up" }, { op: "crash" }] },
  "a power cut after the disk buffer is shipped": {
    ops: [
      append,
      poll,
      append,
      { op: "delete" },
      stop,
      { op: "start" },
      poll,
      ackAll,
      poll,
      poll,
      poll,
      poll,
      { op: "crash", powerFailure: true },
    ],
  },
  "a stop at which the disk buffer has no room": {
    ops: [append, { op: "fill data disk" }, poll, { op: "delete" }, stop],
  },
  "a long outage": {
    ops: [
      ...shipped,
      { op: "brokers down" },
      ...Array.from({ length: 40 }, () => [append, poll]).flat(),
      { op: "delete" },
    ],
  },
};

for (const [name, scenario] of Object.entries(SCENARIOS))
  test(`the watermark is right with ${name}`, () => assertHolds({ ...scenario, barriers: "urgent" }));

for (const delivery of ["at-least-once", "exactly-once"] as const)
  test(`the watermark is right for ${SEEDS} seeds, ${delivery}`, async () => {
    for (let seed = 1; seed <= SEEDS; seed += 1) {
      const barriers = seed % 4 === 0 ? "periodic" : "urgent";
      const outcome = await simulate({ ...scenarioOf(seed, delivery), ending: "idle", barriers });
      if (KNOWN_FAULTS[delivery]?.includes(seed)) assert.equal(invariantOf(outcome.violation), INVARIANT);
      else if (outcome.violation !== undefined) assert.fail(`seed ${seed}\n${report(await shrink(outcome))}`);
    }
  });

test("the oracle finds a watermark that passes unacknowledged lines", async ({ mock }) => {
  mock.method(FileWatermark.prototype, "lags", () => []);
  const { violation } = await simulate({ barriers: "urgent", ops: [append, poll, poll] });
  assert.equal(invariantOf(violation), INVARIANT);
});

test("the oracle finds a watermark that stands still", async ({ mock }) => {
  mock.method(FileWatermark.prototype, "noteEnds", () => undefined);
  const { violation } = await simulate({ barriers: "periodic", ops: shipped });
  assert.equal(invariantOf(violation), "the watermark advances on an idle host");
});

test("a full data disk and a crash don't pass for a replaced data directory", () =>
  assertHolds({
    barriers: "urgent",
    ops: [...shipped, poll, { op: "stop" }, { op: "fill data disk" }, { op: "start" }, poll, { op: "crash" }],
  }));

suite("a log whose checkpoint a full data disk has kept from being saved", () => {
  const sent = [{ op: "fill data disk" } as const, append, poll];
  const crash = { op: "crash" } as const;
  const removal = { op: "remove entry" } as const;
  const ENDS: Record<string, readonly Operation[]> = {
    "a stop": [stop],
    "a crash": [crash],
    "a crash, and the disk has room again": [crash, { op: "free data disk" }],
    "two crashes": [crash, start, crash],
  };
  for (const [name, end] of Object.entries(ENDS))
    test(`is not complete if its entry is removed before the first scan after ${name}`, () =>
      assertHolds({ barriers: "periodic", ops: [...sent, ...end, start, removal] }));
});

test("a backlog that is deselected while the data disk is full leaves no gap once it is shipped", () =>
  assertHolds({
    barriers: "periodic",
    ops: [
      ...[append, { ...poll, ms: 30_000 }, { ...poll, ms: 35_000 }],
      ...([{ op: "fill data disk" }, { op: "remove entry" }, poll, { op: "crash" }] as const),
    ],
  }));

test("the gap about the successor of a buffered log closes when its entry returns", () =>
  assertHolds({
    delivery: "exactly-once",
    glob: "**/*.log",
    format: "json",
    barriers: "urgent",
    ops: [
      ...[append, { ...append, log: "sub/c.log" }, poll, { op: "delete", log: "sub/c.log" } as const],
      { ...append, log: "sub/c.log", width: 0.03 },
      { op: "poll", during: [{ op: "rename", to: "moved-60x" }] },
      ...([{ op: "brokers down" }, stop, { op: "start" }, append, { op: "change rules" }] as const),
    ],
  }));

test("a gap of an entry without a watermark begins when its file was created", async ({ mock }) => {
  const add = mock.method(Ledger.prototype, "add");
  await assertHolds({ isWide: true, ops: [append, { op: "poll", ms: 1 }, { op: "reject" }] });
  const [{ fromMs, toMs }] = add.mock.calls[0]?.arguments ?? assert.fail("no gap");
  assert.equal(toMs - fromMs, 1);
});

test("the unfinished line of yesterday's log does not hold the watermark while the open file limit keeps it closed", () =>
  assertHolds({
    format: "json",
    openFilesMax: 2,
    barriers: "periodic",
    ops: [
      { op: "append", log: "app-2027-01-01.log", part: 0.81 },
      poll,
      { op: "append", log: "app-2027-01-03.log", part: 0.78 },
      { op: "create", log: "app-2027-01-04.log" },
    ],
  }));
