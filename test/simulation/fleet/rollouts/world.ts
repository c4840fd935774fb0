import type { Random } from "../../../../base/random.ts";
import { type Commit, History } from "../store/history.ts";
import { Dice } from "./dice.ts";
import type { Host, Surroundings } from "./host.ts";
import type { Intent } from "./rollout-invariants.ts";
import type { Terminal } from "./terminal.ts";
import { type Moment, settingsIn } from "./timeline.ts";
import { WorldClock } from "./world-clock.ts";

/** Most messages take a few milliseconds. Some are slow enough for other events to interleave. */
const DELAY = { usualMsMax: 10, slowShare: 0.03, slowMsMax: 1_500 };
const LOST_ANSWER_SHARE = 0.03;

/** A fleet, its operators and its store, on one simulated clock. */
export class World implements Surroundings {
  readonly clock = new WorldClock();
  /** Drives the choice of events. */
  readonly dice: Dice;
  readonly hosts: Host[] = [];
  readonly terminals = new Set<Terminal>();
  /** Keyed by the change's message. */
  readonly intents = new Map<string, Intent>();
  readonly moments: Moment[] = [];
  /** The event log, for failure reports. */
  readonly scenario: string[] = [];
  /** How often each kind of event occurred. Tests use it to show that the invariants were exercised. */
  readonly counts = new Map<string, number>();
  /** Called for each commit. A checker may throw a Violation. */
  readonly judges: ((commit: Commit) => void)[] = [];
  backup = new History();
  /** Messages are no longer delayed or lost. */
  isCalm = false;
  /** All hosts are back online, and "deadly" entries no longer crash agents. */
  isMended = false;
  hasLostStore = false;
  /** When the store was last lost, or when its latest outage ends. */
  storeTroubleAtMs = Number.NEGATIVE_INFINITY;
  /** Drives the network and the product. It is separate so that product changes barely affect a seed's events. */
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

  /** Schedules `act` in virtual time. */
  after(ms: number, act: () => void): void {
    this.clock
      .sleep(ms)
      .then(act)
      .catch((error) => this.failed(error));
  }

  /** Advances the clock, then throws the first violation, if any. */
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
