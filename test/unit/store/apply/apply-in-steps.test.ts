import assert from "node:assert/strict";
import { suite, test } from "node:test";
import { runAtOnce } from "../../../../base/async/steps.ts";
import { errorCode } from "../../../../base/errors.ts";
import { openStateMachine } from "../../../../store/apply/state-machine.ts";
import type { Applied } from "../../../../store/apply/types.ts";
import { InternalRaftRequest } from "../../../../store/proto/gen/internal.ts";
import {
  Compare_CompareResult,
  Compare_CompareTarget,
  DeleteRangeRequest,
  PutRequest,
  RangeRequest,
  TxnRequest,
} from "../../../../store/proto/gen/rpc.ts";
import type { Entry } from "../../../../store/raft/types.ts";
import { MemBackend } from "../../../support/fakes/mem-backend.ts";
import { Received, specOf } from "../watch/watch-fixture.ts";
import { bytes, type Request, responseOf, StateFixture } from "./state-fixture.ts";

const KEYS = 3000;
const LEASE = 5n;
const EVERYTHING = { key: bytes("\0"), rangeEnd: bytes("\0") };

const deletion = DeleteRangeRequest.create({ ...EVERYTHING, prevKv: true });
const LARGE: Readonly<Record<string, Request>> = {
  "a deletion of many keys": { $case: "deleteRange", value: deletion },
  "the revocation of a lease with many keys": { $case: "leaseRevoke", value: { ID: LEASE } },
  "a transaction that compares, reads and deletes many keys": {
    $case: "txn",
    value: TxnRequest.create({
      compare: [
        {
          ...EVERYTHING,
          result: Compare_CompareResult.GREATER,
          target: Compare_CompareTarget.CREATE,
          targetUnion: { $case: "createRevision", value: 0 },
        },
      ],
      success: [
        {
          request: {
            $case: "requestPut",
            value: PutRequest.create({ key: bytes("new"), value: bytes("1") }),
          },
        },
        { request: { $case: "requestRange", value: RangeRequest.create(EVERYTHING) } },
        { request: { $case: "requestDeleteRange", value: deletion } },
        {
          request: { $case: "requestPut", value: PutRequest.create({ key: bytes("k7"), value: bytes("2") }) },
        },
      ],
    }),
  },
};

/** A state with many keys, all attached to one lease. */
function filled(): StateFixture {
  const fixture = new StateFixture();
  fixture.grant(LEASE, 60);
  for (let i = 0; i < KEYS; i += 1) fixture.put(`k${i}`, `value ${i}`, { lease: LEASE });
  return fixture;
}

function entryOf(fixture: StateFixture, request: Request): Entry {
  const header = { ID: 77n, username: "", authRevision: 0 };
  const data = InternalRaftRequest.encode({ header, request }).finish();
  return { term: 1, index: fixture.log.length + 1, kind: "normal", data };
}

/** Applies the entry step by step, calling `between` after each yield. Returns the result and the step count. */
function step(
  fixture: StateFixture,
  entry: Entry,
  between: (done: number) => void,
): { applied: Applied; steps: number } {
  const steps = fixture.state.apply(entry, fixture.configure);
  for (let done = 1; ; done += 1) {
    const one = steps.next();
    if (one.done === true) return { applied: one.value, steps: done };
    between(done);
  }
}

function watch(fixture: StateFixture, startRevision = 0): Received {
  const received = new Received();
  const spec = specOf({ key: "\0", end: "\0", startRevision, prevKv: true });
  received.watcher = fixture.opened.watchHub.watch(spec, received);
  return received;
}

for (const [name, request] of Object.entries(LARGE)) {
  suite(`StateMachine.apply() of ${name}`, () => {
    test("gives the same result stepwise as at once, and is invisible until it completes [slow]", () => {
      const atOnce = filled();
      const entry = entryOf(atOnce, request);
      const expected = runAtOnce(atOnce.state.apply(entry, atOnce.configure));

      const fixture = filled();
      const before = { range: fixture.range("\0", "\0"), hash: fixture.hash() };
      const { applied, steps } = step(fixture, entry, (done) => {
        assert.equal(fixture.state.appliedIndex, entry.index - 1);
        // A completed write is already readable while watchers are being notified.
        if (fixture.state.revision !== before.range.revision || done % 5 !== 0) return;
        assert.deepEqual(fixture.range("\0", "\0"), before.range);
        assert.deepEqual(fixture.hash(), before.hash);
      });
      assert.ok(steps > 3, `${steps} steps`);
      assert.equal(applied.requestId, 77n);
      assert.equal(applied.outcome.revision, expected.outcome.revision);
      assert.deepEqual(responseOf(applied.outcome), responseOf(expected.outcome));
      assert.deepEqual(fixture.hash(), atOnce.hash());
      assert.equal(fixture.state.appliedIndex, entry.index);
    });

    test("reaches each watcher exactly once and in full, at whichever step it subscribed [slow]", () => {
      const fixture = filled();
      const revision = fixture.state.revision + 1;
      const first = watch(fixture);
      const later: { readonly received: Received; readonly from: number }[] = [];
      step(fixture, entryOf(fixture, request), (done) => {
        const from = fixture.state.revision + 1;
        later.push(
          { received: watch(fixture), from },
          { received: watch(fixture, revision), from: revision },
        );
        if (done % 2 === 0) fixture.opened.watchHub.catchUpStep();
        const isNotified = first.outputs.length > 0;
        assert.equal(first.watcher?.notifyProgress(), !isNotified && fixture.state.revision < revision);
        first.outputs.splice(0, first.outputs.findLastIndex(({ kind }) => kind === "progress") + 1);
      });
      while (fixture.opened.watchHub.catchUpStep());
      const { texts } = first;
      assert.ok(texts.length >= KEYS);
      for (const { received, from } of later) {
        assert.deepEqual(received.texts, from === revision ? texts : []);
        assert.ok(received.synced);
      }
    });

    test("defers a flush until it completes, so an earlier crash leaves no partial write [slow]", async () => {
      const fixture = filled();
      await fixture.state.flush();
      const before = fixture.state.appliedIndex;
      const revision = fixture.state.revision;
      const entry = entryOf(fixture, request);
      const flushes: Promise<void>[] = [];
      const steps = fixture.state.apply(entry, fixture.configure);
      while (steps.next().done !== true) {
        flushes.push(fixture.state.flush());
        await new Promise((resolve) => setImmediate(resolve));
        assert.equal(fixture.state.flushedIndex, before);
        const crashed = openStateMachine({
          backend: new MemBackend({ file: fixture.file }),
          quotaBytes: -1,
          minLeaseTtlSeconds: 2,
        });
        assert.deepEqual([crashed.state.appliedIndex, crashed.state.revision], [before, revision]);
      }
      assert.ok(flushes.length > 3);
      await Promise.all(flushes);
      assert.equal(fixture.state.flushedIndex, entry.index);
    });

    test("is unaffected by a concurrent compaction [slow]", () => {
      const fixture = filled();
      const other = filled();
      for (const one of [fixture, other]) {
        for (let i = 0; i < KEYS; i += 1) one.put(`k${i}`, "newer", { lease: LEASE });
        one.compact(one.state.revision - 10);
      }
      const entry = entryOf(fixture, request);
      step(fixture, entry, () => fixture.state.compactStep());
      while (fixture.state.compactStep());
      runAtOnce(other.state.apply(entry, other.configure));
      while (other.state.compactStep());
      assert.deepEqual(fixture.hash(), other.hash());
      assert.deepEqual(fixture.range("\0", "\0"), other.range("\0", "\0"));
    });
  });
}

test("an abandoned StateMachine.apply() leaves a state that is never flushed", async () => {
  const fixture = filled();
  await fixture.state.flush();
  const before = fixture.range("\0", "\0");
  const steps = fixture.state.apply(
    entryOf(fixture, { $case: "deleteRange", value: deletion }),
    fixture.configure,
  );
  for (let i = 0; i < 4; i += 1) steps.next();
  const waiting = assert.rejects(fixture.state.flush(), (error) => errorCode(error) === "EHALFENTRY");
  steps.return(undefined as never);
  await waiting;
  await assert.rejects(fixture.state.flush(), (error) => errorCode(error) === "EHALFENTRY");
  await fixture.backend.close();
  const again = openStateMachine({
    backend: new MemBackend({ file: fixture.file }),
    quotaBytes: -1,
    minLeaseTtlSeconds: 2,
  });
  const { kvs, revision } = runAtOnce(again.state.range(RangeRequest.create(EVERYTHING)));
  assert.deepEqual([kvs.length, revision], [before.kvs.length, before.revision]);
});
