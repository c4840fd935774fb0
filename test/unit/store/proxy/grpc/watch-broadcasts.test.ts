import assert from "node:assert/strict";
import { test } from "node:test";
import type { Random } from "../../../../../base/random.ts";
import { WatchCreateRequest, WatchResponse } from "../../../../../store/proto/gen/rpc.ts";
import {
  type Subscriber,
  type Upstream,
  WatchBroadcasts,
} from "../../../../../store/proxy/grpc/watch-broadcasts.ts";
import { seededRandom } from "../../../../support/simulation/seeded-random.ts";

const KEYS = ["a", "b", "quiet"];

/** Each revision has two events for one key. */
interface History {
  readonly keys: string[];
  compacted: number;
}

/** A watch stream with etcd's quirks: event headers have the newest revision, and control responses overtake progress. */
class Member implements Upstream {
  readonly watchers = new Map<
    number,
    { key: string; start: number; next: number; isAcknowledged: boolean }
  >();
  readonly #history: History;
  readonly #requests: (() => void)[] = [];
  readonly #control: WatchResponse[] = [];
  readonly #events: WatchResponse[] = [];

  constructor(history: History) {
    this.#history = history;
  }

  get #revision(): number {
    return this.#history.keys.length - 1;
  }

  create({ watchId, key, startRevision: start }: WatchCreateRequest): void {
    this.#requests.push(() => {
      this.watchers.set(watchId, {
        key: `${key}`,
        start,
        next: start || this.#revision + 1,
        isAcknowledged: false,
      });
      this.#control.push(this.#response({ watchId, created: true }));
    });
  }

  cancel(watchId: number): void {
    this.#requests.push(
      () => this.watchers.delete(watchId) && this.#control.push(this.#response({ watchId, canceled: true })),
    );
  }

  requestProgress(): void {
    this.#requests.push(() => {
      const all = [...this.watchers.values()];
      if (all.every(({ next, start }) => next > this.#revision && start <= this.#revision))
        this.#events.push(this.#response({ watchId: -1 }));
    });
  }

  /** Takes one random step, which may produce a response. */
  step(random: Random): WatchResponse | undefined {
    const roll = random.next();
    if (roll < 0.2) this.#requests.shift()?.();
    else if (roll < 0.35) for (const id of this.watchers.keys()) random.next() < 0.7 && this.#read(id);
    else if (roll < 0.6) {
      const response = this.#control.shift();
      const watcher = this.watchers.get(response?.watchId ?? 0);
      if (watcher !== undefined) watcher.isAcknowledged = true;
      return response;
    } else if (this.watchers.get(this.#events[0]?.watchId ?? 0)?.isAcknowledged !== false)
      return this.#events.shift();
    return undefined;
  }

  #read(watchId: number): void {
    const watcher = this.watchers.get(watchId) ?? assert.fail();
    const { keys, compacted } = this.#history;
    if (watcher.next < compacted) {
      this.#events.push(WatchResponse.fromPartial({ watchId, canceled: true, compactRevision: compacted }));
      watcher.next = Number.POSITIVE_INFINITY;
    }
    const events = [];
    for (let count = 0; count < 4 && watcher.next <= this.#revision; count++, watcher.next++)
      if (keys[watcher.next] === watcher.key)
        events.push(...Array(2).fill({ kv: { modRevision: watcher.next } }));
    if (events.length === 0) return;
    this.#events.push(
      this.#response({ watchId, events: events.slice(0, -1), fragment: true }),
      this.#response({ watchId, events: events.slice(-1) }),
    );
  }

  #response(fields: object): WatchResponse {
    return WatchResponse.fromPartial({ header: { revision: this.#revision }, ...fields });
  }
}

class Client implements Subscriber {
  readonly request: WatchCreateRequest;
  next: number;
  broadcast: Subscriber["broadcast"];
  start: number;
  readonly got: number[] = [];
  hasEnded = false;

  constructor(key: string, start: number) {
    this.request = WatchCreateRequest.fromPartial({ key: Buffer.from(key), fragment: true });
    this.next = this.start = start;
  }

  onCreated({ header }: WatchResponse): void {
    this.start ||= (header?.revision ?? 0) + 1;
  }

  onEvents(pieces: readonly WatchResponse[]): void {
    const revisions = pieces.flatMap(({ events }) => events.map(({ kv }) => kv?.modRevision ?? 0));
    this.got.push(...revisions.filter((revision) => revision >= this.next));
  }

  onProgress(): void {
    assert.fail("this member tells no single watcher of its progress");
  }

  onEnded({ compactRevision }: WatchResponse): void {
    assert.ok(this.next < compactRevision, "a watcher ends only if it needs what is compacted");
    this.hasEnded = true;
  }
}

function runSeed(seed: number): void {
  const random = seededRandom(seed);
  const below = (count: number) => Math.floor(random.next() * count);
  const history: History = { keys: ["", ""], compacted: 0 };
  const broadcasts = new WatchBroadcasts(3);
  const clients: Client[] = [];
  let member = new Member(history);
  const step = () => {
    const response = member.step(random);
    if (response !== undefined) broadcasts.accept(response);
  };
  broadcasts.connect(member);
  for (let turn = 0; turn < 800; turn++) {
    const [roll, revision] = [random.next(), history.keys.length - 1];
    const some = clients[below(clients.length)];
    if (roll < 0.06) history.keys.push(KEYS[below(2)] ?? "");
    else if (roll < 0.085) {
      clients.push(new Client(KEYS[below(3)] ?? "", below(2) * (1 + below(revision + 5))));
      broadcasts.add(clients.at(-1) ?? assert.fail());
    } else if (roll < 0.1 && some?.hasEnded === false) {
      // Detach or reattach the subscriber, as happens to a slow client.
      if (some.broadcast === undefined) broadcasts.add(some);
      else broadcasts.remove(some);
    } else if (roll < 0.14) broadcasts.requestProgress();
    else if (roll < 0.145) broadcasts.restartFutureWatchers();
    else if (roll < 0.147) history.compacted = Math.max(history.compacted, below(revision));
    else if (roll < 0.15) {
      broadcasts.disconnect();
      member = new Member(history);
      broadcasts.connect(member);
    } else step();
  }
  for (const client of clients)
    if (!client.hasEnded && client.broadcast === undefined) broadcasts.add(client);
  for (let round = 0; round < 5; round++) {
    history.keys.push("other");
    broadcasts.restartFutureWatchers();
    for (let turn = 0; turn < 500; turn++) step();
    broadcasts.requestProgress();
    for (let turn = 0; turn < 100; turn++) step();
  }
  for (const { request, start, got, next, hasEnded } of clients) {
    const isWanted = (key: string, revision: number) =>
      key === `${request.key}` && revision >= start && !(hasEnded && revision >= next);
    assert.deepEqual(
      got,
      history.keys.flatMap((key, revision) => (isWanted(key, revision) ? [revision, revision] : [])),
      `seed ${seed}`,
    );
  }
  const kinds = new Set(clients.filter(({ hasEnded }) => !hasEnded).map(({ request }) => `${request.key}`));
  assert.deepEqual([broadcasts.size, member.watchers.size], [kinds.size, kinds.size], `seed ${seed}`);
}

test("WatchBroadcasts delivers each subscriber's events once and in order, and converges to one watcher per key [slow]", () => {
  for (let seed = 1; seed <= Number(process.env.FEEDS_SEEDS ?? 100); seed++) runSeed(seed);
});
