import assert from "node:assert/strict";
import { test } from "node:test";
import { setImmediate as nextTurn } from "node:timers/promises";
import { AuthStore } from "../../../../../store/auth/auth-store.ts";
import { Event } from "../../../../../store/proto/gen/kv.ts";
import { WatchRequest, WatchResponse } from "../../../../../store/proto/gen/rpc.ts";
import type { Replica } from "../../../../../store/replica/replica.ts";
import { Callers } from "../../../../../store/server/auth/callers.ts";
import { WatchGuard } from "../../../../../store/server/auth/watch-guard.ts";
import { ResponseHeaders } from "../../../../../store/server/rpc/response-header.ts";
import { TimeSlicer } from "../../../../../store/server/rpc/time-slicer.ts";
import { StepPump } from "../../../../../store/server/watch/step-pump.ts";
import { WatchStream } from "../../../../../store/server/watch/watch-service.ts";
import type { WatchHub, WatchSpec, WatchSubscriber } from "../../../../../store/watch/types.ts";
import { ManualClock } from "../../../../support/fakes/manual-clock.ts";
import { MemBackend } from "../../../../support/fakes/mem-backend.ts";
import { seededRandom } from "../../../../support/simulation/seeded-random.ts";

const BUFFER_BYTES_MAX = 1_000;
const RESPONSE_BYTES_MAX = 500;
const PROGRESS_MS = 1_000;
const STORE_REVISION = 7;

/** A watcher of the fake hub, which the test controls. */
interface FakeWatcher {
  readonly spec: WatchSpec;
  readonly subscriber: WatchSubscriber;
  synced: boolean;
  resumed: number;
  cancelled: boolean;
}

function callersWithoutAuth(): Callers {
  const unused = () => assert.fail("no login is required");
  const tokens = { issue: unused, prepare: unused, callerOf: unused };
  return new Callers({ auth: new AuthStore(new MemBackend({})), lessor: { lookup: unused }, tokens });
}

class Fixture {
  readonly clock = new ManualClock();
  readonly watchers: FakeWatcher[] = [];
  readonly received: WatchResponse[] = [];
  /** The client reads nothing until this resolves. */
  stalled: Promise<void> | undefined;
  catchUpSteps = 0;
  readonly served: Promise<void>;
  readonly #requests: WatchRequest[] = [];
  #hasEnded = false;
  #wake: () => void = () => undefined;

  constructor() {
    const status = {
      term: 2,
      leader: 1n,
      role: "leader",
      commit: 0,
      applied: 0,
      lastIndex: 0,
      id: 1n,
    } as const;
    const replica = {
      clusterId: 5n,
      memberId: 6n,
      status,
      term: status.term,
      state: { revision: STORE_REVISION },
    } as unknown as Replica;
    const stream = new WatchStream(
      {
        replica,
        hub: this.#hub(),
        guard: new WatchGuard(callersWithoutAuth()),
        headers: new ResponseHeaders(replica),
        catchUp: new StepPump({
          slicer: new TimeSlicer(this.clock),
          onError: (error) => assert.fail(String(error)),
          step: () => {
            this.catchUpSteps += 1;
            return false;
          },
        }),
        clock: this.clock,
        random: seededRandom(1),
        progressIntervalMs: PROGRESS_MS,
        responseBytesMax: RESPONSE_BYTES_MAX,
        streamBufferBytesMax: BUFFER_BYTES_MAX,
      },
      async (message) => {
        await this.stalled;
        this.received.push(WatchResponse.decode(message));
      },
      { metadata: new Map(), signal: new AbortController().signal, peer: "test" },
    );
    this.served = stream.serve(this.#incoming());
  }

  async send(...requests: Parameters<typeof WatchRequest.fromPartial>[0][]): Promise<void> {
    this.#requests.push(...requests.map((request) => WatchRequest.fromPartial(request)));
    this.#wake();
    await settled();
  }

  async end(): Promise<void> {
    this.#hasEnded = true;
    this.#wake();
    await this.served;
  }

  watcher(index: number): FakeWatcher {
    return this.watchers[index] ?? assert.fail(`no watcher ${index}`);
  }

  async *#incoming(): AsyncGenerator<Uint8Array> {
    for (;;) {
      const request = this.#requests.shift();
      if (request !== undefined) yield WatchRequest.encode(request).finish();
      else if (this.#hasEnded) return;
      else
        await new Promise<void>((resolve) => {
          this.#wake = resolve;
        });
    }
  }

  #hub(): WatchHub {
    return {
      catchUpStep: () => false,
      onUnsynced: () => undefined,
      counts: { synced: 0, unsynced: 0, slow: 0 },
      watch: (spec, subscriber) => {
        const held: FakeWatcher = { spec, subscriber, synced: true, resumed: 0, cancelled: false };
        this.watchers.push(held);
        return {
          resume: () => {
            held.resumed += 1;
          },
          get synced() {
            return held.synced;
          },
          isUnaffectedBy: () => held.synced,
          notifyProgress: () =>
            held.synced && subscriber.offer({ kind: "progress", revision: STORE_REVISION }),
          cancel: () => {
            held.cancelled = true;
          },
        };
      },
    };
  }
}

async function settled(): Promise<void> {
  for (let turn = 0; turn < 10; turn += 1) await nextTurn();
}

const create = (fields: object) => ({
  requestUnion: { $case: "createRequest" as const, value: { key: Buffer.from("k"), ...fields } },
});
const cancel = (watchId: number) => ({
  requestUnion: { $case: "cancelRequest" as const, value: { watchId } },
});
const progress = { requestUnion: { $case: "progressRequest" as const, value: {} } };

function event(revision: number, valueBytes = 1): Uint8Array {
  const kv = { key: Buffer.from("k"), modRevision: revision, value: Buffer.alloc(valueBytes) };
  return Event.encode(Event.fromPartial({ kv })).finish();
}

const batch = (revision: number, ...events: Uint8Array[]) => ({ revision, events });

test("WatchStream acknowledges a create, then sends events with their revision in the header", async () => {
  const fixture = new Fixture();
  await fixture.send(create({ startRevision: 3, prevKv: true, filters: [1] }));
  assert.deepEqual(
    { ...fixture.watcher(0).spec, key: String(fixture.watcher(0).spec.key) },
    { key: "k", rangeEnd: Buffer.alloc(0), startRevision: 3, prevKv: true, noPut: false, noDelete: true },
  );
  assert.equal(fixture.catchUpSteps, 1);
  assert.ok(
    fixture
      .watcher(0)
      .subscriber.offer({ kind: "events", batches: [batch(3, event(3)), batch(5, event(5))] }),
  );
  await fixture.end();
  const [created, events] = fixture.received;
  assert.deepEqual(created?.header, { clusterId: 5n, memberId: 6n, revision: STORE_REVISION, raftTerm: 2 });
  assert.deepEqual([created?.watchId, created?.created, created?.canceled], [0, true, false]);
  assert.equal(events?.header?.revision, 5);
  assert.deepEqual(
    events?.events.map(({ kv }) => kv?.modRevision),
    [3, 5],
  );
  assert.ok(fixture.watcher(0).cancelled, "the end of the stream ends its watchers");
});

test("WatchStream accepts a client's watch ids, and otherwise assigns free ones", async () => {
  const fixture = new Fixture();
  await fixture.send(create({}), create({ watchId: 1 }), create({}), create({ watchId: 1 }));
  await fixture.end();
  assert.deepEqual(
    fixture.received.map(({ watchId, created, canceled, cancelReason }) => [
      watchId,
      created,
      canceled,
      cancelReason,
    ]),
    [
      [0, true, false, ""],
      [1, true, false, ""],
      [2, true, false, ""],
      [-1, true, true, "mvcc: duplicate watch ID provided on the WatchStream"],
    ],
  );
});

test("WatchStream rejects an empty range and a negative revision with etcd's errors", async () => {
  const fixture = new Fixture();
  await fixture.send(
    create({ rangeEnd: Buffer.from("a") }),
    create({ startRevision: -1 }),
    create({ rangeEnd: Buffer.from([0]) }),
    create({ key: Buffer.alloc(0) }),
  );
  await fixture.end();
  assert.deepEqual(
    fixture.received.map(({ watchId, canceled, cancelReason }) => [watchId, canceled, cancelReason]),
    [
      [-1, true, "mvcc: watcher range is empty"],
      [-1, true, "etcdserver: mvcc: required revision has been compacted"],
      [0, false, ""],
      [1, false, ""],
    ],
  );
  assert.deepEqual([...fixture.watcher(1).spec.key], [0], "an empty key is the smallest one");
});

test("WatchStream acknowledges a cancel once, and ignores an unknown watch id", async () => {
  const fixture = new Fixture();
  await fixture.send(create({}), cancel(0), cancel(0), cancel(9));
  await fixture.end();
  assert.ok(fixture.watcher(0).cancelled);
  assert.deepEqual(
    fixture.received.map(({ created, canceled }) => [created, canceled]),
    [
      [true, false],
      [false, true],
    ],
  );
});

test("WatchStream sends a compacted watcher the compact revision, and reserves its id until a cancel", async () => {
  const fixture = new Fixture();
  await fixture.send(create({ startRevision: 1, watchId: 4 }));
  assert.ok(fixture.watcher(0).subscriber.offer({ kind: "compacted", compactRevision: 6 }));
  await fixture.send(create({ watchId: 4 }), cancel(4), create({ watchId: 4 }));
  await fixture.end();
  const [, ended, refused, cancelled, again] = fixture.received;
  assert.deepEqual(
    [ended?.watchId, ended?.canceled, ended?.compactRevision, ended?.header?.revision],
    [4, true, 6, 0],
  );
  assert.match(refused?.cancelReason ?? "", /duplicate watch ID/);
  assert.deepEqual([cancelled?.watchId, cancelled?.canceled], [4, true]);
  assert.deepEqual([again?.watchId, again?.created, again?.canceled], [4, true, false]);
});

test("WatchStream sets the header's revision to the end of the history that was read", async () => {
  const fixture = new Fixture();
  await fixture.send(create({ startRevision: 3 }));
  assert.ok(
    fixture.watcher(0).subscriber.offer({ kind: "events", batches: [batch(3, event(3))], through: 6 }),
  );
  await fixture.end();
  assert.equal(fixture.received[1]?.header?.revision, 6);
});

test("WatchStream refuses outputs while its client does not read, and then resumes the watchers", async () => {
  const fixture = new Fixture();
  await fixture.send(create({}), create({}));
  const gate = Promise.withResolvers<void>();
  fixture.stalled = gate.promise;
  const offers = (index: number) =>
    fixture.watcher(index).subscriber.offer({ kind: "events", batches: [batch(8, event(8, 300))] });
  let taken = 0;
  while (offers(0)) taken += 1;
  assert.ok(taken <= BUFFER_BYTES_MAX / 300 + 1, `${taken} outputs were taken`);
  assert.ok(!offers(1));
  await settled();
  assert.deepEqual(
    fixture.watchers.map(({ resumed }) => resumed),
    [0, 0],
  );
  gate.resolve();
  await settled();
  assert.deepEqual(
    fixture.watchers.map(({ resumed }) => resumed),
    [1, 1],
  );
  assert.equal(fixture.received.length, 2 + taken, "what was taken is given");
  assert.ok(offers(0));
  await fixture.end();
});

test("WatchStream stops reading requests from a client that does not read responses", async () => {
  const fixture = new Fixture();
  fixture.stalled = Promise.withResolvers<void>().promise;
  await fixture.send(...Array.from({ length: 200 }, () => create({})));
  assert.ok(fixture.watchers.length < 30, `${fixture.watchers.length} creates were read`);
});

test("WatchStream splits large outputs between revisions, and within one only if fragment is set", async () => {
  const fixture = new Fixture();
  await fixture.send(create({}), create({ fragment: true }));
  const batches = [batch(8, event(8, 200), event(8, 200), event(8, 200)), batch(9, event(9, 200))];
  for (const { subscriber } of fixture.watchers) {
    assert.ok(subscriber.offer({ kind: "events", batches }));
    await settled();
  }
  await fixture.end();
  const shape = fixture.received
    .slice(2)
    .map(({ watchId, header, fragment, events }) => [watchId, header?.revision, fragment, events.length]);
  assert.deepEqual(shape, [
    [0, 8, false, 3],
    [0, 9, false, 1],
    [1, 8, true, 2],
    [1, 9, false, 2],
  ]);
});

test("WatchStream responds to a progress request only when every watcher is synced", async () => {
  const fixture = new Fixture();
  await fixture.send(progress);
  await fixture.send(create({}), create({}));
  fixture.watcher(1).synced = false;
  await fixture.send(progress);
  assert.equal(fixture.received.length, 2, "nothing without watchers, nor with one that is behind");
  fixture.watcher(1).synced = true;
  await fixture.send(progress);
  await fixture.end();
  const last = fixture.received.at(-1);
  assert.deepEqual([last?.watchId, last?.header?.revision, last?.events], [-1, STORE_REVISION, []]);
});

test("WatchStream sends periodic progress to idle watchers with progressNotify", async () => {
  const fixture = new Fixture();
  await fixture.send(create({ progressNotify: true }), create({}));
  const count = () => fixture.received.length - 2;
  fixture.clock.advance(PROGRESS_MS * 1.1);
  await settled();
  assert.equal(count(), 1);
  assert.deepEqual(
    [fixture.received.at(-1)?.watchId, fixture.received.at(-1)?.header?.revision],
    [0, STORE_REVISION],
  );
  assert.ok(fixture.watcher(0).subscriber.offer({ kind: "events", batches: [batch(8, event(8))] }));
  await settled();
  assert.equal(count(), 2);
  fixture.clock.advance(PROGRESS_MS * 1.1);
  await settled();
  assert.equal(count(), 2, "no progress is due after events");
  fixture.clock.advance(PROGRESS_MS * 1.1);
  await settled();
  assert.equal(count(), 3);
  await fixture.end();
});
