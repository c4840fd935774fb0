import assert from "node:assert/strict";
import { test } from "node:test";
import { History } from "../../compat/cluster/history.ts";
import type { KeyAt } from "../../compat/cluster/revisions.ts";

/** Tests the history checker: it must accept every legal history and detect each kind of violation. */
const KEY = "register/00";
const OTHER = "register/01";

test("History accepts acknowledged writes, reads of them, and either outcome of a write without a response", () => {
  const { history, emit } = setUp();
  const first = history.beginWrite("put", [KEY], "a");
  const lost = history.beginWrite("put", [KEY], "b");
  const never = history.beginWrite("put", [KEY], "c");
  const stale = history.beginRead("serializable read");
  history.wrote(first, 2);
  history.outcomeUnknown(lost, "timeout");
  history.outcomeUnknown(never, "timeout");
  emit(put(KEY, "a", 2));
  emit(put(KEY, "b", 3, { createRevision: 2, version: 2 }));
  const read = history.beginRead("read");
  history.saw(read, seen([put(KEY, "b", 3, { createRevision: 2, version: 2 })], 3));
  history.saw(stale, { ...seen([put(KEY, "a", 2)], 2), stale: true });
  const remove = history.beginWrite("delete", [KEY], undefined);
  emit(gone(KEY, 4));
  history.wrote(remove, 4);
  history.assertDeletesExplained();
  assert.deepEqual(history.violations, []);
  assert.equal(history.waiting, 0);
});

test("History detects an acknowledged write that is missing", () => {
  const { history, emit } = setUp();
  const kept = history.beginWrite("put", [KEY], "a");
  history.wrote(history.beginWrite("put", [OTHER], "b"), 2);
  history.outcomeUnknown(kept, "timeout");
  emit(put(KEY, "a", 2));
  assert.deepEqual(invariants(history), ["acknowledged"]);
});

test("History detects an acknowledged delete that is missing", () => {
  const { history, emit } = setUp();
  history.outcomeUnknown(history.beginWrite("put", [OTHER], "b"), "timeout");
  history.wrote(history.beginWrite("delete", [KEY], undefined), 2);
  emit(put(OTHER, "b", 2));
  assert.deepEqual(invariants(history), ["acknowledged"]);
});

test("History detects a write ordered before one that completed before it began", () => {
  const { history, emit } = setUp();
  history.wrote(history.beginWrite("put", [KEY], "a"), 3);
  history.outcomeUnknown(history.beginWrite("put", [OTHER], "b"), "timeout");
  emit(put(OTHER, "b", 2));
  assert.deepEqual(invariants(history), ["linearizable"]);
});

test("History detects a stale read", () => {
  const { history, emit } = setUp();
  history.outcomeUnknown(history.beginWrite("put", [KEY], "a"), "timeout");
  emit(put(KEY, "a", 2));
  history.outcomeUnknown(history.beginWrite("put", [KEY], "b"), "timeout");
  emit(put(KEY, "b", 3, { createRevision: 2, version: 2 }));
  history.saw(history.beginRead("read"), seen([put(KEY, "a", 2)], 2));
  assert.deepEqual(invariants(history), ["linearizable"]);
});

test("History detects a read that does not match the state at its revision", () => {
  const { history, emit } = setUp();
  history.outcomeUnknown(history.beginWrite("put", [KEY], "a"), "timeout");
  emit(put(KEY, "a", 2));
  history.saw(history.beginRead("read"), seen([], 2));
  assert.deepEqual(invariants(history), ["linearizable"]);
});

test("History detects a compare-and-swap that should have failed", () => {
  const { history, emit } = setUp();
  history.outcomeUnknown(history.beginWrite("put", [KEY], "a"), "timeout");
  emit(put(KEY, "a", 2));
  const swap = history.beginWrite("swap", [KEY], "b");
  history.compared(swap, { expected: 0, revision: 3, succeeded: true });
  history.wrote(swap, 3);
  emit(put(KEY, "b", 3, { createRevision: 2, version: 2 }));
  assert.deepEqual(invariants(history), ["linearizable"]);
});

test("History detects a rejected write that was applied, and a write applied twice", () => {
  const { history, emit } = setUp();
  history.notWritten(history.beginWrite("put", [KEY], "a"), "NoLeader");
  history.outcomeUnknown(history.beginWrite("put", [OTHER], "b"), "timeout");
  emit(put(KEY, "a", 2));
  emit(put(OTHER, "b", 3));
  emit(put(OTHER, "b", 4, { createRevision: 3, version: 2 }));
  assert.deepEqual(invariants(history), ["honest errors", "once"]);
});

test("History detects a partial transaction, and a put and a delete that no client issued", () => {
  const { history, emit } = setUp();
  history.outcomeUnknown(history.beginWrite("put", [KEY, OTHER], "a"), "timeout");
  emit(put(KEY, "a", 2));
  emit(put(KEY, "z", 3, { createRevision: 2, version: 2 }));
  emit(gone(KEY, 4));
  history.assertDeletesExplained();
  assert.deepEqual(invariants(history), ["atomic", "history", "history"]);
});

test("History lets a delete of unknown outcome explain only one deletion", () => {
  const { history, emit } = setUp();
  history.outcomeUnknown(history.beginWrite("delete", [KEY], undefined), "timeout");
  emit(gone(KEY, 2));
  emit(gone(KEY, 3));
  history.assertDeletesExplained();
  assert.deepEqual(
    history.violations.map(({ text }) => text),
    [`nobody deleted ${KEY}, which is gone at 3`],
  );
});

test("RevisionReader detects a revision that is missing, repeated, or differs between watchers", () => {
  const { history, emit } = setUp();
  for (const value of ["a", "b", "c"])
    history.outcomeUnknown(history.beginWrite("put", [KEY], value), "timeout");
  emit(put(KEY, "a", 2));
  emit(put(KEY, "b", 3));
  emit(put(KEY, "c", 4));
  const missing = history.revisions.reader("missing", 1);
  missing.receive([put(KEY, "a", 2)]);
  missing.receive([put(KEY, "c", 4)]);
  const repeated = history.revisions.reader("repeated", 1);
  repeated.receive([put(KEY, "a", 2), put(KEY, "b", 3)]);
  repeated.receive([put(KEY, "b", 3)]);
  history.revisions.reader("other", 1).receive([put(KEY, "b", 2)]);
  assert.deepEqual(invariants(history), ["watch complete", "watch ordered and unique", "one truth"]);
});

test("Revisions.forgetBefore() keeps the state at that revision", () => {
  const { history, emit } = setUp();
  for (const value of ["a", "b"]) history.outcomeUnknown(history.beginWrite("put", [KEY], value), "timeout");
  emit(put(KEY, "a", 2));
  emit(put(KEY, "b", 3, { createRevision: 2, version: 2 }));
  history.revisions.forgetBefore(3);
  assert.equal(history.revisions.at(KEY, 3)?.value, "b");
  assert.deepEqual(
    history.revisions.range("register/", 3).map(({ value }) => value),
    ["b"],
  );
  assert.equal(history.revisions.first, 3);
});

function setUp(): { readonly history: History; readonly emit: (change: KeyAt) => void } {
  const history = new History({ start: 1, now: () => 0 });
  const reader = history.revisions.reader("watcher", 1);
  return { history, emit: (change) => reader.receive([change]) };
}

function invariants(history: History): readonly string[] {
  return history.violations.map(({ invariant }) => invariant);
}

function put(key: string, value: string, revision: number, more: Partial<KeyAt> = {}) {
  return { key, revision, createRevision: revision, version: 1, lease: 0n, ...more, value };
}

function gone(key: string, revision: number): KeyAt {
  return { key, value: undefined, revision, createRevision: 0, version: 0, lease: 0n };
}

function seen(kvs: readonly ReturnType<typeof put>[], revision: number) {
  return { prefix: "register/", revision, kvs, stale: false };
}
