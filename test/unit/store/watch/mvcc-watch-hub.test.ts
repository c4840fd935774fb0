import assert from "node:assert/strict";
import { suite, test } from "node:test";
import { runAtOnce } from "../../../../base/async/steps.ts";
import { InvariantError } from "../../../../base/invariant.ts";
import type { EventBatch, WatchOutput } from "../../../../store/watch/types.ts";
import { specOf, WatchFixture, type Write } from "./watch-fixture.ts";

suite("MvccWatchHub.watch()", () => {
  test("without a start revision delivers only new events", () => {
    const fixture = new WatchFixture();
    fixture.put("a", "before");
    const received = fixture.watch({ key: "a" });
    assert.ok(received.synced);
    assert.equal(fixture.hub.catchUpStep(), false);
    fixture.put("a", "after");
    fixture.put("b", "another key");
    assert.deepEqual(received.texts, ["3 put a=after (2..3 v2)"]);
  });

  test("from a past revision replays history, then continues without a gap", () => {
    const fixture = new WatchFixture();
    for (const value of ["2", "3", "4"]) fixture.put("a", value);
    const received = fixture.watch({ key: "a", startRevision: 3 });
    assert.ok(!received.synced);
    fixture.put("a", "5");
    assert.deepEqual(received.texts, []);
    fixture.catchUp();
    assert.ok(received.synced);
    fixture.put("a", "6");
    assert.deepEqual(revisions(received.outputs), [3, 4, 5, 6]);
  });

  test("isUnaffectedBy() is true only if the watcher is synced and no change is in its range", () => {
    const fixture = new WatchFixture();
    const others = [
      fixture.watch({ key: "x" }),
      fixture.watch({ key: "slow" }),
      fixture.watch({ key: "b", end: "c" }),
    ];
    Object.assign(others[1] ?? {}, { room: 0 });
    fixture.put("slow", "");
    const seen: unknown[] = [];
    fixture.watch({ key: "a" }).onOutput = (output) => {
      const changes = output.kind === "events" ? (output.changes ?? []) : [];
      seen.push(...others.map(({ watcher }) => watcher?.isUnaffectedBy(changes)));
    };
    fixture.write({ put: "a", value: "" }, { put: "b1", value: "" });
    assert.deepEqual(seen, [true, false, false]);
  });

  test("from a future revision waits for it, and is not synced until then", () => {
    const fixture = new WatchFixture();
    const received = fixture.watch({ key: "a", startRevision: 4 });
    fixture.put("a", "2");
    fixture.put("a", "3");
    assert.ok(!received.synced);
    assert.equal(received.watcher?.notifyProgress(), false);
    fixture.put("a", "4");
    assert.ok(received.synced);
    assert.deepEqual(revisions(received.outputs), [4]);
  });

  test("from the compact revision gets every event, and from an earlier one is cancelled as compacted", () => {
    const fixture = new WatchFixture();
    fixture.put("a", "2");
    fixture.write({ delete: "a" });
    fixture.put("b", "4");
    fixture.compact(3);
    const [at, below] = [3, 2].map((startRevision) =>
      fixture.watch({ key: "a", end: "c", startRevision, prevKv: true }),
    );
    fixture.catchUp();
    fixture.put("a", "5");
    assert.deepEqual(at?.texts, ["3 delete a", "4 put b=4 (4..4 v1)", "5 put a=5 (5..5 v1)"]);
    assert.deepEqual(below?.texts, ["compacted 3"]);
    assert.deepEqual(fixture.hub.counts, { synced: 1, unsynced: 0, slow: 0 });
  });

  test("offers the compacted notice again if the subscriber was full", () => {
    const fixture = new WatchFixture();
    for (const value of ["2", "3", "4"]) fixture.put("a", value);
    fixture.compact(4);
    const received = fixture.watch({ key: "a", startRevision: 2 });
    received.room = 0;
    fixture.catchUp();
    assert.deepEqual(fixture.hub.counts, { synced: 0, unsynced: 0, slow: 1 });
    received.room = 1;
    received.watcher?.resume();
    fixture.catchUp();
    assert.deepEqual(received.texts, ["compacted 4"]);
  });
});

suite("MvccWatchHub.notify()", () => {
  test("trips an invariant on a skipped or repeated revision, even without watchers", () => {
    const fixture = new WatchFixture();
    fixture.put("a", "1");
    const left = fixture.store.beginWrite();
    left.put(Buffer.from("a"), Buffer.from("2"), 0n);
    const changes = fixture.store.endWrite(left);
    assert.throws(() => fixture.put("a", "3"), InvariantError);
    assert.throws(() => runAtOnce(fixture.hub.notify(changes)), InvariantError);
  });

  test("delivers a revision's changes as one ordered batch", () => {
    const fixture = new WatchFixture();
    fixture.put("d", "2");
    const received = fixture.watch({ key: "a", end: "\0", prevKv: true });
    fixture.write({ put: "c", value: "3" }, { put: "a", value: "3" }, { delete: "d" });
    assert.equal(received.outputs.length, 1);
    assert.deepEqual(received.texts, [
      "3 put c=3 (3..3 v1)",
      "3 put a=3 (3..3 v1)",
      "3 delete d was d=2 (2..2 v1)",
    ]);
  });

  test("shares encoded events between watchers, even of different ranges", () => {
    const fixture = new WatchFixture();
    fixture.put("a", "2");
    const specs = [{ key: "a" }, { key: "a" }, { key: "a", end: "b" }, { key: "a", prevKv: true }];
    const [one, same, range, previous] = specs.map((spec) => fixture.watch(spec));
    fixture.put("a", "3");
    const [output] = one?.outputs ?? [];
    assert.equal(same?.outputs[0], output);
    const event = batchesOf(output)[0]?.events[0];
    assert.ok(event !== undefined);
    assert.equal(batchesOf(range?.outputs[0])[0]?.events[0], event);
    assert.notEqual(batchesOf(previous?.outputs[0])[0]?.events[0], event);
  });

  test("offers nothing to a watcher that filters out every event", () => {
    const fixture = new WatchFixture();
    const received = fixture.watch({ key: "a", noPut: true });
    const other = fixture.watch({ key: "a", noDelete: true });
    fixture.put("a", "2");
    fixture.write({ delete: "a" });
    assert.deepEqual(received.texts, ["3 delete a"]);
    assert.deepEqual(other.texts, ["2 put a=2 (2..2 v1)"]);
  });

  test("marks only the watcher with a full subscriber as slow, and it catches up after resume()", () => {
    const fixture = new WatchFixture();
    const [slow, other] = [fixture.watch({ key: "a" }), fixture.watch({ key: "a" })];
    slow.room = 1;
    for (const value of ["2", "3", "4"]) fixture.put("a", value);
    assert.deepEqual(fixture.hub.counts, { synced: 1, unsynced: 0, slow: 1 });
    assert.equal(slow.refusals, 1, "a slow watcher is left alone");
    assert.ok(!slow.synced);
    fixture.catchUp();
    assert.deepEqual(revisions(slow.outputs), [2]);
    slow.room = 1;
    slow.watcher?.resume();
    fixture.catchUp();
    fixture.put("a", "5");
    assert.deepEqual(fixture.hub.counts, { synced: 1, unsynced: 0, slow: 1 });
    slow.room = 1;
    slow.watcher?.resume();
    fixture.catchUp();
    assert.ok(slow.synced);
    assert.deepEqual(revisions(slow.outputs), [2, 3, 4, 5]);
    assert.deepEqual(revisions(other.outputs), [2, 3, 4, 5]);
  });

  test("cancels a slow watcher whose pending events are compacted", () => {
    const fixture = new WatchFixture();
    const received = fixture.watch({ key: "a" });
    received.room = 0;
    for (const value of ["2", "3", "4"]) fixture.put("a", value);
    fixture.compact(4);
    received.room = 1;
    received.watcher?.resume();
    fixture.catchUp();
    assert.deepEqual(received.texts, ["compacted 4"]);
  });

  test("lets a subscriber create and cancel watchers from its callback", () => {
    const fixture = new WatchFixture();
    const first = fixture.watch({ key: "a" });
    const second = fixture.watch({ key: "a" });
    const begun: ReturnType<WatchFixture["watch"]>[] = [];
    first.onOutput = () => {
      second.watcher?.cancel();
      begun.push(fixture.watch({ key: "a" }));
    };
    fixture.put("a", "2");
    assert.deepEqual(second.outputs, []);
    assert.deepEqual(begun[0]?.outputs, []);
    fixture.put("a", "3");
    assert.deepEqual(revisions(first.outputs), [2, 3]);
    assert.deepEqual(revisions(begun[0]?.outputs ?? []), [3]);
  });
});

suite("MvccWatchHub.catchUpStep()", () => {
  test("reads a bounded page of history, in whole revisions", () => {
    const fixture = new WatchFixture();
    for (let i = 0; i < 499; i += 1) fixture.put("a", `${i}`);
    const many: Write[] = Array.from({ length: 800 }, (_, i) => ({ put: `b${i}`, value: "" }));
    fixture.write(...many);
    for (let i = 0; i < 700; i += 1) fixture.put("a", `${i}`);
    const received = fixture.watch({ key: "a", end: "\0", startRevision: 1 });
    fixture.catchUp();
    const sizes = received.outputs.map((output) => batchesOf(output).flatMap(({ events }) => events).length);
    assert.deepEqual(sizes, [499 + 800, 500, 200]);
    const expected = Array.from({ length: 1200 }, (_, i) => i + 2);
    assert.deepEqual(revisions(received.outputs), expected);
    assert.equal(batchesOf(received.outputs[0]).at(-1)?.events.length, 800);
  });

  test("reads few records when they are large", () => {
    const fixture = new WatchFixture();
    const value = "v".repeat(600 * 1024);
    for (let i = 0; i < 6; i += 1) fixture.put("a", value);
    const received = fixture.watch({ key: "a", startRevision: 2 });
    fixture.catchUp();
    assert.deepEqual(
      received.outputs.map(batchesOf).map(({ length }) => length),
      [2, 2, 2],
    );
  });

  test("skips history that matches no watcher", () => {
    const fixture = new WatchFixture();
    for (let i = 0; i < 1200; i += 1) fixture.put("a", `${i}`);
    const received = fixture.watch({ key: "b", startRevision: 2 });
    fixture.catchUp();
    assert.ok(received.synced);
    fixture.put("b", "now");
    assert.deepEqual(received.texts, ["1202 put b=now (1202..1202 v1)"]);
  });

  test("does not let a watcher that is far behind starve one that is almost synced", () => {
    const fixture = new WatchFixture();
    for (let i = 0; i < 3000; i += 1) fixture.put("a", `${i}`);
    const far = fixture.watch({ key: "a", startRevision: 2 });
    const near = fixture.watch({ key: "a", startRevision: 2990 });
    while (!near.synced) assert.ok(fixture.hub.catchUpStep());
    assert.ok(!far.synced);
    fixture.catchUp();
    assert.equal(revisions(far.outputs).length, 3000);
  });

  test("reads a page of history once for all watchers that need it", () => {
    const fixture = new WatchFixture();
    for (let i = 0; i < 400; i += 1) fixture.put("a", `${i}`);
    const all = Array.from({ length: 100 }, (_, i) => fixture.watch({ key: "a", startRevision: 2 + i }));
    assert.equal(fixture.hub.catchUpStep(), false);
    for (const [i, received] of all.entries()) {
      assert.equal(revisions(received.outputs).length, 400 - i);
      assert.ok(received.synced);
    }
  });

  test("serves a bounded number of watchers per step", () => {
    const fixture = new WatchFixture();
    fixture.put("a", "2");
    const all = Array.from({ length: 600 }, () => fixture.watch({ key: "a", startRevision: 2 }));
    const given = () => all.filter(({ outputs }) => outputs.length > 0).length;
    assert.equal(fixture.hub.catchUpStep(), true);
    assert.ok(given() > 0 && given() < 600, `${given()} of 600`);
    fixture.catchUp();
    assert.equal(given(), 600);
    assert.deepEqual(fixture.hub.counts, { synced: 600, unsynced: 0, slow: 0 });
  });

  test("resumes at the same revision after the subscriber was full", () => {
    const fixture = new WatchFixture();
    for (let i = 0; i < 1200; i += 1) fixture.put("a", `${i}`);
    const received = fixture.watch({ key: "a", startRevision: 2 });
    received.room = 1;
    fixture.catchUp();
    assert.deepEqual(fixture.hub.counts, { synced: 0, unsynced: 0, slow: 1 });
    received.room = 5;
    received.watcher?.resume();
    fixture.catchUp();
    assert.deepEqual(
      revisions(received.outputs),
      Array.from({ length: 1200 }, (_, i) => i + 2),
    );
  });

  test("lets a subscriber cancel watchers from its callback", () => {
    const fixture = new WatchFixture();
    fixture.put("a", "2");
    const first = fixture.watch({ key: "a", startRevision: 2 });
    const second = fixture.watch({ key: "a", startRevision: 2 });
    first.onOutput = () => {
      first.watcher?.cancel();
      second.watcher?.cancel();
    };
    fixture.catchUp();
    assert.deepEqual(revisions(first.outputs), [2]);
    assert.deepEqual(second.outputs, []);
    assert.deepEqual(fixture.hub.counts, { synced: 0, unsynced: 0, slow: 0 });
  });
});

suite("Watcher", () => {
  test("notifyProgress() sends the current revision to a synced watcher with capacity, and never marks it slow", () => {
    const fixture = new WatchFixture();
    fixture.put("b", "2");
    const received = fixture.watch({ key: "a" });
    assert.equal(received.watcher?.notifyProgress(), true);
    received.room = 0;
    assert.equal(received.watcher?.notifyProgress(), false);
    assert.ok(received.synced);
    const behind = fixture.watch({ key: "a", startRevision: 1 });
    assert.equal(behind.watcher?.notifyProgress(), false);
    assert.deepEqual(received.texts, ["progress 2"]);
  });

  test("cancel() works on synced, unsynced and slow watchers, and is idempotent", () => {
    const fixture = new WatchFixture();
    fixture.put("a", "2");
    const all = [{ key: "a" }, { key: "a", startRevision: 2 }, { key: "a" }].map((spec) =>
      fixture.watch(spec),
    );
    const slow = all[2];
    if (slow !== undefined) slow.room = 0;
    fixture.put("a", "3");
    assert.deepEqual(fixture.hub.counts, { synced: 1, unsynced: 1, slow: 1 });
    for (const { watcher } of [...all, ...all]) watcher?.cancel();
    assert.deepEqual(fixture.hub.counts, { synced: 0, unsynced: 0, slow: 0 });
    if (slow !== undefined) slow.room = 9;
    slow?.watcher?.resume();
    assert.equal(fixture.hub.catchUpStep(), false);
    fixture.put("a", "4");
    assert.deepEqual(
      all.map(({ outputs }) => outputs.length),
      [1, 0, 0],
    );
    assert.ok(all.every(({ synced, watcher }) => !synced && watcher?.notifyProgress() === false));
  });

  test("resume() of a watcher that is not slow does nothing", () => {
    const fixture = new WatchFixture();
    const received = fixture.watch({ key: "a" });
    received.watcher?.resume();
    assert.equal(fixture.hub.catchUpStep(), false);
    fixture.put("a", "2");
    assert.deepEqual(revisions(received.outputs), [2]);
  });

  test("compares keys bytewise, so an open-ended range includes non-ASCII bytes", () => {
    const fixture = new WatchFixture();
    const received = { one: fixture.watch({ key: "\xff" }), all: fixture.watch({ key: "\x80", end: "\0" }) };
    for (const key of ["\x7f", "\x80\0", "\xff", "\xff\xff"]) fixture.put(key, "");
    assert.deepEqual(revisions(received.one.outputs), [4]);
    assert.deepEqual(revisions(received.all.outputs), [3, 4, 5]);
    assert.equal(specOf({ key: "\xff" }).key.length, 1);
  });
});

function batchesOf(output: WatchOutput | undefined): readonly EventBatch[] {
  return output?.kind === "events" ? output.batches : [];
}

function revisions(outputs: readonly WatchOutput[]): readonly number[] {
  return outputs.flatMap(batchesOf).map(({ revision }) => revision);
}
