import assert from "node:assert/strict";
import { suite, test } from "node:test";
import {
  ASKED_AGAIN_MS,
  type CloseCost,
  type DescriptorHolder,
  DescriptorLimit,
  EXHAUSTED_MS,
  filesToClose,
  LEAVING_AT_ONCE_MAX,
  ROOM_INTERVAL_MS,
  TURN_MS,
  TURN_PER_FILE_MS,
} from "../../../../../logagent/inputs/file/registry/descriptor-limit.ts";

class Held implements DescriptorHolder {
  readonly key: string;
  closeCost: CloseCost;
  givesWaySinceMs: number | undefined;

  constructor(key: string, closeCost: CloseCost) {
    this.key = key;
    this.closeCost = closeCost;
  }
}

const names = (files: readonly DescriptorHolder[]) => files.map(({ key }) => key);

/** Opens files without contention. */
function holdAll(openFiles: DescriptorLimit, files: readonly Held[]): void {
  for (const file of files) {
    assert.ok(openFiles.mayOpen(file.key, 0), file.key);
    openFiles.add(file);
  }
}

const leaving = (files: readonly Held[]) => names(files.filter((file) => file.givesWaySinceMs !== undefined));

suite("filesToClose()", () => {
  const nowMs = 100_000;
  const files = [
    new Held("busy long", { kind: "busy", sinceMs: nowMs - 3 * TURN_MS }),
    new Held("busy longest", { kind: "busy", sinceMs: nowMs - 4 * TURN_MS }),
    new Held("busy new", { kind: "busy", sinceMs: nowMs - TURN_MS + 1 }),
    new Held("lingering", { kind: "lingering", sinceMs: 0 }),
    new Held("idle short", { kind: "idle", sinceMs: nowMs - 10 }),
    new Held("deleted and unread", { kind: "bound" }),
    new Held("idle long", { kind: "idle", sinceMs: nowMs - 60_000 }),
  ];

  test("picks idle files first, longest idle first, then lingering files, then busy files that have had their turn", () => {
    const order = ["idle long", "idle short", "lingering", "busy longest", "busy long"];
    for (let count = 0; count <= order.length; count += 1) {
      assert.deepEqual(names(filesToClose(files, { count, nowMs })), order.slice(0, count));
    }
  });

  test("never picks a file that has the only copy of its bytes, or one whose turn is not over", () => {
    const taken = names(filesToClose(files, { count: 100, nowMs }));
    assert.ok(!taken.includes("deleted and unread"), `${taken}`);
    assert.ok(!taken.includes("busy new"), `${taken}`);
  });
});

suite("DescriptorLimit", () => {
  test("spares the files of small tasks, unless the kernel runs out of descriptors", () => {
    const limit = new DescriptorLimit(32, () => true);
    const files = Array.from({ length: 30 }, (_, at) => new Held(`f${at}`, { kind: "idle", sinceMs: at }));
    holdAll(limit, files);
    for (const file of files) limit.assign(file, { linkedCount: 1 });
    for (const key of ["a", "b", "c"]) limit.mayOpen(key, 0);
    limit.makeRoom(0);
    assert.deepEqual(leaving(files), ["f2"]);
    limit.exhausted(ROOM_INTERVAL_MS);
    limit.makeRoom(ROOM_INTERVAL_MS);
    assert.ok(leaving(files).includes("f0"));
  });

  test("lets files open up to the limit, and queues the others in order of request", () => {
    const openFiles = new DescriptorLimit(2);
    const [a, b] = [new Held("a", { kind: "idle", sinceMs: 5 }), new Held("b", { kind: "idle", sinceMs: 0 })];
    holdAll(openFiles, [a, b]);
    assert.equal(openFiles.hasRoomFor(1), false);
    for (const key of ["c", "d", "e"]) assert.equal(openFiles.mayOpen(key, 0), false);
    openFiles.makeRoom(0);
    assert.deepEqual(leaving([a, b]), ["a", "b"]);
    openFiles.delete(b);
    // A free descriptor is reserved for the longest waiter, whichever asks first.
    assert.equal(openFiles.mayOpen("x", 10), false);
    assert.equal(openFiles.mayOpen("d", 10), false);
    assert.equal(openFiles.mayOpen("c", 10), true);
    openFiles.add(new Held("c", { kind: "busy", sinceMs: 10 }));
    openFiles.delete(a);
    assert.deepEqual(
      ["x", "e", "d"].map((key) => openFiles.mayOpen(key, 20)),
      [false, false, true],
    );
  });

  test("skips a waiter that has stopped asking, but keeps its place", () => {
    const openFiles = new DescriptorLimit(1);
    const a = new Held("a", { kind: "idle", sinceMs: 0 });
    holdAll(openFiles, [a]);
    assert.equal(openFiles.mayOpen("silent", 0), false);
    assert.equal(openFiles.mayOpen("b", 1), false);
    const laterMs = ASKED_AGAIN_MS + 1;
    openFiles.delete(a);
    assert.equal(openFiles.mayOpen("b", laterMs), true);
    const b = new Held("b", { kind: "busy", sinceMs: laterMs });
    openFiles.add(b);
    assert.equal(openFiles.mayOpen("c", laterMs), false);
    assert.equal(openFiles.mayOpen("silent", laterMs), false);
    openFiles.delete(b);
    assert.equal(openFiles.mayOpen("c", laterMs), false);
    assert.equal(openFiles.mayOpen("silent", laterMs), true);
  });

  test("revokes the reservation of a waiter that does not use it", () => {
    const openFiles = new DescriptorLimit(1);
    const a = new Held("a", { kind: "idle", sinceMs: 0 });
    holdAll(openFiles, [a]);
    for (const key of ["gone", "b"]) assert.equal(openFiles.mayOpen(key, 0), false);
    openFiles.delete(a);
    // The only descriptor now belongs to the other file.
    assert.equal(openFiles.mayOpen("b", 1), false);
    const laterMs = ASKED_AGAIN_MS + 2;
    openFiles.makeRoom(laterMs);
    assert.equal(openFiles.mayOpen("b", laterMs), true);
  });

  test("forgets a withdrawn waiter and its reservation", () => {
    const openFiles = new DescriptorLimit(1);
    assert.equal(openFiles.mayOpen("a", 0), true);
    assert.equal(openFiles.mayOpen("b", 0), false);
    openFiles.withdraw("a");
    assert.equal(openFiles.mayOpen("b", 0), true);
  });

  test("asks one file to close per waiter, only once, and a limited number at a time", () => {
    const files = Array.from(
      { length: 2 * LEAVING_AT_ONCE_MAX },
      (_, i) => new Held(`f${i}`, { kind: "lingering", sinceMs: i }),
    );
    const openFiles = new DescriptorLimit(files.length);
    holdAll(openFiles, files);
    for (let i = 0; i < 3; i += 1) openFiles.mayOpen(`w${i}`, 0);
    openFiles.makeRoom(0);
    assert.deepEqual(leaving(files), ["f0", "f1", "f2"]);
    openFiles.makeRoom(ROOM_INTERVAL_MS);
    assert.deepEqual(leaving(files), ["f0", "f1", "f2"]);
    for (let i = 3; i < 3 * LEAVING_AT_ONCE_MAX; i += 1) openFiles.mayOpen(`w${i}`, ROOM_INTERVAL_MS);
    openFiles.makeRoom(2 * ROOM_INTERVAL_MS);
    assert.equal(leaving(files).length, 3 + LEAVING_AT_ONCE_MAX);
  });

  test("asks any number of idle files to close at once", () => {
    const files = Array.from(
      { length: 2 * LEAVING_AT_ONCE_MAX },
      (_, i) => new Held(`f${i}`, { kind: "idle", sinceMs: i }),
    );
    const openFiles = new DescriptorLimit(files.length);
    holdAll(openFiles, files);
    for (const { key } of files) openFiles.mayOpen(`after ${key}`, 0);
    openFiles.makeRoom(0);
    assert.equal(leaving(files).length, files.length);
  });

  test("gives thousands of busy files a longer turn, so that each is read before it is closed", () => {
    const files = Array.from({ length: 3_000 }, (_, i) => new Held(`f${i}`, { kind: "busy", sinceMs: 0 }));
    const openFiles = new DescriptorLimit(files.length);
    holdAll(openFiles, files);
    openFiles.mayOpen("w", 0);
    openFiles.makeRoom(TURN_MS);
    assert.deepEqual(leaving(files), []);
    openFiles.makeRoom(files.length * TURN_PER_FILE_MS);
    assert.deepEqual(leaving(files), ["f0"]);
  });

  test("asks other files if the first ones do not close in time", () => {
    const stuck = new Held("stuck", { kind: "busy", sinceMs: 0 });
    const other = new Held("other", { kind: "busy", sinceMs: 1 });
    const openFiles = new DescriptorLimit(2);
    holdAll(openFiles, [stuck, other]);
    openFiles.mayOpen("w", TURN_MS + 1);
    openFiles.makeRoom(TURN_MS + 1);
    assert.deepEqual(leaving([stuck, other]), ["stuck"]);
    openFiles.makeRoom(2 * TURN_MS - ROOM_INTERVAL_MS);
    assert.deepEqual(leaving([stuck, other]), ["stuck"]);
    openFiles.makeRoom(2 * TURN_MS + 1);
    assert.deepEqual(leaving([stuck, other]), ["stuck", "other"]);
  });

  test("closes nothing while no file waits", () => {
    const a = new Held("a", { kind: "idle", sinceMs: 0 });
    const openFiles = new DescriptorLimit(1);
    holdAll(openFiles, [a]);
    openFiles.makeRoom(1_000_000);
    assert.deepEqual(leaving([a]), []);
  });

  test("lowers the limit by a tenth when the kernel runs out of descriptors, and restores it later", () => {
    const files = Array.from({ length: 20 }, (_, i) => new Held(`f${i}`, { kind: "idle", sinceMs: i }));
    const openFiles = new DescriptorLimit(100);
    holdAll(openFiles, files);
    openFiles.exhausted(1_000);
    // Another file reports the same shortage.
    openFiles.exhausted(1_001);
    assert.equal(openFiles.limit, 18);
    assert.equal(openFiles.mayOpen("w", 1_001), false);
    openFiles.makeRoom(1_001);
    assert.deepEqual(leaving(files), ["f0", "f1", "f2"]);
    openFiles.makeRoom(1_000 + EXHAUSTED_MS);
    assert.equal(openFiles.limit, 100);
    assert.equal(openFiles.mayOpen("w", 1_000 + EXHAUSTED_MS), true);
  });
});
