import assert from "node:assert/strict";
import { suite, test } from "node:test";
import type { Disk } from "../../../../base/fs/disk.ts";
import type { Random } from "../../../../base/random.ts";
import type { ReadyLoop } from "../../../../store/replica/ready-loop.ts";
import { EMPTY_LIST, type ListImage, ListState } from "../../../support/raft/list-state.ts";
import { seededRandom } from "../../../support/simulation/seeded-random.ts";
import { put, ReplicaFixture, read, turns, withoutSync } from "./replica-fixture.ts";

const SEEDS = 60;
const RESTARTS = 6;

suite("ReadyLoop under power loss", () => {
  test("keeps every acknowledged proposal, in order and without duplicates, after a power loss at any point [slow]", async () => {
    let acknowledged = 0;
    let indeterminate = 0;
    for (let seed = 1; seed <= SEEDS; seed += 1) {
      const history = new History(seed);
      const violation = await history.run();
      assert.equal(violation, undefined, `seed ${seed}: ${violation}`);
      acknowledged += history.acknowledged;
      indeterminate += history.indeterminate;
    }
    // Guard against a vacuous run: power losses must have hit proposals in flight.
    assert.ok(
      acknowledged > 2000 && indeterminate > 200,
      `${acknowledged} acknowledged, ${indeterminate} unsure`,
    );
  });

  test("the checker detects acknowledgements before the sync", async () => {
    assert.match(await firstViolation(withoutSync), /acknowledged .* is gone|Cannot read WAL/);
  });

  test("the checker detects a log purge before the backend has flushed", async () => {
    assert.match(
      await firstViolation(
        (disk) => disk,
        (image) => new UnflushedList(image),
      ),
      /acknowledged .* is gone|Cannot read WAL/,
    );
  });

  test("the checker detects a missing folder sync", async () => {
    assert.match(
      await firstViolation((disk) => ({ ...disk, syncFolder: async () => undefined })),
      /acknowledged .* is gone|Cannot read WAL/,
    );
  });
});

async function firstViolation(
  wrapDisk: (disk: Disk) => Disk,
  state: (image: ListImage) => ListState = (image) => new ListState(image),
): Promise<string> {
  for (let seed = 1; seed <= SEEDS; seed += 1) {
    const violation = await new History(seed, wrapDisk, state).run();
    if (violation !== undefined) return violation;
  }
  return "no violation";
}

/** Restarts a replica on one disk under load, and records what its clients observed. */
class History {
  acknowledged = 0;
  indeterminate = 0;
  readonly #fixture: ReplicaFixture;
  readonly #random: Random;
  readonly #makeState: (image: ListImage) => ListState;
  /** Acknowledged values, in the order in which their proposals resolved. */
  #promised: string[] = [];
  readonly #proposed = new Set<string>();
  #image = EMPTY_LIST;
  #counter = 0;

  constructor(
    seed: number,
    wrapDisk: (disk: Disk) => Disk = (disk) => disk,
    makeState: (image: ListImage) => ListState = (image) => new ListState(image),
  ) {
    this.#fixture = new ReplicaFixture(seed);
    this.#fixture.wrapDisk = wrapDisk;
    this.#random = seededRandom(seed * 104_729);
    this.#makeState = makeState;
  }

  /** Returns a description of the first violation, if any. */
  async run(): Promise<string | undefined> {
    for (let restart = 0; restart < RESTARTS; restart += 1) {
      const state = this.#makeState(this.#image);
      // Retain no entries for followers, so that a premature purge loses data.
      const kept = { keptEntries: 0, keptBytes: 0 };
      const limits = { flushBytes: 2000, segmentBytes: 4096, applyingBytes: 1000, writeBytes: 1500, ...kept };
      if (restart > 0 && this.#random.next() < 0.3) this.#fixture.memory.powerOffAfter(this.#below(20));
      try {
        const replica = await this.#fixture.open({ state, limits });
        const violation = this.#check(state.values);
        if (violation !== undefined) return violation;
        this.#fixture.memory.powerOffAfter(this.#below(150));
        await this.#load(replica);
      } catch (error) {
        if (!this.#fixture.memory.isPowerOff) return String(error);
      }
      // The backend loses its unflushed state too.
      this.#image = state.image;
      this.#fixture.memory.crash({ random: this.#random });
    }
    return undefined;
  }

  #check(values: readonly string[]): string | undefined {
    if (new Set(values).size !== values.length) return `a value is there twice: ${values}`;
    const unknown = values.find((value) => !this.#proposed.has(value));
    if (unknown !== undefined) return `${unknown} was never proposed`;
    let at = -1;
    for (const value of this.#promised) {
      const found = values.indexOf(value);
      if (found === -1) return `acknowledged ${value} is gone`;
      if (found < at) return `acknowledged ${value} is out of order`;
      at = found;
    }
    return undefined;
  }

  /** Runs clients that propose and read until the power fails. */
  async #load(replica: ReadyLoop<ListState>): Promise<void> {
    const client = async () => {
      for (let i = 0; i < 12; i += 1) {
        await turns(this.#below(4));
        if (this.#random.next() < 0.2) this.#fixture.clock.advance(this.#below(120));
        await this.#call(replica);
      }
    };
    await Promise.allSettled(Array.from({ length: 6 }, client));
  }

  async #call(replica: ReadyLoop<ListState>): Promise<void> {
    if (this.#random.next() < 0.2) {
      const promisedBefore = [...this.#promised];
      await read(replica);
      const missing = promisedBefore.find((value) => !replica.state.values.includes(value));
      assert.equal(missing, undefined, "a linearizable read sees what was acknowledged before it");
      return;
    }
    this.#counter += 1;
    const value = `v${this.#counter}`.padEnd(this.#random.next() < 0.2 ? 1 + this.#below(1200) : 1, ".");
    this.#proposed.add(value);
    try {
      await put(replica, value);
      this.#promised.push(value);
      this.acknowledged += 1;
    } catch (error) {
      this.indeterminate += 1;
      throw error;
    }
  }

  #below(limit: number): number {
    return Math.floor(this.#random.next() * limit);
  }
}

/** A faulty backend that reports applied entries as flushed. */
class UnflushedList extends ListState {
  override get flushedIndex(): number {
    return this.appliedIndex;
  }

  override async flush(): Promise<void> {
    await turns(1);
  }
}
