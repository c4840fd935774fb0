import assert from "node:assert/strict";
import { suite, test } from "node:test";
import type { KeptEntries, RaftStatus } from "../../../../store/raft/types.ts";
import { Flusher } from "../../../../store/replica/flusher.ts";
import { turns } from "./replica-fixture.ts";

/** A Flusher with a fake state, core and WAL that record their calls. The test completes each flush. */
class Fixture {
  readonly events: string[] = [];
  readonly errors: unknown[] = [];
  readonly flusher: Flusher;
  appliedByState = 10;
  appliedInCore = 10;
  flushedIndex = 0;
  #flushing: PromiseWithResolvers<void> | undefined;

  constructor() {
    const fixture = this;
    this.flusher = new Flusher({
      state: {
        get flushedIndex() {
          return fixture.flushedIndex;
        },
        flush: () => this.#flush(),
      },
      core: {
        get status(): RaftStatus {
          return { applied: fixture.appliedInCore } as RaftStatus;
        },
        compact: (index: number, keep: KeptEntries) => {
          this.events.push(`compact ${index} keeping ${keep.entries}, ${keep.bytes} B`);
          return index - keep.entries;
        },
      },
      wal: { purge: async (index) => void this.events.push(`cut ${index}`) },
      limits: { flushBytes: 1000, flushMs: 100, unflushedBytes: 5000, keptEntries: 3, keptBytes: 77 },
      onError: (error) => this.errors.push(error),
    });
  }

  /** Returns the events since the last call. */
  take(): readonly string[] {
    return this.events.splice(0);
  }

  async finish(error?: Error): Promise<void> {
    const flushing = this.#flushing;
    this.#flushing = undefined;
    assert.ok(flushing !== undefined, "a flush is under way");
    if (error === undefined) flushing.resolve();
    else flushing.reject(error);
    await turns(1);
  }

  async #flush(): Promise<void> {
    assert.equal(this.#flushing, undefined, "one flush at a time");
    const index = this.appliedByState;
    this.events.push(`flush ${index}`);
    this.#flushing = Promise.withResolvers();
    await this.#flushing.promise;
    this.flushedIndex = index;
  }
}

const CUT = ["compact 10 keeping 3, 77 B", "cut 7"];

suite("Flusher", () => {
  test("flushIfDue() flushes on size or on the age of the oldest change, then compacts the log", async () => {
    const fixture = new Fixture();
    fixture.flusher.flushIfDue(1e6);
    fixture.flusher.changed(999, 50);
    fixture.flusher.changed(0, 120);
    fixture.flusher.flushIfDue(149);
    assert.deepEqual(fixture.take(), []);
    fixture.flusher.flushIfDue(150);
    assert.deepEqual(fixture.take(), ["flush 10"], "and not before the flush is done");
    await fixture.finish();
    assert.deepEqual(fixture.take(), CUT);
    fixture.flusher.flushIfDue(1e6);
    assert.deepEqual(fixture.take(), [], "nothing has changed");
    fixture.flusher.changed(1000, 200);
    fixture.flusher.flushIfDue(200);
    assert.deepEqual(fixture.take(), ["flush 10"]);
    await fixture.finish();
  });

  test("runs one flush at a time, and leaves concurrent changes to the next", async () => {
    const fixture = new Fixture();
    fixture.flusher.changed(1000, 0);
    fixture.flusher.flushIfDue(0);
    fixture.flusher.changed(1000, 1);
    fixture.flusher.flushIfDue(1);
    assert.deepEqual(fixture.take(), ["flush 10"]);
    await fixture.finish();
    fixture.take();
    fixture.flusher.flushIfDue(1);
    assert.deepEqual(fixture.take(), ["flush 10"]);
    await fixture.finish();
  });

  test("isBehind counts bytes until their flush completes", async () => {
    const fixture = new Fixture();
    fixture.flusher.changed(3000, 0);
    fixture.flusher.flushIfDue(0);
    fixture.flusher.changed(2000, 0);
    assert.equal(fixture.flusher.isBehind, false);
    fixture.flusher.changed(1, 0);
    assert.equal(fixture.flusher.isBehind, true);
    await fixture.finish();
    assert.equal(fixture.flusher.isBehind, false);
  });

  test("never compacts the log past the core's applied index", async () => {
    const fixture = new Fixture();
    fixture.appliedByState = 50;
    fixture.flusher.changed(1000, 0);
    fixture.flusher.flushIfDue(0);
    await fixture.finish();
    assert.deepEqual(fixture.take(), ["flush 50", ...CUT]);
  });

  test("whilePaused() waits for the current flush, and starts none until its work is done", async () => {
    const fixture = new Fixture();
    const work = Promise.withResolvers<void>();
    fixture.flusher.changed(1000, 0);
    fixture.flusher.flushIfDue(0);
    const held = fixture.flusher.whilePaused(() => {
      fixture.events.push("work");
      return work.promise;
    });
    await turns(1);
    assert.deepEqual(fixture.take(), ["flush 10"]);
    fixture.flusher.changed(1000, 1);
    await fixture.finish();
    fixture.flusher.flushIfDue(1);
    await turns(1);
    assert.deepEqual(fixture.take(), [...CUT, "work"]);
    fixture.flusher.flushIfDue(500);
    assert.deepEqual(fixture.take(), []);
    work.resolve();
    await held;
    fixture.flusher.flushIfDue(500);
    assert.deepEqual(fixture.take(), ["flush 10"], "what changed before is not forgotten");
    await fixture.finish();
  });

  test("whilePaused() resumes flushing if its work fails", async () => {
    const fixture = new Fixture();
    const error = new Error("cannot install");
    await assert.rejects(
      fixture.flusher.whilePaused(() => Promise.reject(error)),
      error,
    );
    fixture.flusher.changed(1000, 0);
    fixture.flusher.flushIfDue(0);
    assert.deepEqual(fixture.take(), ["flush 10"]);
    await fixture.finish();
  });

  test("an error is reported once, and stops all flushes and log compaction", async () => {
    const fixture = new Fixture();
    const error = new Error("cannot flush");
    fixture.flusher.changed(1000, 0);
    fixture.flusher.flushIfDue(0);
    await fixture.finish(error);
    fixture.flusher.changed(1000, 1);
    fixture.flusher.flushIfDue(1000);
    assert.deepEqual([fixture.take(), fixture.errors], [["flush 10"], [error]]);
    await fixture.flusher.settled();
  });

  test("flushAll() waits for the current flush, and flushes once more", async () => {
    const fixture = new Fixture();
    fixture.flusher.changed(1000, 0);
    fixture.flusher.flushIfDue(0);
    const all = fixture.flusher.flushAll();
    await fixture.finish();
    assert.deepEqual(fixture.take(), ["flush 10", ...CUT, "flush 10"]);
    await fixture.finish();
    await all;
    assert.deepEqual(fixture.take(), CUT);
  });
});
