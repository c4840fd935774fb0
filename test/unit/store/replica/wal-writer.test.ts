import assert from "node:assert/strict";
import { suite, test } from "node:test";
import type { Entry, HardState, SnapshotMeta, Write } from "../../../../store/raft/types.ts";
import { WalWriter } from "../../../../store/replica/wal-writer.ts";

const CONF_STATE = { voters: [1n], votersOutgoing: [], learners: [], learnersNext: [], autoLeave: false };

/** A write that needs a sync. */
function syncedWrite(
  entries: readonly (readonly [index: number, term: number])[],
  more: Partial<Pick<Write, "hardState" | "snapshot" | "mustSync">> = {},
): Write {
  return {
    hardState: undefined,
    entries: entries.map(([index, term]) => ({ index, term, kind: "normal", data: Buffer.alloc(10) })),
    snapshot: undefined,
    mustSync: true,
    responses: [],
    upTo: undefined,
    term: 1,
    ...more,
  };
}

/** A write that changes at most the commit index. */
function unsyncedWrite(hardState?: HardState): Write {
  return syncedWrite([], { hardState, mustSync: false });
}

function at(index: number): SnapshotMeta {
  return { index, term: 1, confState: CONF_STATE };
}

interface Batch {
  readonly hardState: HardState | undefined;
  readonly entries: readonly Entry[];
}

/** A WalWriter whose WAL writes are completed by the test. */
class Fixture {
  readonly batches: Batch[] = [];
  /** The started operations, in order: "1 2" for entries, "install 5" for a snapshot. */
  readonly begun: string[] = [];
  readonly installed: { readonly snapshot: SnapshotMeta; readonly hardState: HardState }[] = [];
  readonly persisted: (readonly Write[])[] = [];
  readonly errors: unknown[] = [];
  readonly writer: WalWriter;
  canInstall = true;
  #pending: PromiseWithResolvers<void> | undefined;

  constructor(batchBytes = 1000) {
    this.writer = new WalWriter({
      wal: {
        append: (batch) => {
          this.batches.push(batch);
          return this.#begin(batch.entries.map(({ index }) => index).join(" "));
        },
      },
      batchBytes,
      canInstall: () => this.canInstall,
      install: (snapshot, hardState) => {
        this.installed.push({ snapshot, hardState });
        return this.#begin(`install ${snapshot.index}`);
      },
      onPersisted: (writes) => {
        this.persisted.push(writes);
        this.start();
      },
      onError: (error) => this.errors.push(error),
    });
  }

  /** Adds each write and calls start(). Returns those that completed synchronously. */
  add(...writes: readonly Write[]): readonly Write[] {
    const done: Write[] = [];
    for (const write of writes) {
      this.writer.add(write);
      done.push(...this.start());
    }
    return done;
  }

  /** Like ReadyDispatcher, repeats start() while writes complete synchronously. */
  start(): readonly Write[] {
    const all: Write[] = [];
    for (let done = this.writer.start(); done.length > 0; done = this.writer.start()) all.push(...done);
    return all;
  }

  async finish(error?: Error): Promise<void> {
    const pending = this.#pending;
    this.#pending = undefined;
    assert.ok(pending !== undefined, "something is under way");
    if (error === undefined) pending.resolve();
    else pending.reject(error);
    for (let i = 0; i < 6; i += 1) await Promise.resolve();
  }

  get indexes(): readonly (readonly number[])[] {
    return this.batches.map(({ entries }) => entries.map(({ index }) => index));
  }

  #begin(what: string): Promise<void> {
    assert.equal(this.#pending, undefined, "one at a time");
    this.begun.push(what);
    this.#pending = Promise.withResolvers();
    return this.#pending.promise;
  }
}

suite("WalWriter", () => {
  test("start() writes one batch at a time, and puts later writes into the next", async () => {
    const fixture = new Fixture();
    const hardState = { term: 2, vote: 1n, commit: 1 };
    const writes = [
      syncedWrite([[1, 1]]),
      syncedWrite([[2, 1]]),
      syncedWrite([], { hardState }),
      syncedWrite([[3, 2]]),
    ] as const;
    fixture.add(...writes);
    assert.deepEqual(fixture.indexes, [[1]]);
    await fixture.finish();
    assert.deepEqual(fixture.indexes, [[1], [2, 3]]);
    assert.deepEqual(fixture.batches[1]?.hardState, hardState);
    assert.deepEqual(fixture.persisted, [[writes[0]]]);
    await fixture.finish();
    assert.deepEqual(
      fixture.persisted,
      [[writes[0]], [writes[1], writes[2], writes[3]]],
      "in the order of the writes",
    );
    assert.equal(fixture.writer.isIdle, true);
  });

  test("start() begins a new batch at a write that replaces the tail", async () => {
    const fixture = new Fixture();
    fixture.add(
      syncedWrite([[1, 1]]),
      syncedWrite([
        [2, 1],
        [3, 1],
      ]),
      syncedWrite([[2, 2]]),
    );
    await fixture.finish();
    await fixture.finish();
    assert.deepEqual(fixture.indexes, [[1], [2, 3], [2]]);
  });

  test("start() fills a batch up to batchBytes", async () => {
    const fixture = new Fixture(20);
    fixture.add(syncedWrite([[1, 1]]));
    for (let index = 2; index <= 6; index += 1) fixture.add(syncedWrite([[index, 1]]));
    for (let i = 0; i < 3; i += 1) await fixture.finish();
    assert.deepEqual(fixture.indexes, [[1], [2, 3], [4, 5], [6]]);
  });

  test("writes that need no sync complete immediately, without touching the WAL", () => {
    const fixture = new Fixture();
    const writes = [unsyncedWrite(), unsyncedWrite({ term: 1, vote: 1n, commit: 3 })];
    for (const write of writes) fixture.writer.add(write);
    assert.deepEqual(fixture.writer.start(), writes);
    assert.deepEqual([fixture.begun, fixture.persisted, fixture.writer.isIdle], [[], [], true]);
  });

  test("writes that need no sync never complete before an earlier write", async () => {
    const fixture = new Fixture();
    const [first, second, third] = [syncedWrite([[1, 1]]), unsyncedWrite(), unsyncedWrite()];
    assert.deepEqual(fixture.add(first, second, third), []);
    assert.deepEqual(fixture.persisted, []);
    let doneAtOnce: readonly Write[] = [];
    const start = fixture.start.bind(fixture);
    fixture.start = () => {
      doneAtOnce = start();
      return doneAtOnce;
    };
    await fixture.finish();
    assert.deepEqual([fixture.persisted, doneAtOnce], [[[first]], [second, third]]);
    assert.deepEqual(fixture.begun, ["1"]);
  });

  test("the newest deferred hard state is written with the next synced batch", async () => {
    const fixture = new Fixture();
    fixture.add(
      unsyncedWrite({ term: 1, vote: 1n, commit: 3 }),
      unsyncedWrite({ term: 1, vote: 1n, commit: 4 }),
      unsyncedWrite(),
    );
    fixture.add(syncedWrite([[5, 1]]));
    assert.deepEqual(fixture.batches[0]?.hardState, { term: 1, vote: 1n, commit: 4 });
    fixture.add(unsyncedWrite({ term: 1, vote: 1n, commit: 5 }));
    fixture.add(syncedWrite([[6, 1]], { hardState: { term: 2, vote: 1n, commit: 5 } }));
    await fixture.finish();
    assert.deepEqual(fixture.batches[1]?.hardState, { term: 2, vote: 1n, commit: 5 });
    fixture.add(syncedWrite([[7, 1]]));
    await fixture.finish();
    assert.equal(fixture.batches[2]?.hardState, undefined, "it is there already");
  });

  test("a snapshot waits for canInstall(), and so do later writes", async () => {
    const fixture = new Fixture();
    const hardState = { term: 3, vote: 0n, commit: 9 };
    const snapshot = syncedWrite([], { snapshot: at(9), hardState });
    const idleBehind = unsyncedWrite();
    fixture.canInstall = false;
    assert.deepEqual(fixture.add(snapshot, idleBehind), []);
    assert.deepEqual([fixture.begun, fixture.writer.isIdle], [[], false]);
    fixture.canInstall = true;
    fixture.start();
    assert.deepEqual(fixture.installed, [{ snapshot: at(9), hardState }]);
    assert.deepEqual(fixture.persisted, []);
    await fixture.finish();
    assert.deepEqual(fixture.persisted, [[snapshot]]);
    assert.equal(fixture.writer.isIdle, true);
  });

  test("a snapshot is a separate batch, and keeps its place in the order", async () => {
    const fixture = new Fixture();
    const hardState = { term: 3, vote: 0n, commit: 9 };
    const writes = [
      syncedWrite([[1, 1]]),
      syncedWrite([[2, 1]]),
      syncedWrite([], { snapshot: at(9), hardState }),
      syncedWrite([[10, 3]]),
    ];
    fixture.add(...writes);
    for (let i = 0; i < 4; i += 1) await fixture.finish();
    assert.deepEqual(fixture.begun, ["1", "2", "install 9", "10"]);
    assert.deepEqual(
      fixture.persisted,
      writes.map((write) => [write]),
    );
  });

  test("a snapshot is installed with the newest hard state", async () => {
    const fixture = new Fixture();
    fixture.add(unsyncedWrite({ term: 3, vote: 2n, commit: 9 }), syncedWrite([], { snapshot: at(9) }));
    assert.deepEqual(fixture.installed[0]?.hardState, { term: 3, vote: 2n, commit: 9 });
    await fixture.finish();
    fixture.add(unsyncedWrite({ term: 3, vote: 2n, commit: 10 }));
    fixture.add(syncedWrite([], { snapshot: at(20), hardState: { term: 4, vote: 0n, commit: 20 } }));
    assert.deepEqual(fixture.installed[1]?.hardState, { term: 4, vote: 0n, commit: 20 });
    await fixture.finish();
    fixture.add(syncedWrite([[21, 4]]));
    assert.equal(fixture.batches[0]?.hardState, undefined, "an older one must not come behind it");
  });

  test("a write with a snapshot and entries completes after both, in that order", async () => {
    const fixture = new Fixture();
    const write = syncedWrite([[10, 3]], { snapshot: at(9), hardState: { term: 3, vote: 0n, commit: 9 } });
    fixture.add(write);
    await fixture.finish();
    assert.deepEqual([fixture.begun, fixture.persisted], [["install 9", "10"], []]);
    await fixture.finish();
    assert.deepEqual(fixture.persisted, [[write]]);
  });

  test("start() writes nothing after a write or install error", async () => {
    for (const first of [
      syncedWrite([[1, 1]]),
      syncedWrite([], { snapshot: at(9), hardState: { term: 1, vote: 0n, commit: 9 } }),
    ]) {
      const fixture = new Fixture();
      const error = new Error("EIO");
      fixture.add(first, syncedWrite([[10, 1]]), unsyncedWrite());
      await fixture.finish(error);
      assert.deepEqual(fixture.start(), []);
      assert.deepEqual([fixture.begun.length, fixture.errors, fixture.persisted], [1, [error], []]);
      await fixture.writer.stop();
    }
  });

  test("stop() waits for the current write, and starts no other", async () => {
    const fixture = new Fixture();
    fixture.add(syncedWrite([[1, 1]]), syncedWrite([[2, 1]]));
    let stopped = false;
    const stopping = fixture.writer.stop().then(() => {
      stopped = true;
    });
    await Promise.resolve();
    assert.equal(stopped, false);
    await fixture.finish();
    await stopping;
    assert.deepEqual(fixture.indexes, [[1]]);
  });
});
