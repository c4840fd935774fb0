import assert from "node:assert/strict";
import { suite, test } from "node:test";
import type { Random } from "../../../../base/random.ts";
import type { Message } from "../../../../store/raft/types.ts";
import { seededRandom } from "../../../support/simulation/seeded-random.ts";
import { ClusterFixture, type Member } from "./cluster-fixture.ts";
import { put, withoutSync } from "./replica-fixture.ts";

const SEEDS = 24;
const ROUNDS = 60;
const CLIENTS = 4;

suite("ReadyLoop cluster under faults", () => {
  test("acknowledged writes are never lost or duplicated, and reads are linearizable [slow]", async () => {
    let [acknowledged, indeterminate, reads, snapshots] = [0, 0, 0, 0];
    for (let seed = 1; seed <= SEEDS; seed += 1) {
      const history = await History.run(seed);
      assert.equal(history.violation, undefined, `seed ${seed}: ${history.violation}`);
      acknowledged += history.acknowledged.length;
      indeterminate += history.indeterminate;
      reads += history.reads;
      snapshots += history.snapshots;
    }
    // Guard against a vacuous run: faults must have hit requests in flight.
    const counts = `${acknowledged} acknowledged, ${indeterminate} unsure, ${reads} reads, ${snapshots} snapshots`;
    assert.ok(acknowledged > 1000 && indeterminate > 100 && reads > 300 && snapshots > 10, counts);
  });

  test("the checker detects a member that acknowledges before syncing its log", async () => {
    assert.match(
      await firstViolation({ isSyncing: false }),
      /is gone|has failed|not within|deep-equal|Cannot read WAL/,
    );
  });

  test("the checker detects a read that skips the read index", async () => {
    assert.match(await firstViolation({ usesReadIndex: false }), /a read missed/);
  });
});

interface Mutation {
  readonly isSyncing?: boolean;
  readonly usesReadIndex?: boolean;
}

async function firstViolation(mutation: Mutation): Promise<string> {
  for (let seed = 1; seed <= 3 * SEEDS; seed += 1) {
    const { violation } = await History.run(seed, mutation);
    if (violation !== undefined) return violation;
  }
  return "no violation";
}

/** Runs load under crashes, partitions and leadership transfers, then heals the cluster and checks the result. */
class History {
  readonly acknowledged: string[] = [];
  readonly #proposed = new Set<string>();
  indeterminate = 0;
  reads = 0;
  snapshots = 0;
  violation: string | undefined;
  readonly #fixture: ClusterFixture;
  readonly #random: Random;
  readonly #mutation: Mutation;
  /** Shared by all calls. A call to a crashed member never settles. */
  readonly #callOptions = { signal: new AbortController().signal };
  readonly #calls = new Set<Promise<void>>();

  private constructor(fixture: ClusterFixture, seed: number, mutation: Mutation) {
    this.#fixture = fixture;
    this.#random = seededRandom(seed * 7919);
    this.#mutation = mutation;
  }

  static async run(seed: number, mutation: Mutation = {}): Promise<History> {
    const limits = {
      keptEntries: 3,
      flushBytes: 300,
      segmentBytes: 2048,
      writeBytes: 400,
      applyingBytes: 500,
      appendBytes: 300,
      inflightMessages: 4,
      requestTimeoutMs: 3000,
    };
    const fixture = await ClusterFixture.open({
      seed,
      limits,
      prepare: (member) => {
        if (mutation.isSyncing === false) member.wrapDisk = withoutSync;
      },
    });
    const history = new History(fixture, seed, mutation);
    try {
      await history.#run();
    } catch (error) {
      history.violation ??= String(error);
    }
    history.snapshots = fixture.network.snapshots;
    // Crash, because a clean shutdown may no longer be possible.
    for (const member of fixture.running) member.crash();
    return history;
  }

  async #run(): Promise<void> {
    const fixture = this.#fixture;
    for (let round = 0; round < ROUNDS && this.violation === undefined; round += 1) {
      for (let i = 0; i < CLIENTS; i += 1) this.#call();
      await fixture.run(10 + this.#below(120));
      await this.#fault();
      this.#checkFatal();
    }
    fixture.network.heal();
    fixture.network.filter = () => true;
    for (const member of fixture.members) if (!member.isRunning) await member.start();
    await fixture.elected();
    await fixture.result(Promise.all(this.#calls));
    this.#checkFatal();
    this.violation ??= this.#check(await fixture.settled());
  }

  async #fault(): Promise<void> {
    const fixture = this.#fixture;
    const member = this.#any(fixture.members);
    const roll = this.#random.next();
    if (roll < 0.12 && member.isRunning) member.crash();
    else if (roll < 0.3 && !member.isRunning) await member.start();
    else if (roll < 0.4) fixture.isolate(member);
    else if (roll < 0.46) fixture.network.cutOneWay(member.id, this.#any(fixture.members).id);
    else if (roll < 0.6) fixture.network.heal();
    else if (roll < 0.66)
      fixture.leader?.replica.transferLeader(member.id, this.#callOptions).catch(() => undefined);
    else if (roll < 0.72) this.#loseSome();
  }

  /** Randomly drops messages of one kind. */
  #loseSome(): void {
    const kinds: Message["kind"][] = [
      "append",
      "appendResponse",
      "heartbeat",
      "readIndex",
      "snapshot",
      "timeoutNow",
    ];
    const lost = this.#any(kinds);
    this.#fixture.network.filter = ({ kind }) => kind !== lost || this.#random.next() < 0.6;
  }

  #call(): void {
    const member = this.#any(this.#fixture.members);
    if (!member.isRunning) return;
    const call = this.#random.next() < 0.3 ? this.#read(member) : this.#put(member);
    // A crashed member never responds.
    const given = Promise.race([call, member.ended]).finally(() => this.#calls.delete(given));
    this.#calls.add(given);
  }

  async #put(member: Member): Promise<void> {
    const value = `v${this.#proposed.size}`.padEnd(20 + this.#below(100), ".");
    this.#proposed.add(value);
    try {
      await put(member.replica, value, this.#callOptions);
      this.acknowledged.push(value);
    } catch {
      this.indeterminate += 1;
    }
  }

  async #read(member: Member): Promise<void> {
    const { replica } = member;
    const before = this.acknowledged.length;
    try {
      if (this.#mutation.usesReadIndex !== false) await replica.readIndex(this.#callOptions);
    } catch {
      return;
    }
    this.reads += 1;
    const values = new Set(replica.state.values);
    const missed = this.acknowledged.slice(0, before).find((value) => !values.has(value));
    if (missed !== undefined) this.violation ??= `a read missed ${missed}`;
  }

  #checkFatal(): void {
    for (const { id, fatal, isRunning } of this.#fixture.members) {
      if (isRunning && fatal.length > 0) this.violation ??= `member ${id} has failed: ${fatal[0]}`;
    }
  }

  #check(values: readonly string[]): string | undefined {
    if (new Set(values).size !== values.length) return `a value is there twice: ${values}`;
    const unknown = values.find((value) => !this.#proposed.has(value));
    if (unknown !== undefined) return `${unknown} was never proposed`;
    const there = new Set(values);
    const lost = this.acknowledged.find((value) => !there.has(value));
    return lost === undefined ? undefined : `acknowledged ${lost} is gone`;
  }

  #any<T>(items: readonly T[]): T {
    return items[this.#below(items.length)] as T;
  }

  #below(limit: number): number {
    return Math.floor(this.#random.next() * limit);
  }
}
