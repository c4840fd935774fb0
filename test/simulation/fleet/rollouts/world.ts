import type { Random } from "../../../../base/random.ts";
import { type Commit, History } from "../store/history.ts";
import { Dice } from "./dice.ts";
import type { Host, Surroundings } from "./host.ts";
import type { Intent } from "./rollout-invariants.ts";
import type { Terminal } from "./terminal.ts";
import { type Moment, settingsIn } from "./timeline.ts";
import { WorldClock } from "./world-clock.ts";

/** Most messages take a few milliseconds, and some so long that much happens meanwhile. */
const DELAY = { usualMsMax: 10, slowShare: 0.03, slowMsMax: 1_500 };
const LOST_ANSWER_SHARE = 0.03;

/** A fleet, its operators and its store, on one simulated clock. */
export class World implements Surroundings {
  readonly clock = new WorldClock();
  /** For the events. */
  readonly dice: Dice;
  readonly hosts: Host[] = [];
  readonly terminals = new Set<Terminal>();
  /** By their messages. */
  readonly intents = new Map<string, Intent>();
  readonly moments: Moment[] = [];
  /** What has happened, for the report of a failure. */
  readonly scenario: string[] = [];
  /** How often each thing has happened. A test sees by it that the invariants were put to work. */
  readonly counts = new Map<string, number>();
  /** Each may throw a Violation. */
  readonly judges: ((commit: Commit) => void)[] = [];
  backup = new History();
  /** No message is slow or lost any more. */
  isCalm = false;
  /** All hosts are back, and no entry kills an agent any more. */
  isMended = false;
  hasLostStore = false;
  /** When the store was last lost, or its last outage ends. */
  storeTroubleAtMs = Number.NEGATIVE_INFINITY;
  /** For the network and the product. So a seed has much the same events after a change of the product. */
  readonly #noise: Dice;
  #store = new History();
  #isStoreAway = false;
  #failure: unknown;

  constructor(seed: number) {
    this.dice = new Dice(seed);
    this.#noise = new Dice(this.dice.below(2 ** 32));
    this.replaceStore(this.#store);
    void this.#ageLeases();
  }

  get random(): Random {
    return this.#noise.random;
  }

  get store(): History {
    return this.#store;
  }

  get reachable(): History | undefined {
    return this.#isStoreAway ? undefined : this.#store;
  }

  get now(): Moment {
    return { history: this.#store, revision: this.#store.header.revision, atMs: this.clock.monotonicMs() };
  }

  replaceStore(history: History): void {
    this.#store = history;
    history.onCommit = (commit) => this.#committed(commit);
    this.moments.push(this.now);
    this.#checkLinks();
  }

  loseStore(successor: History): void {
    this.hasLostStore = true;
    this.storeTroubleAtMs = Math.max(this.storeTroubleAtMs, this.now.atMs);
    this.replaceStore(successor);
  }

  takeStoreAway(isAway: boolean): void {
    this.#isStoreAway = isAway;
    this.#checkLinks();
  }

  delayMs(): number {
    const isSlow = !this.isCalm && this.#noise.chance(DELAY.slowShare);
    return 1 + this.#noise.below(isSlow ? DELAY.slowMsMax : DELAY.usualMsMax);
  }

  losesAnswer(): boolean {
    return !this.isCalm && this.#noise.chance(LOST_ANSWER_SHARE);
  }

  tell(words: string): void {
    const { atMs, revision } = this.now;
    if (this.#failure === undefined) this.scenario.push(`${atMs / 1_000} s, revision ${revision}: ${words}`);
  }

  count(what: string): void {
    this.counts.set(what, (this.counts.get(what) ?? 0) + 1);
  }

  /** Does it later, while other events go on. */
  after(ms: number, act: () => void): void {
    this.clock
      .sleep(ms)
      .then(act)
      .catch((error) => this.failed(error));
  }

  /** Throws the first invariant that was broken. */
  async pass(ms: number): Promise<void> {
    await this.clock.advance(ms);
    if (this.#failure !== undefined) throw this.#failure;
  }

  failed(error: unknown): void {
    this.tell("an invariant is broken");
    this.#failure ??= error;
  }

  #committed(commit: Commit): void {
    if (settingsIn(commit).length > 0) this.moments.push(this.now);
    try {
      for (const judge of this.judges) judge(commit);
    } catch (error) {
      this.failed(error);
    }
  }

  #checkLinks(): void {
    for (const client of [...this.hosts, ...this.terminals]) client.checkLink();
  }

  async #ageLeases(): Promise<never> {
    for (;;) {
      await this.clock.sleep(1_000);
      this.reachable?.pass(1);
    }
  }
}
