import assert from "node:assert/strict";
import { suite, test } from "node:test";
import type { Random } from "../../../../base/random.ts";
import type { WatchOutput } from "../../../../store/watch/types.ts";
import { seededRandom } from "../../../support/simulation/seeded-random.ts";
import { outputTexts, Received, type SpecText, specOf, WatchFixture, type Write } from "./watch-fixture.ts";

const SEEDS = 300;
const STEPS = 250;
/** Few keys, so that operations collide. Includes the lowest and the highest byte. */
const KEYS = ["\0", "a", "a\0", "a\xff", "b", "ba", "c", "\xff", "\xff\xff"];
const TO_THE_END = "\0";

suite("MvccWatchHub under random load", () => {
  test("each watcher gets the model's events exactly once, in order, in whole revisions [slow]", () => {
    const seen: Record<string, number> = {};
    for (let seed = 1; seed <= SEEDS; seed += 1) new ModelRun(seed, seen).run();
    // Guard against a vacuous run: each case must have occurred.
    for (const kind of ["events", "progress", "compacted", "refused", "previous", "previous compacted"]) {
      assert.ok((seen[kind] ?? 0) > 100, `${kind}: ${seen[kind]}`);
    }
  });
});

interface KeyState {
  readonly value: string;
  readonly created: number;
  readonly modified: number;
  readonly version: number;
}

/** A change in the model: the key's state before and after it. Undefined means that the key does not exist. */
interface ModelChange {
  readonly revision: number;
  readonly key: string;
  readonly after: KeyState | undefined;
  readonly before: KeyState | undefined;
}

/** A watcher and its position in the model. */
interface TrackedWatcher {
  readonly spec: SpecText;
  readonly received: Received;
  /** All events before this revision are known to have been delivered. */
  nextRevision: number;
  hasEnded: boolean;
}

class ModelRun {
  readonly #seed: number;
  readonly #seen: Record<string, number>;
  readonly #random: Random;
  readonly #fixture = new WatchFixture();
  readonly #state = new Map<string, KeyState>();
  readonly #changes: ModelChange[] = [];
  #watchers: TrackedWatcher[] = [];

  constructor(seed: number, seen: Record<string, number>) {
    this.#seed = seed;
    this.#seen = seen;
    this.#random = seededRandom(seed * 7919);
  }

  run(): void {
    for (let step = 0; step < STEPS; step += 1) {
      this.#act();
      this.#observe();
    }
    for (const { received } of this.#watchers) {
      received.room = Number.POSITIVE_INFINITY;
      received.watcher?.resume();
    }
    this.#fixture.catchUp();
    this.#observe();
    for (const tracked of this.#watchers) {
      if (!tracked.hasEnded) this.#requireComplete(tracked);
    }
  }

  #act(): void {
    const roll = this.#random.next();
    if (roll < 0.45) this.#write();
    else if (roll < 0.57) this.#watch();
    else if (roll < 0.6) this.#cancel();
    else if (roll < 0.75) this.#fixture.hub.catchUpStep();
    else if (roll < 0.85) this.#makeRoom();
    else if (roll < 0.92) this.#notifyProgress();
    else if (roll < 0.95) this.#compact();
    else this.#fixture.store.compactStep();
  }

  #write(): void {
    const revision = this.#fixture.store.revision + 1;
    const writes: Write[] = [];
    const touched = new Set<string>();
    const count = this.#random.next() < 0.6 ? 1 : this.#below(6);
    for (let i = 0; i < count; i += 1) {
      const key = this.#pick(KEYS);
      if (touched.has(key)) continue;
      if (this.#random.next() < 0.65) {
        const value = `${revision}`;
        writes.push({ put: key, value });
        touched.add(key);
        this.#modelPut(revision, key, value);
      } else {
        const end = this.#random.next() < 0.5 ? undefined : this.#pick(KEYS);
        const inside = (other: string) => (end === undefined ? other === key : other >= key && other < end);
        // A transaction does not touch a key twice.
        if ([...touched].some(inside)) continue;
        writes.push(end === undefined ? { delete: key } : { delete: key, end });
        for (const other of KEYS.filter(inside)) {
          touched.add(other);
          this.#modelDelete(revision, other);
        }
      }
    }
    this.#fixture.write(...writes);
    const changed = this.#changes.at(-1)?.revision === revision;
    assert.equal(this.#fixture.store.revision, changed ? revision : revision - 1, this.#at("revision"));
  }

  #modelPut(revision: number, key: string, value: string): void {
    const before = this.#state.get(key);
    const { created = revision, version = 0 } = before ?? {};
    const after = { value, created, modified: revision, version: version + 1 };
    this.#state.set(key, after);
    this.#changes.push({ revision, key, after, before });
  }

  #modelDelete(revision: number, key: string): void {
    const before = this.#state.get(key);
    if (before === undefined) return;
    this.#state.delete(key);
    this.#changes.push({ revision, key, after: undefined, before });
  }

  #watch(): void {
    const { revision } = this.#fixture.store;
    const key = this.#pick(KEYS);
    const ends = [undefined, TO_THE_END, ...KEYS.filter((end) => end > key)];
    const end = this.#pick(ends);
    const startRevision = this.#startRevision();
    const spec: SpecText = {
      key,
      ...(end === undefined ? {} : { end }),
      startRevision,
      prevKv: this.#random.next() < 0.5,
      noPut: this.#random.next() < 0.15,
      noDelete: this.#random.next() < 0.15,
    };
    const received = new Received();
    if (this.#random.next() < 0.5) received.room = this.#below(4);
    const nextRevision = startRevision === 0 ? revision + 1 : startRevision;
    const tracked: TrackedWatcher = { spec, received, nextRevision, hasEnded: false };
    received.onOutput = (output) => this.#check(tracked, output);
    received.watcher = this.#fixture.hub.watch(specOf(spec), received);
    this.#watchers.push(tracked);
  }

  /** Picks 0 (now), the compact revision, or any revision, including future ones. */
  #startRevision(): number {
    const { compactRevision, revision } = this.#fixture.store;
    const roll = this.#random.next();
    if (roll < 0.3) return 0;
    return roll < 0.5 ? Math.max(0, compactRevision) : this.#below(revision + 8);
  }

  #cancel(): void {
    const tracked = this.#pick(this.#watchers);
    if (tracked === undefined) return;
    tracked.received.watcher?.cancel();
    tracked.hasEnded = true;
  }

  #makeRoom(): void {
    const tracked = this.#pick(this.#watchers);
    if (tracked === undefined) return;
    const { received } = tracked;
    received.room = this.#random.next() < 0.3 ? Number.POSITIVE_INFINITY : 1 + this.#below(3);
    received.watcher?.resume();
  }

  #notifyProgress(): void {
    const tracked = this.#pick(this.#watchers);
    const isSent = tracked?.received.watcher?.notifyProgress();
    if (isSent === true)
      assert.ok(tracked?.received.synced, this.#at("progress is sent only to synced watchers"));
  }

  #compact(): void {
    const { compactRevision, revision } = this.#fixture.store;
    const target = compactRevision + 1 + this.#below(revision - compactRevision);
    if (target > 0 && target <= revision) this.#fixture.store.compact(target);
  }

  /** Checks each watcher's synced flag and the hub's counts. */
  #observe(): void {
    const { revision } = this.#fixture.store;
    this.#watchers = this.#watchers.filter(({ hasEnded }) => !hasEnded);
    let synced = 0;
    for (const tracked of this.#watchers) {
      const isInFuture = (tracked.spec.startRevision ?? 0) > revision;
      if (tracked.received.synced) this.#requireComplete(tracked);
      if (tracked.received.synced || isInFuture) synced += 1;
      assert.ok(!(tracked.received.synced && isInFuture), this.#at("a watcher of the future is not synced"));
      this.#count("refused", tracked.received.refusals);
      tracked.received.refusals = 0;
    }
    const { counts } = this.#fixture.hub;
    assert.equal(counts.synced, synced, this.#at("synced watchers"));
    const total = counts.synced + counts.unsynced + counts.slow;
    assert.equal(total, this.#watchers.length, this.#at("watchers"));
  }

  /** Checks an output on delivery, because the expected events depend on the current compact revision. */
  #check(tracked: TrackedWatcher, output: WatchOutput): void {
    const { compactRevision, revision } = this.#fixture.store;
    assert.ok(!tracked.hasEnded, this.#at(`${output.kind} after the end`));
    this.#count(output.kind, 1);
    switch (output.kind) {
      case "events": {
        const last = output.batches.at(-1)?.revision ?? 0;
        for (const [i, batch] of output.batches.entries()) {
          const before: number = output.batches[i - 1]?.revision ?? 0;
          assert.ok(batch.revision > before, this.#at("one batch for a revision, in order"));
        }
        const expected = this.#eventsBetween(tracked.spec, tracked.nextRevision, last);
        assert.ok(expected.length > 0, this.#at(`events up to ${last} from ${tracked.nextRevision}`));
        assert.deepEqual(outputTexts(output), expected, this.#at(JSON.stringify(tracked.spec)));
        tracked.nextRevision = last + 1;
        break;
      }
      case "progress":
        assert.equal(output.revision, revision, this.#at("progress"));
        this.#requireComplete(tracked);
        break;
      case "compacted":
        assert.equal(output.compactRevision, compactRevision, this.#at("compacted"));
        assert.ok(
          compactRevision > tracked.nextRevision,
          this.#at("only a watcher that is behind is compacted"),
        );
        tracked.hasEnded = true;
        break;
      default:
        output satisfies never;
    }
  }

  /** Asserts that the watcher has every event up to the current revision. */
  #requireComplete(tracked: TrackedWatcher): void {
    const { revision } = this.#fixture.store;
    const missing = this.#eventsBetween(tracked.spec, tracked.nextRevision, revision);
    assert.deepEqual(missing, [], this.#at(`missed by ${JSON.stringify(tracked.spec)}`));
    tracked.nextRevision = Math.max(tracked.nextRevision, revision + 1);
  }

  #eventsBetween(spec: SpecText, from: number, through: number): readonly string[] {
    const { compactRevision } = this.#fixture.store;
    const texts: string[] = [];
    for (const change of this.#changes) {
      const { revision, after, before } = change;
      if (revision < from || revision > through || !isWanted(spec, change)) continue;
      const text = after === undefined ? `delete ${change.key}` : `put ${stateText(change.key, after)}`;
      const hasPrevious = spec.prevKv === true && before !== undefined;
      const keepsPrevious = hasPrevious && revision - 1 >= compactRevision;
      if (hasPrevious) this.#count(keepsPrevious ? "previous" : "previous compacted", 1);
      texts.push(`${revision} ${text}${keepsPrevious ? ` was ${stateText(change.key, before)}` : ""}`);
    }
    return texts;
  }

  #count(kind: string, times: number): void {
    this.#seen[kind] = (this.#seen[kind] ?? 0) + times;
  }

  #at(what: string): string {
    return `seed ${this.#seed}, revision ${this.#fixture.store.revision}: ${what}`;
  }

  #pick<T>(list: readonly T[]): T {
    return list[this.#below(list.length)] as T;
  }

  #below(limit: number): number {
    return Math.floor(this.#random.next() * limit);
  }
}

function isWanted({ key, end, noPut, noDelete }: SpecText, change: ModelChange): boolean {
  if (change.after === undefined ? noDelete : noPut) return false;
  if (end === undefined) return change.key === key;
  return change.key >= key && (end === TO_THE_END || change.key < end);
}

function stateText(key: string, { value, created, modified, version }: KeyState): string {
  return `${key}=${value} (${created}..${modified} v${version})`;
}
