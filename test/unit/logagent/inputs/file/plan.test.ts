import assert from "node:assert/strict";
import { suite, test } from "node:test";
import { NS_PER_MS } from "../../../../../logagent/files/times.ts";
import type { ScanResult } from "../../../../../logagent/inputs/file/rotation/findings.ts";
import { type Action, type Circumstances, plan } from "../../../../../logagent/inputs/file/scan/plan.ts";
import { ageOf, compareAges, type Place } from "../../../../../logagent/inputs/file/stream/age.ts";
import { type Cursor, LogPath, Stream } from "../../../../../logagent/inputs/file/stream/stream.ts";
import { newAccount } from "../../../../../logagent/state/checkpoints/account.ts";
import {
  type Checkpoint,
  identityOf,
  NEW_STREAM,
  NO_BYTES,
} from "../../../../../logagent/state/checkpoints/checkpoint.ts";

const LOG_PATH = "/log/app.log";
const STATS = {
  dev: 1n,
  ino: 1n,
  size: 100n,
  birthtimeNs: 1_000_000n,
  mtimeNs: 2_000_000n,
  ctimeNs: 2_000_000n,
};
const NOW: Circumstances = { isTooOld: () => false, monotonicMs: 1_000, wallMs: 100_000 };

function recordWith(fields: Partial<Checkpoint>): Checkpoint {
  const content = {
    fingerprint: NO_BYTES,
    tail: NO_BYTES,
    offset: 100,
    seen: 100,
    account: newAccount(100, 100),
  };
  return {
    ...NEW_STREAM,
    ...identityOf(STATS),
    id: "id",
    path: LOG_PATH,
    entry: LOG_PATH,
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
    logPath: LOG_PATH,
    checkpoint: record,
    isMatched: kind === "live",
    place: { kind, path: `/log/${key}`, stats: { ...STATS, ...stats }, mayBeOwnLog: false },
  };
}

interface Given {
  readonly record?: Partial<Checkpoint>;
  readonly stats?: Partial<typeof STATS>;
  readonly stream?: Partial<Pick<Stream, "lastClose" | "skipTo" | "cursor">>;
  readonly now?: Partial<Circumstances>;
}

const CLOSED = { lastClose: { stamp: STATS, grownAtMs: 0, flushAtMs: 2_000 } };
const IGNORING = { isTooOld: () => true };

const TABLE: readonly (readonly [Place["kind"], string, Given, Action])[] = [
  ["live", "new", {}, "open"],
  ["live", "too old", { now: IGNORING }, "leave"],
  ["live", "too old, but known", { now: IGNORING, record: {} }, "open"],
  ["live", "too old, and starts at its end", { now: IGNORING, stream: { skipTo: 100 } }, "open"],
  ["live", "closed and unchanged", { record: {}, stream: CLOSED }, "rest"],
  ["live", "closed and grown", { record: {}, stream: CLOSED, stats: { size: 101n } }, "open"],
  ["live", "closed and touched", { record: {}, stream: CLOSED, stats: { ctimeNs: 9n } }, "open"],
  [
    "live",
    "closed with a line that is due",
    { record: {}, stream: CLOSED, now: { monotonicMs: 2_000 } },
    "open",
  ],
  ["moved", "never seen", { now: IGNORING }, "open"],
  ["moved", "shipped", { record: {} }, "rest"],
  ["moved", "grown", { record: {}, stats: { size: 101n } }, "open"],
  ["moved", "closed with an unfinished line", { record: { offset: 90 }, stream: CLOSED }, "open"],
  ["moved", "closed and renamed again", { stream: CLOSED, stats: { ctimeNs: 9n } }, "rest"],
  ["compressed", "shipped", { record: { writes: "ended" } }, "rest"],
  ["compressed", "not known to be shipped", { record: {} }, "open"],
  ["gone", "shipped and at rest", { record: { writes: "ended" } }, "rest"],
  ["gone", "in use when it was last seen", { record: {} }, "write off"],
  ["gone", "not shipped", { record: { offset: 90, writes: "ended" } }, "write off"],
  [
    "gone",
    "on its way to the destination",
    { record: { offset: 90 }, stream: { cursor: {} as Cursor } },
    "leave",
  ],
  ["copying", "new", {}, "leave"],
  ["taken", "not shipped", { record: { offset: 0 } }, "leave"],
  ["unknown", "not shipped", { record: { offset: 0 } }, "leave"],
];

/** Adds the stream of a scan result to its path, as a scan does. */
function enter(path: LogPath, result: ScanResult): Stream {
  const stream = new Stream({ checkpoint: result.checkpoint, path, key: result.key }, 0);
  stream.moveTo(result.place.kind === "live" ? "active" : "rotated", 0);
  stream.age = ageOf(result);
  path.insert(stream);
  return stream;
}

suite("plan()", () => {
  for (const [kind, what, { record, stats, stream: fields, now }, action] of TABLE) {
    test(`${kind}, ${what}: ${action}`, () => {
      const seen = scanResult("a", kind, stats, record && recordWith(record));
      const stream = Object.assign(enter(new LogPath(LOG_PATH), seen), fields);
      assert.deepEqual(
        plan(new Map([[stream, seen]]), { ...NOW, ...now }).map((step) => step.action),
        [action],
      );
    });
  }

  test("plans the oldest first, in whatever order they were found, and omits open files", () => {
    const ms = (at: number) => BigInt(at) * NS_PER_MS;
    const scanResults = [
      scanResult("app.log", "live"),
      scanResult("app.log.1", "moved", { birthtimeNs: ms(30), mtimeNs: ms(40) }),
      scanResult(
        "app.log.2.gz",
        "compressed",
        { birthtimeNs: ms(99), mtimeNs: ms(30) },
        recordWith({ isCompressed: true }),
      ),
      scanResult("app.log.3", "moved", { birthtimeNs: ms(10), mtimeNs: ms(20) }),
    ];
    for (const order of [scanResults, scanResults.toReversed()]) {
      const path = new LogPath(LOG_PATH);
      const closed = order
        .map((one) => [enter(path, one), one] as const)
        .filter(([{ key }]) => key !== "app.log.1");
      assert.deepEqual(
        plan(new Map(closed), NOW).map(({ stream }) => stream.key),
        ["app.log.3", "app.log.2.gz", "app.log"],
      );
    }
  });
});

suite("LogPath", () => {
  test("makes a stream wait for an older one that is queued or being read", () => {
    const path = new LogPath(LOG_PATH);
    const older = enter(path, scanResult("app.log.1", "moved"));
    const live = enter(path, scanResult("app.log", "live"));
    for (const state of ["pending", "queued", "reading", "lingering", "closed"] as const) {
      older.become(state, 0);
      assert.deepEqual(
        [path.mayOpen(live), path.mayRead(live, 0), path.mustYield(live)],
        [state !== "queued", state !== "queued" && state !== "reading", false],
        state,
      );
    }
  });

  test("asks an open stream for its descriptor if an older one lacks one, and blocks it only briefly", () => {
    const path = new LogPath(LOG_PATH);
    const older = enter(path, scanResult("app.log.1", "moved"));
    const live = enter(path, scanResult("app.log", "live"));
    older.become("queued", 0);
    older.lacks = "descriptor";
    assert.deepEqual(
      [path.mustYield(live), path.mayRead(live, 0), path.mayRead(live, 5_000)],
      [true, false, true],
    );
  });

  test("does not order streams by one that is gone", () => {
    const path = new LogPath(LOG_PATH);
    const at = (ms: number) => BigInt(ms) * NS_PER_MS;
    enter(path, {
      ...scanResult("gone", "gone", {}, recordWith({ birthtimeNs: at(50) })),
      place: { kind: "gone" },
    });
    enter(
      path,
      scanResult(
        "older",
        "compressed",
        { birthtimeNs: at(21), mtimeNs: at(20) },
        recordWith({ isCompressed: true }),
      ),
    );
    const younger = enter(path, scanResult("younger", "moved", { birthtimeNs: at(20), mtimeNs: at(30) }));
    assert.equal(path.streams.at(-1), younger);
  });
});

test("Stream.become() refuses to queue an open stream", () => {
  const stream = enter(new LogPath(LOG_PATH), scanResult("app.log", "live"));
  stream.become("reading", 0);
  assert.throws(() => stream.become("queued", 0), /an open stream is not queued/);
});

test("ageOf() does not give a truncated stream the creation time of its file", () => {
  const earlier = scanResult("app.log.2", "moved", {
    birthtimeNs: 10n * NS_PER_MS,
    mtimeNs: 10n * NS_PER_MS,
  });
  const times = { birthtimeNs: 21n * NS_PER_MS, mtimeNs: 20n * NS_PER_MS };
  const later = scanResult(
    "app.log.1.gz",
    "compressed",
    times,
    recordWith({ truncatedBy: "rewritten in place" }),
  );
  assert.ok(compareAges(ageOf(earlier), ageOf(later)) < 0);
});

test("compareAges() uses the dates in the names if a file was compressed late", () => {
  const late = { birthtimeNs: 50n * NS_PER_MS, mtimeNs: 50n * NS_PER_MS };
  const older = scanResult(
    "0.log.20261201-100000.gz",
    "compressed",
    late,
    recordWith({ isCompressed: true }),
  );
  assert.ok(compareAges(ageOf(older), ageOf(scanResult("0.log.20261201-110000", "moved"))) < 0);
});
