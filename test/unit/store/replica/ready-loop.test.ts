import assert from "node:assert/strict";
import { Readable } from "node:stream";
import { suite, test } from "node:test";
import { EMPTY_LIST, ListState } from "../../../support/raft/list-state.ts";
import { NO_SNAPSHOTS } from "../../../support/raft/no-peers.ts";
import { seededRandom } from "../../../support/simulation/seeded-random.ts";
import { FOLDER, put, ReplicaFixture, read, turns } from "./replica-fixture.ts";

suite("openReplica()", () => {
  test("resolves when it leads, without time passing", async () => {
    const fixture = new ReplicaFixture();
    await using replica = await fixture.open();
    assert.equal(replica.status.role, "leader");
    assert.equal(replica.status.applied, 2, "the entry that names the member, and the leader's first own");
    assert.equal(fixture.clock.monotonicMs(), 0);
  });

  test("replays each entry after the backend's applied index once", async () => {
    const fixture = new ReplicaFixture();
    const state = new ListState();
    const first = await fixture.open({ state, limits: { flushMs: 1e9 } });
    for (let i = 0; i < 5; i += 1) await put(first, `v${i}`);
    assert.deepEqual(state.image, EMPTY_LIST);
    fixture.memory.crash({ random: seededRandom(1) });
    await using again = await fixture.open();
    assert.deepEqual(again.state.values, ["v0", "v1", "v2", "v3", "v4"]);
    assert.equal(again.status.term, 3);
  });

  test("waits for a long log to be applied, however short the request timeout is", async () => {
    const fixture = new ReplicaFixture();
    const first = await fixture.open({ limits: { flushMs: 1e9 } });
    for (let i = 0; i < 5; i += 1) await put(first, `v${i}`);
    fixture.memory.crash({ random: seededRandom(1) });
    const state = new ListState();
    state.onApply = () => fixture.clock.advance(200);
    await using again = await fixture.open({ state, limits: { requestTimeoutMs: 250, applyMs: 10 } });
    assert.deepEqual(again.state.values, ["v0", "v1", "v2", "v3", "v4"]);
  });

  test("keeps the data folder's original ids, and logs the mismatch", async () => {
    const fixture = new ReplicaFixture();
    await (await fixture.open()).close();
    await using again = await fixture.open({
      memberId: 0xbbn,
      image: { index: 1, term: 1, values: [], confState: EMPTY_LIST.confState },
    });
    assert.equal(again.memberId, 0xa1n);
    assert.ok(fixture.logged.some(({ askedMember, member }) => askedMember === "bb" && member === "a1"));
  });

  test("rejects with the disk error if the bootstrap entries cannot be written", async () => {
    const fixture = new ReplicaFixture();
    fixture.memory.failNth("sync", 2, "EIO");
    await assert.rejects(fixture.open(), { code: "EWALWRITE" });
    assert.deepEqual(fixture.fatal, [], "only the caller gets the error");
  });

  test("rejects with the disk error if the first write after bootstrap fails, and reports it once", async () => {
    const fixture = new ReplicaFixture();
    fixture.memory.failNth("sync", 3, "EIO");
    await assert.rejects(fixture.open(), { code: "EWALWRITE" });
    assert.equal(fixture.fatal.length, 1);
  });

  test("rejects if applying throws, and reports it once", async () => {
    const fixture = new ReplicaFixture();
    const state = new ListState();
    state.onApply = () => {
      throw new Error("cannot apply");
    };
    await assert.rejects(fixture.open({ state }), { message: "cannot apply" });
    assert.deepEqual(
      fixture.fatal.map((error) => (error as Error).message),
      ["cannot apply"],
    );
  });
});

suite("ReadyLoop.propose()", () => {
  test("resolves with the response to its own entry", async () => {
    await using replica = await new ReplicaFixture().open();
    const results = await Promise.all(["a", "b", "c"].map((value) => put(replica, value)));
    assert.deepEqual(results, ["a", "b", "c"]);
    assert.deepEqual(replica.state.values, ["a", "b", "c"]);
  });

  test("batches all proposals of an event loop iteration into one write and one sync", async () => {
    const fixture = new ReplicaFixture();
    await using replica = await fixture.open({ limits: { segmentBytes: 1 << 20 } });
    const before = { ...Object.fromEntries(fixture.memory.counts) };
    await Promise.all(Array.from({ length: 500 }, (_, i) => put(replica, `v${i}`)));
    assert.equal((fixture.memory.counts.get("write") ?? 0) - (before.write ?? 0), 1);
    assert.equal((fixture.memory.counts.get("sync") ?? 0) - (before.sync ?? 0), 1);
  });

  test("collects the next batch while a write is in progress", async () => {
    const fixture = new ReplicaFixture();
    await using replica = await fixture.open({ limits: { segmentBytes: 1 << 20 } });
    const before = fixture.memory.counts.get("sync") ?? 0;
    const first = put(replica, "first");
    await turns(1);
    const later: Promise<string>[] = [];
    for (let i = 0; i < 3; i += 1) {
      later.push(put(replica, `later ${i}`));
      await Promise.resolve();
    }
    await Promise.all([first, ...later]);
    assert.equal((fixture.memory.counts.get("sync") ?? 0) - before, 2);
    assert.deepEqual(replica.state.values, ["first", "later 0", "later 1", "later 2"]);
  });

  test("does not resolve before the sync is done", async () => {
    const fixture = new ReplicaFixture();
    const gate = Promise.withResolvers<void>();
    let isGated = false;
    fixture.wrapDisk = (disk) => ({
      ...disk,
      open: async (path, options) => {
        const file = await disk.open(path, options);
        const sync = async () => {
          if (isGated) await gate.promise;
          await file.sync();
        };
        return { ...file, sync };
      },
    });
    await using replica = await fixture.open();
    isGated = true;
    let isResolved = false;
    const result = put(replica, "a").then(() => {
      isResolved = true;
    });
    await turns(50);
    assert.deepEqual([isResolved, replica.state.values], [false, []]);
    gate.resolve();
    await result;
    assert.deepEqual(replica.state.values, ["a"]);
  });

  test("rejects with Timeout after the request timeout, and the entry may still be applied", async () => {
    const fixture = new ReplicaFixture();
    await using replica = await fixture.open({ limits: { requestTimeoutMs: 250 } });
    const result = put(replica, "late");
    const rejected = assert.rejects(result, { code: "Timeout", message: "etcdserver: request timed out" });
    // The tick runs before the disk write completes.
    fixture.clock.advance(300);
    await rejected;
    await turns(20);
    assert.deepEqual(replica.state.values, ["late"]);
  });

  test("rejects with the signal's reason, before and while it waits", async () => {
    await using replica = await new ReplicaFixture().open();
    const reason = new Error("gone");
    await assert.rejects(put(replica, "never", { signal: AbortSignal.abort(reason) }), reason);
    const controller = new AbortController();
    const result = put(replica, "a", { signal: controller.signal });
    controller.abort(reason);
    await assert.rejects(result, reason);
    await put(replica, "b");
    assert.deepEqual(replica.state.values, ["a", "b"]);
  });

  test("rejects with TooManyRequests above waitingProposals, and recovers", async () => {
    await using replica = await new ReplicaFixture().open({ limits: { waitingProposals: 3 } });
    const results = ["a", "b", "c"].map((value) => put(replica, value));
    await assert.rejects(put(replica, "d"), {
      code: "TooManyRequests",
      message: "etcdserver: too many requests",
    });
    await Promise.all(results);
    assert.equal(await put(replica, "e"), "e");
  });

  test("rejects with TooManyRequests above uncommittedBytes", async () => {
    await using replica = await new ReplicaFixture().open({ limits: { uncommittedBytes: 100 } });
    const first = put(replica, "x".repeat(90));
    await assert.rejects(put(replica, "y"), { code: "TooManyRequests" });
    await first;
    assert.equal(await put(replica, "z"), "z");
  });

  test("rejects with TooManyRequests above unappliedEntries", async () => {
    const fixture = new ReplicaFixture();
    const state = new ListState();
    await using replica = await fixture.open({ state, limits: { unappliedEntries: 10, applyMs: 10 } });
    state.onApply = () => fixture.clock.advance(10);
    const results = Array.from({ length: 40 }, (_, i) => put(replica, `v${i}`));
    while (replica.status.commit < 40) await turns(1);
    await assert.rejects(put(replica, "w"), { code: "TooManyRequests" });
    await Promise.all(results);
    assert.equal(await put(replica, "w"), "w");
  });
});

suite("ReadyLoop.readIndex()", () => {
  test("resolves when everything acknowledged before is applied", async () => {
    await using replica = await new ReplicaFixture().open();
    await put(replica, "a");
    await read(replica);
    assert.equal(replica.status.applied, replica.status.commit);
  });

  test("waits for committed entries that are not applied yet", async () => {
    const fixture = new ReplicaFixture();
    const state = new ListState();
    await using replica = await fixture.open({ state });
    state.onApply = () => fixture.clock.advance(10);
    const results = Array.from({ length: 20 }, (_, i) => put(replica, `v${i}`));
    while (replica.status.commit < 21) await turns(1);
    assert.ok(state.values.length < 20);
    await read(replica);
    assert.equal(state.values.length, 20);
    await Promise.all(results);
  });

  test("serves many readers, and rejects an aborted one with the signal's reason", async () => {
    await using replica = await new ReplicaFixture().open();
    const controller = new AbortController();
    const reason = new Error("gone");
    const readers = Array.from({ length: 100 }, () => read(replica));
    const quitter = read(replica, controller.signal);
    controller.abort(reason);
    await assert.rejects(quitter, reason);
    await Promise.all(readers);
    await assert.rejects(read(replica, AbortSignal.abort(reason)), reason);
  });

  test("rejects with TooManyRequests above the limit of readers", async () => {
    await using replica = await new ReplicaFixture().open({ limits: { waitingReads: 2 } });
    const readers = [read(replica), read(replica)];
    await assert.rejects(read(replica), { code: "TooManyRequests" });
    await Promise.all(readers);
  });
});

suite("ReadyLoop, applying", () => {
  test("lets other work run every applyMs", async () => {
    const fixture = new ReplicaFixture();
    const state = new ListState();
    await using replica = await fixture.open({ state, limits: { applyMs: 10 } });
    state.onApply = () => fixture.clock.advance(4);
    const slices: number[] = [];
    let seen = 0;
    const results = Array.from({ length: 30 }, (_, i) => put(replica, `v${i}`));
    while (state.values.length < 30) {
      await turns(1);
      if (state.values.length > seen) slices.push(state.values.length - seen);
      seen = state.values.length;
    }
    assert.deepEqual(
      slices,
      Array.from({ length: 10 }, () => 3),
    );
    await Promise.all(results);
  });

  test("runs one compaction step per event loop iteration, and flushes the result", async () => {
    const fixture = new ReplicaFixture();
    const state = new ListState();
    await using replica = await fixture.open({ state });
    state.compactSteps = 50;
    await put(replica, "a");
    assert.ok(state.compactSteps > 0, "calls are answered meanwhile");
    await turns(60);
    assert.equal(state.compactSteps, 0);
    fixture.clock.advance(100);
    await turns(10);
    assert.equal(state.flushedIndex, replica.status.applied);
  });

  test("compacted() resolves after the last step, and rejects on abort or close", async () => {
    const fixture = new ReplicaFixture();
    const state = new ListState();
    const replica = await fixture.open({ state });
    await replica.compacted({ signal: new AbortController().signal });
    state.compactSteps = 50;
    await put(replica, "a");
    const controller = new AbortController();
    const reason = new Error("gone");
    const quitter = replica.compacted({ signal: controller.signal });
    const waiter = replica.compacted({ signal: new AbortController().signal });
    controller.abort(reason);
    await assert.rejects(quitter, reason);
    await waiter;
    assert.equal(state.compactSteps, 0);
    state.compactSteps = 50;
    await put(replica, "b");
    const refused = assert.rejects(replica.compacted({ signal: new AbortController().signal }), {
      code: "Stopped",
    });
    await replica.close();
    await refused;
    await assert.rejects(replica.compacted({ signal: new AbortController().signal }), { code: "Stopped" });
  });

  test("measures how late its ticks are", async () => {
    const fixture = new ReplicaFixture();
    await using replica = await fixture.open({ limits: { tickMs: 100 } });
    fixture.clock.advance(100);
    await turns(2);
    assert.equal(replica.loopDelay.lastMs, 0);
    fixture.clock.advance(350);
    await turns(2);
    assert.equal(replica.loopDelay.lastMs, 250);
    assert.deepEqual([replica.loopDelay.takeMaxMs(), replica.loopDelay.takeMaxMs()], [250, 0]);
  });
});

suite("ReadyLoop, flushing", () => {
  test("flushes after flushMs", async () => {
    const fixture = new ReplicaFixture();
    await using replica = await fixture.open({ limits: { flushMs: 100 } });
    await put(replica, "a");
    await turns(20);
    assert.equal(replica.state.flushedIndex, 0);
    fixture.clock.advance(100);
    await turns(5);
    assert.equal(replica.state.flushedIndex, 3);
  });

  test("flushes after flushBytes, without time passing", async () => {
    await using replica = await new ReplicaFixture().open({ limits: { flushBytes: 1000 } });
    await put(replica, "x".repeat(2000));
    await turns(5);
    assert.equal(replica.state.flushedIndex, 3);
  });

  test("rejects proposals with TooManyRequests above unflushedBytes", async () => {
    const fixture = new ReplicaFixture();
    const gate = Promise.withResolvers<void>();
    const state = new ListState();
    const flush = state.flush.bind(state);
    state.flush = () => gate.promise.then(flush);
    await using replica = await fixture.open({ state, limits: { flushBytes: 100, unflushedBytes: 1000 } });
    await put(replica, "x".repeat(600));
    await put(replica, "y".repeat(600));
    await assert.rejects(put(replica, "z"), { code: "TooManyRequests" });
    gate.resolve();
    await turns(20);
    assert.equal(await put(replica, "z"), "z");
  });

  test("compacts the log and the WAL below the flushed index, retaining keptEntries", async () => {
    const fixture = new ReplicaFixture();
    const limits = { flushBytes: 1000, flushMs: 1e9, keptEntries: 20 };
    const replica = await fixture.open({ limits });
    for (let i = 0; i < 60; i += 1) await put(replica, `${i} `.padEnd(900, "x"));
    await turns(20);
    const segments = (await fixture.memory.list(FOLDER)).filter((name) => name.endsWith(".wal"));
    const oldest = Number.parseInt(segments[0]?.slice(17, 33) ?? "", 16);
    assert.ok(oldest > 20 && oldest <= replica.state.flushedIndex - 20 + 1, `begins at ${oldest}`);
    const image = replica.state.image;
    fixture.memory.crash({ random: seededRandom(2) });
    await using again = await fixture.open({ image });
    assert.equal(again.state.values.length, 60);
  });

  test("keeps its log as long as the backend has not flushed", async () => {
    const fixture = new ReplicaFixture();
    const replica = await fixture.open({ limits: { flushMs: 1e9 } });
    for (let i = 0; i < 60; i += 1) await put(replica, `${i} `.padEnd(900, "x"));
    fixture.memory.crash({ random: seededRandom(2) });
    await using again = await fixture.open({ image: EMPTY_LIST });
    assert.equal(again.state.values.length, 60);
  });
});

suite("ReadyLoop, failing", () => {
  for (const [operation, code] of [
    ["sync", "EIO"],
    ["write", "ENOSPC"],
  ] as const) {
    test(`rejects everything with Stopped after a ${operation} error, and reports it once`, async () => {
      const fixture = new ReplicaFixture();
      const replica = await fixture.open();
      await put(replica, "kept");
      fixture.memory.failNth(operation, 1, code);
      const waiting = [put(replica, "a"), put(replica, "b")];
      await turns(1);
      waiting.push(put(replica, "c"));
      for (const result of waiting) await assert.rejects(result, { code: "Stopped" });
      assert.equal(fixture.fatal.length, 1);
      assert.match(String(fixture.fatal[0]), new RegExp(`Cannot write WAL segment .* ${code}`));
      await assert.rejects(put(replica, "d"), { code: "Stopped" });
      await assert.rejects(read(replica), { code: "Stopped" });
      assert.deepEqual(replica.state.values, ["kept"]);
      await replica.close();
      assert.equal(fixture.fatal.length, 1);
    });
  }

  test("reports a backend flush error, and stops", async () => {
    const fixture = new ReplicaFixture();
    const replica = await fixture.open();
    await put(replica, "a");
    replica.state.flushError = new Error("cannot flush");
    fixture.clock.advance(100);
    await turns(10);
    assert.deepEqual(fixture.fatal, [replica.state.flushError]);
    await assert.rejects(put(replica, "b"), { code: "Stopped" });
    await replica.close();
  });
});

suite("ReadyLoop, in the middle of a multi-step entry", () => {
  /** A replica that is applying an entry of 100 steps, each of which takes a full time slice. */
  async function inTheMiddle(fixture: ReplicaFixture) {
    const replica = await fixture.open();
    replica.state.stepsOf = ({ data }) => (data.byteLength > 0 ? 100 : 1);
    replica.state.onApply = () => fixture.clock.advance(10);
    const large = put(replica, "large");
    await turns(20);
    assert.deepEqual(replica.state.values, []);
    return { replica, large };
  }

  test("later reads and writes wait for it to finish", async () => {
    const fixture = new ReplicaFixture();
    const { replica, large } = await inTheMiddle(fixture);
    const behind = put(replica, "behind");
    await read(replica);
    assert.equal(replica.state.values[0], "large");
    assert.deepEqual(await Promise.all([large, behind]), ["large", "behind"]);
    await replica.close();
    assert.deepEqual(replica.state.image.values, ["large", "behind"]);
  });

  test("close() finishes it and flushes it", async () => {
    const fixture = new ReplicaFixture();
    const { replica, large } = await inTheMiddle(fixture);
    await replica.close();
    assert.equal(await large, "large");
    assert.deepEqual(replica.state.image.values, ["large"]);
  });

  test("a fatal error abandons it", async () => {
    const fixture = new ReplicaFixture();
    const { replica, large } = await inTheMiddle(fixture);
    fixture.memory.failNth("sync", 1, "EIO");
    await assert.rejects(put(replica, "b"), { code: "Stopped" });
    await assert.rejects(large, { code: "Stopped" });
    assert.equal(fixture.fatal.length, 1);
    await replica.close();
    assert.deepEqual([replica.state.values, replica.state.image.values], [[], []]);
  });
});

test("ReadyLoop.receiveSnapshot() discards a deposed leader's snapshots, which would fill both receive slots", async () => {
  const fixture = new ReplicaFixture();
  const kept = new Set<number>();
  const replica = await fixture.open({
    snapshots: {
      ...NO_SNAPSHOTS,
      receive: async ({ index }) => void kept.add(index),
      discard: async ({ index }) => void kept.delete(index),
    },
  });
  await put(replica, "a");
  const { confState } = replica.state;
  for (const index of [50, 60, 70]) {
    const snapshot = { index, term: 1, confState };
    await replica.receiveSnapshot(
      { kind: "snapshot", from: 0xb1n, to: 0xa1n, term: 1, snapshot },
      Readable.from([]),
    );
  }
  assert.deepEqual([...kept], []);
  assert.equal(replica.status.role, "leader");
  await replica.close();
});

suite("ReadyLoop.close()", () => {
  test("rejects new calls, finishes accepted ones, and flushes", async () => {
    const fixture = new ReplicaFixture();
    const replica = await fixture.open();
    const accepted = [put(replica, "a"), put(replica, "b")];
    const reader = read(replica);
    const closing = replica.close();
    await assert.rejects(put(replica, "c"), { code: "Stopped", message: "etcdserver: server stopped" });
    await assert.rejects(read(replica), { code: "Stopped" });
    assert.deepEqual(await Promise.all(accepted), ["a", "b"]);
    await reader;
    await closing;
    assert.deepEqual(replica.state.image.values, ["a", "b"]);
    assert.equal(replica.close(), closing);
    await using again = await fixture.open({ image: replica.state.image });
    assert.deepEqual(again.state.values, ["a", "b"]);
  });

  test("leaves no timer behind", async () => {
    const fixture = new ReplicaFixture();
    const replica = await fixture.open();
    await replica.close();
    const term = replica.status.term;
    fixture.clock.advance(10_000);
    await turns(5);
    assert.equal(replica.status.term, term);
  });
});
