import assert from "node:assert/strict";
import { suite, test } from "node:test";
import type { Random } from "../../../../base/random.ts";
import type { Entry, EntryId } from "../../../../store/raft/types.ts";
import type { OpenedWal, Wal } from "../../../../store/wal/wal.ts";
import { seededRandom } from "../../../support/simulation/seeded-random.ts";
import { entry, hardState, START, texts, WalFixture } from "./wal-fixture.ts";

const SEEDS = 250;
const RESTARTS = 8;

suite("Wal under power loss", () => {
  test("append(), purge() and open() match a model after a power loss at any point [slow]", async () => {
    let torn = 0;
    let interruptedOpens = 0;
    for (let seed = 1; seed <= SEEDS; seed += 1) {
      const model = new ModelRun(seed);
      await model.run();
      torn += model.tornFrames;
      interruptedOpens += model.interruptedOpens;
    }
    // Guard against a vacuous run: each case must have occurred.
    assert.ok(torn > 20, `${torn} torn frames`);
    assert.ok(interruptedOpens > 20, `${interruptedOpens} interrupted opens`);
  });
});

/** Restarts a process on one disk. The log must hold every acknowledged entry, and may hold the batch in flight. */
class ModelRun {
  interruptedOpens = 0;
  readonly #seed: number;
  readonly #fixture: WalFixture;
  readonly #random: Random;
  #acknowledged: readonly Entry[] = [];
  /** The acknowledged entries plus the batch in flight. */
  #maybe: readonly Entry[] | undefined;
  #flushed: EntryId = START;
  #term = 1;

  constructor(seed: number) {
    this.#seed = seed;
    this.#fixture = new WalFixture({ seed });
    this.#random = seededRandom(seed * 7919);
  }

  get tornFrames(): number {
    return this.#fixture.logged.length;
  }

  async run(): Promise<void> {
    for (let restart = 0; restart < RESTARTS; restart += 1) {
      if (this.#random.next() < 0.3) this.#fixture.disk.powerOffAfter(this.#below(14));
      const opened = await this.#open();
      if (opened !== undefined) {
        this.#check(opened, restart);
        this.#fixture.disk.powerOffAfter(this.#below(45));
        await this.#runUntilPowerLoss(opened.wal);
      }
      this.#fixture.disk.crash({ random: this.#random });
    }
  }

  async #open(): Promise<OpenedWal | undefined> {
    try {
      return await this.#fixture.open({ after: this.#flushed, segmentBytes: 4096 });
    } catch (error) {
      this.#requirePowerIsOff(error);
      this.interruptedOpens += 1;
      return undefined;
    }
  }

  #check(opened: OpenedWal, restart: number): void {
    const found = texts(opened.entries).join("\n");
    const behind = (entries: readonly Entry[]) =>
      texts(entries.filter(({ index }) => index > this.#flushed.index)).join("\n");
    const fits = [this.#acknowledged, this.#maybe].find(
      (model) => model !== undefined && behind(model) === found,
    );
    assert.ok(
      fits !== undefined,
      `seed ${this.#seed}, restart ${restart}: found\n${found}\nexpected\n${behind(this.#acknowledged)}`,
    );
    this.#acknowledged = fits;
    this.#maybe = undefined;
  }

  async #runUntilPowerLoss(wal: Wal): Promise<void> {
    try {
      for (let step = 0; step < 20; step += 1) {
        await this.#append(wal);
        if (this.#random.next() < 0.2) await this.#purge(wal);
      }
    } catch (error) {
      this.#requirePowerIsOff(error);
    }
  }

  async #append(wal: Wal): Promise<void> {
    const last = this.#acknowledged.at(-1)?.index ?? 0;
    const replaced = this.#random.next() < 0.2 ? this.#below(last - this.#flushed.index + 1) : 0;
    if (replaced > 0 || this.#random.next() < 0.2) this.#term += 1;
    const first = last + 1 - replaced;
    const count = this.#below(4) + (replaced > 0 ? 1 : 0);
    const entries = Array.from({ length: count }, (_, i) => entry(first + i, this.#term, this.#data()));
    this.#maybe =
      count === 0
        ? this.#acknowledged
        : [...this.#acknowledged.filter(({ index }) => index < first), ...entries];
    await wal.append({ hardState: hardState(this.#term), entries });
    this.#acknowledged = this.#maybe;
    this.#maybe = undefined;
  }

  async #purge(wal: Wal): Promise<void> {
    const behind = this.#acknowledged.filter(({ index }) => index > this.#flushed.index);
    const at = behind[this.#below(behind.length)];
    if (at !== undefined) this.#flushed = { index: at.index, term: at.term };
    await wal.purge(this.#flushed.index);
  }

  /** Short, or several sectors long. Sometimes all zeros, which resembles a torn write. */
  #data(): Buffer {
    const length = this.#below(this.#below(2) === 0 ? 3000 : 40);
    return Buffer.alloc(length, this.#below(4) === 0 ? 0 : 97 + this.#below(26));
  }

  #below(limit: number): number {
    return Math.floor(this.#random.next() * limit);
  }

  #requirePowerIsOff(error: unknown): void {
    assert.ok(this.#fixture.disk.isPowerOff, `seed ${this.#seed}: failed with the power on: ${error}`);
  }
}
