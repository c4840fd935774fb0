import assert from "node:assert/strict";
import { suite, test } from "node:test";
import { NS_PER_MS } from "../../../../../../logagent/inputs/file/disk/kernel-tick.ts";
import { ageOf, compareAges } from "../../../../../../logagent/inputs/file/lanes/age.ts";
import { Generation } from "../../../../../../logagent/inputs/file/lanes/generation.ts";
import { Lanes } from "../../../../../../logagent/inputs/file/lanes/lanes.ts";
import type { Action, Circumstances, Step } from "../../../../../../logagent/inputs/file/lanes/plan.ts";
import { planLane } from "../../../../../../logagent/inputs/file/lanes/plan.ts";
import type { Place, ScanResult } from "../../../../../../logagent/inputs/file/lanes/scan-result.ts";
import { newAccount } from "../../../../../../logagent/state/checkpoints/account.ts";
import type { Checkpoint } from "../../../../../../logagent/state/checkpoints/checkpoint.ts";
import { identityOf, NO_BYTES } from "../../../../../../logagent/state/checkpoints/checkpoint.ts";

const LANE = "/log/app.log";
const STATS = {
  dev: 1n,
  ino: 1n,
  size: 100n,
  birthtimeNs: 1_000_000n,
  mtimeNs: 2_000_000n,
  ctimeNs: 2_000_000n,
};
const NOW: Circumstances = { entry: {}, monotonicMs: 1_000, wallMs: 100_000, isInFlight: () => false };

function recordWith(fields: Partial<Checkpoint>): Checkpoint {
  const content = {
    fingerprint: NO_BYTES,
    tail: NO_BYTES,
    offset: 100,
    seen: 100,
    account: newAccount(100, 100),
  };
  return {
    ...identityOf(STATS),
    id: "id",
    path: LANE,
    entry: LANE,
    topic: "t",
    seenAtMs: 50,
    ...content,
    ...fields,
  };
}

function scanResult(
  key: string,
  kind: Place["kind"],
  stats: Partial<typeof STATS> = {},
  record?: Checkpoint,
): ScanResult {
  return {
    key,
    lane: LANE,
    record,
    isMatched: kind === "live",
    place: { kind, path: `/log/${key}`, stats: { ...STATS, ...stats } },
  };
}

interface Given {
  readonly record?: Partial<Checkpoint>;
  readonly stats?: Partial<typeof STATS>;
  readonly generation?: Partial<Pick<Generation, "lastClose" | "startsAtEnd">>;
  readonly now?: Partial<Circumstances>;
}

const CLOSED = { lastClose: { stamp: STATS, grownAtMs: 0, flushAtMs: 2_000 } };
const IGNORING = { entry: { ignoreOlderThanSeconds: 1 } };

const TABLE: readonly (readonly [Place["kind"], string, Given, Action])[] = [
  ["live", "new", {}, "open"],
  ["live", "too old", { now: IGNORING }, "leave"],
  ["live", "too old, but known", { now: IGNORING, record: {} }, "open"],
  ["live", "too old, and starts at its end", { now: IGNORING, generation: { startsAtEnd: true } }, "open"],
  ["live", "closed and unchanged", { record: {}, generation: CLOSED }, "rest"],
  ["live", "closed and grown", { record: {}, generation: CLOSED, stats: { size: 101n } }, "open"],
  ["live", "closed and touched", { record: {}, generation: CLOSED, stats: { ctimeNs: 9n } }, "open"],
  [
    "live",
    "closed with a line that is due",
    { record: {}, generation: CLOSED, now: { monotonicMs: 2_000 } },
    "open",
  ],
  ["moved", "never seen", { now: IGNORING }, "open"],
  ["moved", "shipped", { record: {} }, "rest"],
  ["moved", "grown", { record: {}, stats: { size: 101n } }, "open"],
  ["moved", "closed with an unfinished line", { record: { offset: 90 }, generation: CLOSED }, "open"],
  ["moved", "closed and renamed again", { generation: CLOSED, stats: { ctimeNs: 9n } }, "rest"],
  ["compressed", "shipped", { record: { isResting: true } }, "rest"],
  ["compressed", "not known to be shipped", { record: {} }, "open"],
  ["gone", "shipped and at rest", { record: { isResting: true } }, "rest"],
  ["gone", "in use when it was last seen", { record: {} }, "write off"],
  ["gone", "not shipped", { record: { offset: 90, isResting: true } }, "write off"],
  [
    "gone",
    "on its way to the destination",
    { record: { offset: 90 }, now: { isInFlight: () => true } },
    "leave",
  ],
  ["copying", "new", {}, "leave"],
  ["taken", "not shipped", { record: { offset: 0 } }, "leave"],
  ["unknown", "not shipped", { record: { offset: 0 } }, "leave"],
];

function planOfLane(lanes: Lanes, scanResults: readonly ScanResult[], now = NOW): readonly Step[] {
  return planLane(
    lanes.at(LANE) ?? assert.fail("no lane"),
    new Map(scanResults.map((one) => [one.key, one])),
    now,
  );
}

suite("planLane()", () => {
  for (const [kind, what, { record, stats, generation, now }, action] of TABLE) {
    test(`${kind}, ${what}: ${action}`, () => {
      const lanes = new Lanes();
      const seen = scanResult("a", kind, stats, record && recordWith(record));
      Object.assign(lanes.enter(seen, 0), generation);
      assert.deepEqual(
        planOfLane(lanes, [seen], { ...NOW, ...now }).map((step) => step.action),
        [action],
      );
    });
  }

  test("takes the oldest first, in whatever order they were found, and leaves out open files", () => {
    const ms = (at: number) => BigInt(at) * NS_PER_MS;
    const scanResults = [
      scanResult("app.log", "live"),
      scanResult("app.log.1", "moved", { birthtimeNs: ms(30), mtimeNs: ms(40) }),
      scanResult(
        "app.log.2.gz",
        "compressed",
        { birthtimeNs: ms(99), mtimeNs: ms(30) },
        recordWith({ isPacked: true }),
      ),
      scanResult("app.log.3", "moved", { birthtimeNs: ms(10), mtimeNs: ms(20) }),
    ];
    for (const order of [scanResults, scanResults.toReversed()]) {
      const lanes = new Lanes();
      for (const one of order) lanes.enter(one, 0);
      lanes.get("app.log.1")?.become("open", 0);
      assert.deepEqual(
        planOfLane(lanes, order).map(({ generation }) => generation.key),
        ["app.log.3", "app.log.2.gz", "app.log"],
      );
    }
  });
});

test("Lane lets a waiting generation hold up the opening of a younger one, and only an open one its shipping", () => {
  const lanes = new Lanes();
  const older = lanes.enter(scanResult("app.log.1", "moved"), 0);
  const live = lanes.enter(scanResult("app.log", "live"), 0);
  const lane = lanes.of(live);
  for (const state of ["found", "waiting", "open", "drained", "closed", "written off"] as const) {
    older.become(state, 0);
    assert.deepEqual(
      [lane.mayOpen(live), lane.mayShip(live, 0)],
      [state !== "waiting", state !== "open"],
      state,
    );
  }
});

test("Generation.become() refuses to write off an open file", () => {
  const generation = new Generation({ key: "a", lane: LANE }, 0);
  generation.become("open", 0);
  assert.throws(() => generation.become("written off", 0), /from open to written off/);
});

test("Lanes.enter() does not order generations by one that is gone", () => {
  const lanes = new Lanes();
  const at = (ms: number) => BigInt(ms) * NS_PER_MS;
  lanes.enter(
    { ...scanResult("gone", "gone", {}, recordWith({ birthtimeNs: at(50) })), place: { kind: "gone" } },
    0,
  );
  lanes.enter(
    scanResult(
      "older",
      "compressed",
      { birthtimeNs: at(21), mtimeNs: at(20) },
      recordWith({ isPacked: true }),
    ),
    0,
  );
  const younger = lanes.enter(scanResult("younger", "moved", { birthtimeNs: at(20), mtimeNs: at(30) }), 0);
  assert.equal(lanes.of(younger).generations.at(-1), younger);
});

test("ageOf() does not give a content the birth of the file that it was cut from", () => {
  const earlier = scanResult("app.log.2", "moved", {
    birthtimeNs: 10n * NS_PER_MS,
    mtimeNs: 10n * NS_PER_MS,
  });
  const times = { birthtimeNs: 21n * NS_PER_MS, mtimeNs: 20n * NS_PER_MS };
  const later = scanResult("app.log.1.gz", "compressed", times, recordWith({ cutBy: "rewritten in place" }));
  assert.ok(compareAges(ageOf(earlier), ageOf(later)) < 0);
});

test("compareAges() goes by the dates in the names if a file was compressed late", () => {
  const late = { birthtimeNs: 50n * NS_PER_MS, mtimeNs: 50n * NS_PER_MS };
  const older = scanResult("0.log.20261201-100000.gz", "compressed", late, recordWith({ isPacked: true }));
  assert.ok(compareAges(ageOf(older), ageOf(scanResult("0.log.20261201-110000", "moved"))) < 0);
});
