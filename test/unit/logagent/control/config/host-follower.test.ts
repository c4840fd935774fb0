import assert from "node:assert/strict";
import { EventEmitter, on } from "node:events";
import { suite, test } from "node:test";
import {
  groupListKey,
  hostKeys,
  stagedKey,
  statsRequestKey,
  switchKey,
} from "../../../../../conf/fleet/keys.ts";
import { rolloutPercentile } from "../../../../../conf/fleet/staging.ts";
import { HostFollower, type HostRead } from "../../../../../logagent/control/config/host-follower.ts";
import { LastGoodWriter } from "../../../../../logagent/control/config/last-good.ts";
import type {
  KeyValue,
  TxnResult,
  WatchEvent,
  WatchItem,
  WatchOptions,
} from "../../../../../store/client/types.ts";
import { History } from "../../../../simulation/fleet/store/history.ts";
import { StoreLink } from "../../../../simulation/fleet/store/store-link.ts";
import { recordedLog } from "../../../../support/fakes/recorded-log.ts";
import { SettlingClock } from "../../../../support/fakes/settling-clock.ts";
import { seededRandom } from "../../../../support/simulation/seeded-random.ts";

const HOST = { ip: "a", keys: hostKeys("/logagent", "a"), groups: [], hasFleet: true };
const LIST = groupListKey("/logagent", "all");
const SWITCH = switchKey("/logagent");
const PERCENTILE = rolloutPercentile(HOST, { id: "r1" });
const SHORT_OF_HOST = JSON.stringify({ id: "r1", percent: PERCENTILE / 2 });
const ALL_HOSTS = JSON.stringify({ id: "r1", percent: 100 });

/** A store that applies a change immediately, but delivers its watch event only when the test emits it. */
class LateStore {
  readonly clock = new SettlingClock();
  readMs = 0;
  transactions = 0;
  readonly #keys = new Map<string, KeyValue>();
  readonly #stream = new EventEmitter();
  #revision = 1;

  /** Deletes the key if there is no value. */
  change(key: string, value?: string): WatchEvent {
    this.#revision += 1;
    const revisions = { createRevision: 1, modRevision: this.#revision, version: 1 };
    const kv = { key: Buffer.from(key), value: Buffer.from(value ?? ""), lease: 1n, ...revisions };
    if (value === undefined) this.#keys.delete(key);
    else this.#keys.set(key, kv);
    return { type: value === undefined ? "delete" : "put", kv, prevKv: undefined };
  }

  async emit(event: WatchEvent, mark: { readonly isComplete?: true } = {}): Promise<void> {
    this.#stream.emit("event", event, mark);
    await this.clock.advance(0);
  }

  async txn(): Promise<TxnResult> {
    this.transactions += 1;
    this.clock.jump(this.readMs);
    const [header, kvs] = [this.#header, [...this.#keys.values()]];
    return { header, succeeded: true, responses: [{ kind: "range", header, kvs, more: false, count: 0 }] };
  }

  async *watch({ signal }: WatchOptions): AsyncIterable<WatchItem> {
    yield { kind: "created", revision: this.#revision, header: this.#header };
    for await (const [event, mark] of on(this.#stream, "event", { signal }))
      yield { kind: "events", revision: this.#revision, header: this.#header, events: [event], ...mark };
  }

  get #header() {
    return { clusterId: 1n, memberId: 1n, revision: this.#revision, raftTerm: 1 };
  }
}

/** `reads` omits the initial read. */
async function withFollower(
  act: (store: LateStore, reads: readonly HostRead[], statsRequests: readonly unknown[]) => Promise<void>,
) {
  const statsRequests: unknown[] = [];
  const store = new LateStore();
  const reads: HostRead[] = [];
  const follower = new HostFollower({
    store,
    host: HOST,
    onRead: async (read) => void (read.isFirst || reads.push(read)),
    onStatusRequest: (everyMs) => void statsRequests.push(everyMs),
    onFailure: assert.ifError,
    clock: store.clock,
    random: seededRandom(1),
  });
  const stop = new AbortController();
  const running = follower.run(stop.signal);
  try {
    await store.clock.advance(0);
    await act(store, reads, statsRequests);
  } finally {
    stop.abort(new Error("the test is over"));
    await running;
  }
}

suite("HostFollower", () => {
  test("reports a stats request without a read, and ignores an event older than the last read", () =>
    withFollower(async (store, reads, statsRequests) => {
      const key = statsRequestKey("/logagent");
      await store.emit(store.change(key, '{"everyMs":1}'));
      await store.emit(store.change(key));
      assert.deepEqual(
        [statsRequests, reads.length, store.transactions],
        [[undefined, 10_000, undefined], 0, 1],
      );

      const late = store.change(key);
      store.change(key, '{"everyMs":30000}');
      await store.emit(store.change(LIST, "[]"));
      await store.emit(late);
      assert.deepEqual(statsRequests.slice(3), [30_000]);
    }));

  test("sends no request if the watch stream is complete, and includes the events that it had skipped", () =>
    withFollower(async (store, reads) => {
      await store.emit(store.change(stagedKey(LIST), "{}"));
      await store.emit(store.change(SWITCH, ALL_HOSTS), { isComplete: true });
      await store.emit(store.change(SWITCH), { isComplete: true });
      assert.deepEqual(
        reads.map(({ keys }) => [...keys.keys()]),
        [[stagedKey(LIST), SWITCH], [stagedKey(LIST)]],
      );
      assert.equal(store.transactions, 1);
    }));

  test("does not read during a rollout until the switch reaches its host, and reads again when it is deleted", () =>
    withFollower(async (store, reads) => {
      await store.emit(store.change(stagedKey(LIST), "{}"));
      await store.emit(store.change(SWITCH, SHORT_OF_HOST));
      assert.equal(reads.length, 0);
      await store.emit(store.change(SWITCH, ALL_HOSTS));
      assert.equal(reads.length, 1);
      await store.emit(store.change(SWITCH));
      assert.deepEqual([...(reads[1]?.keys.keys() ?? [])], [stagedKey(LIST)]);
    }));

  test("reads when a switch no longer reaches its host", () =>
    withFollower(async (store, reads) => {
      await store.emit(store.change(stagedKey(LIST), "{}"));
      await store.emit(store.change(SWITCH, ALL_HOSTS));
      await store.emit(store.change(SWITCH, SHORT_OF_HOST));
      assert.equal(reads.length, 2);
    }));

  test("reads when the event of a staged key comes after that of the switch", () =>
    withFollower(async (store, reads) => {
      const staged = store.change(stagedKey(HOST.keys.list), "{}");
      await store.emit(store.change(SWITCH, ALL_HOSTS));
      assert.equal(reads.length, 0);
      await store.emit(staged);
      assert.equal(reads[0]?.keys.size, 2);
    }));

  test("defers after a slow read of a group key, up to a limit, and never for its own key", () =>
    withFollower(async (store, reads) => {
      const deferMs = async (key: string, readMs: number) => {
        store.readMs = readMs;
        await store.emit(store.change(key, "[]"));
        return reads.at(-1)?.deferMs ?? Number.NaN;
      };
      assert.equal(await deferMs(HOST.keys.list, 100), 0);
      assert.equal(await deferMs(LIST, 0), 0);
      const [slow, slowest] = [await deferMs(LIST, 100), await deferMs(LIST, 60_000)];
      assert.ok(slow >= 200 && slow <= 400 && slowest >= 1_500 && slowest <= 3_000, `${slow}, ${slowest}`);
    }));
});

test("LastGoodWriter.save() writes after its delay, or on close", async () => {
  const clock = new SettlingClock();
  const written: number[] = [];
  const writer = new LastGoodWriter({
    file: { write: async ({ revision }) => void written.push(revision) },
    onFailure: assert.fail,
    clock,
    logger: recordedLog().log,
  });
  writer.save({ key: LIST, revision: 2, value: "[]" }, 1_000);
  await clock.advance(999);
  writer.save({ key: LIST, revision: 3, value: "[]" }, 1_000);
  await clock.advance(1);
  writer.save({ key: LIST, revision: 4, value: "[]" }, 1_000);
  await clock.advance(0);
  assert.deepEqual(written, [3]);
  await writer.close();
  assert.deepEqual(written, [3, 4]);
});

test("HostFollower discards a deletion if the store that reported it has been replaced", async () => {
  const host = { ip: "a", keys: hostKeys("/logagent", "a"), groups: [], hasFleet: true };
  const deps = { clock: new SettlingClock(), random: { next: () => 0, uint64: () => 0n } };
  let history = new History();
  const store = new StoreLink({ name: "a", reach: () => history, delayMs: () => 0, ...deps });
  const deletions: number[] = [];
  const onRead = async ({ deleted }: { readonly deleted: ReadonlySet<string> }) =>
    void deletions.push(deleted.size);
  const stop = new AbortController();
  store.check();
  const running = new HostFollower({ store, host, onRead, onFailure: assert.ifError, ...deps }).run(
    stop.signal,
  );
  for (const isReplaced of [false, true]) {
    history.put(host.keys.list, "[]");
    await deps.clock.advance(0);
    history.delete(host.keys.list);
    if (isReplaced) history = new History();
    await deps.clock.advance(0);
    assert.equal(deletions.at(-1), isReplaced ? 0 : 1);
  }
  stop.abort();
  await running;
});
