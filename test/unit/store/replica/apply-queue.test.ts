import assert from "node:assert/strict";
import { suite, test } from "node:test";
import type { Configure } from "../../../../store/apply/types.ts";
import { type ConfChange, encodeConfChange } from "../../../../store/raft/conf-change.ts";
import type { Entry } from "../../../../store/raft/types.ts";
import { ApplyQueue } from "../../../../store/replica/apply-queue.ts";
import { ManualClock } from "../../../support/fakes/manual-clock.ts";
import { EMPTY_LIST, ListState, proposal } from "../../../support/raft/list-state.ts";

function entries(from: number, to: number): Entry[] {
  const indexes = Array.from({ length: to - from + 1 }, (_, i) => from + i);
  return indexes.map((index) => ({
    index,
    term: 1,
    kind: "normal",
    data: proposal(BigInt(index), `v${index}`),
  }));
}

/** An ApplyQueue on a ListState. Each apply step takes `entryMs`. */
class Fixture {
  readonly clock = new ManualClock();
  readonly state = new ListState();
  readonly applied: bigint[] = [];
  readonly changes: ConfChange[] = [];
  readonly queue: ApplyQueue;

  constructor({ applyMs, entryMs }: { readonly applyMs: number; readonly entryMs: number }) {
    this.state.onApply = () => this.clock.advance(entryMs);
    const configure: Configure = (change) => {
      this.changes.push(change);
      return EMPTY_LIST.confState;
    };
    this.queue = new ApplyQueue({
      state: this.state,
      clock: this.clock,
      applyMs,
      configure,
      onApplied: ({ requestId }) => this.applied.push(requestId),
    });
  }

  /** Applies everything. Returns the applied index after each slice. */
  drain(): number[] {
    const ends: number[] = [];
    while (!this.queue.isEmpty) {
      this.queue.applySlice();
      ends.push(this.state.appliedIndex);
    }
    return ends;
  }
}

suite("ApplyQueue", () => {
  test("applySlice() applies batches in order, and reports each entry once", () => {
    const fixture = new Fixture({ applyMs: 10, entryMs: 0 });
    fixture.queue.add(entries(1, 3));
    fixture.queue.add(entries(4, 4));
    fixture.queue.add(entries(5, 7));
    assert.deepEqual(fixture.drain(), [7]);
    assert.deepEqual(fixture.applied, [1n, 2n, 3n, 4n, 5n, 6n, 7n]);
  });

  test("a slice ends with the entry that exceeds its time budget, regardless of batch boundaries", () => {
    const fixture = new Fixture({ applyMs: 10, entryMs: 4 });
    fixture.queue.add(entries(1, 2));
    fixture.queue.add(entries(3, 3));
    fixture.queue.add(entries(4, 8));
    assert.deepEqual(fixture.drain(), [3, 6, 8]);
  });

  test("an entry that exceeds the time budget gets its own slice", () => {
    const fixture = new Fixture({ applyMs: 10, entryMs: 100 });
    fixture.queue.add(entries(1, 2));
    fixture.queue.add(entries(3, 3));
    assert.deepEqual(fixture.drain(), [1, 2, 3]);
  });

  test("a multi-step entry spans several slices, and the next entry waits for it", () => {
    const fixture = new Fixture({ applyMs: 10, entryMs: 4 });
    fixture.state.stepsOf = ({ index }) => (index === 2 ? 7 : 1);
    fixture.queue.add(entries(1, 3));
    assert.deepEqual(fixture.drain(), [1, 1, 2, 3]);
    assert.deepEqual(fixture.applied, [1n, 2n, 3n]);
  });

  test("a slice ends when it finishes a resumed entry, so that long entries do not starve flushes", () => {
    const fixture = new Fixture({ applyMs: 10, entryMs: 4 });
    fixture.state.stepsOf = () => 4;
    fixture.queue.add(entries(1, 4));
    // Three steps fit in a slice. Without the rule, the second and third slices would end mid-entry.
    assert.deepEqual(fixture.drain(), [0, 1, 1, 2, 2, 3, 3, 4]);
  });

  test("isEmpty is false in the middle of the last entry, until it is abandoned", () => {
    const fixture = new Fixture({ applyMs: 10, entryMs: 10 });
    fixture.state.stepsOf = () => 3;
    fixture.queue.add(entries(1, 1));
    fixture.queue.applySlice();
    assert.equal(fixture.queue.isEmpty, false);
    fixture.queue.abandon();
    assert.equal(fixture.queue.isEmpty, true);
    fixture.queue.applySlice();
    assert.deepEqual([fixture.applied, fixture.state.appliedIndex], [[], 0]);
  });

  test("accepts new batches between slices, even with a batch half applied", () => {
    const fixture = new Fixture({ applyMs: 10, entryMs: 5 });
    fixture.queue.add(entries(1, 3));
    fixture.queue.applySlice();
    assert.equal(fixture.state.appliedIndex, 2);
    fixture.queue.add(entries(4, 5));
    fixture.queue.add([]);
    assert.deepEqual(fixture.drain(), [4, 5]);
    fixture.queue.add(entries(6, 6));
    assert.equal(fixture.queue.isEmpty, false);
    assert.deepEqual(fixture.drain(), [6]);
  });

  test("applySlice() returns the bytes of the entries that it has applied", () => {
    const fixture = new Fixture({ applyMs: 10, entryMs: 5 });
    const round = entries(1, 3);
    fixture.queue.add(round);
    const bytes = (from: number, to: number) =>
      round.slice(from, to).reduce((sum, { data }) => sum + data.byteLength, 0);
    assert.equal(fixture.queue.applySlice(), bytes(0, 2));
    assert.equal(fixture.queue.applySlice(), bytes(2, 3));
    assert.equal(fixture.queue.applySlice(), 0);
    assert.equal(fixture.queue.isEmpty, true);
  });

  test("passes the configure callback to the state machine", () => {
    const fixture = new Fixture({ applyMs: 10, entryMs: 0 });
    const change: ConfChange = {
      transition: "auto",
      changes: [{ kind: "addVoter", id: 3n }],
      context: new Uint8Array(0),
    };
    fixture.queue.add([{ index: 1, term: 1, kind: "confChange", data: encodeConfChange(change) }]);
    fixture.drain();
    assert.deepEqual(fixture.changes, [change]);
  });
});
