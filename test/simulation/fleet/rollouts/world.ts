import type { Random } from "../../../../base/random.ts";
import { Rng } from "../../shared/rng.ts";
import { WorldClock } from "../../shared/world-clock.ts";
import { type Commit, History } from "../store/history.ts";
import type { Host } from "./host.ts";
import type { Fault } from "./lists.ts";
import { type Moment, settingsIn } from "./moments.ts";
import type { Terminal, TerminalEnvironment } from "./terminal.ts";

/** Most messages take a few milliseconds. Some are slow enough for other events to interleave. */
const DELAY = { usualMsMax: 10, slowShare: 0.03, slowMsMax: 1_500 };
const LOST_RESPONSE_RATE = 0.03;

/** A change that an operator requested. Its message is the terminal's name. */
export interface Intent {
  readonly edits: readonly {
    readonly key: string;
    readonly before: string | undefined;
    readonly after: string | undefined;
  }[];
  readonly isStepped: boolean;
  readonly fault: Fault | undefined;
  /** A change can have a second outcome after the store is restored from a backup. */
  readonly outcomes: Set<string>;
}

/** A fleet, its operators and its store, on one simulated clock. */
export class World implements TerminalEnvironment {
  readonly clock = new WorldClock();
  /** Drives the choice of events. */
  readonly rng: Rng;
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
  readonly checkers: ((commit: Commit) => void)[] = [];
  backup = new History();
  /** Messages are no longer delayed or lost. */
  isNetworkReliable = false;
  /** All hosts are back online, and "deadly" entries no longer crash agents. */
  isHealed = false;
  hasLostStore = false;
  /** When the store was last lost, or when its latest outage ends. */
  storeOutageEndMs = Number.NEGATIVE_INFINITY;
  /** Drives the network and the product. It is separate so that product changes barely affect a seed's events. */
  readonly #networkRng: Rng;
  #store = new History();
  #isStoreOffline = false;
  #failure: unknown;

  constructor(seed: number) {
    this.rng = new Rng(seed);
    this.#networkRng = new Rng(this.rng.below(2 ** 32));
    this.replaceStore(this.#store);
    void this.#ageLeases();
  }

  get random(): Random {
    return this.#networkRng.random;
  }

  get store(): History {
    return this.#store;
  }

  get reachable(): History | undefined {
    return this.#isStoreOffline ? undefined : this.#store;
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
    this.storeOutageEndMs = Math.max(this.storeOutageEndMs, this.now.atMs);
    this.replaceStore(successor);
  }

  setStoreOffline(isOffline: boolean): void {
    this.#isStoreOffline = isOffline;
    this.#checkLinks();
  }

  delayMs(): number {
    const isSlow = !this.isNetworkReliable && this.#networkRng.chance(DELAY.slowShare);
    return 1 + this.#networkRng.below(isSlow ? DELAY.slowMsMax : DELAY.usualMsMax);
  }

  losesResponse(): boolean {
    return !this.isNetworkReliable && this.#networkRng.chance(LOST_RESPONSE_RATE);
  }

  log(text: string): void {
    const { atMs, revision } = this.now;
    if (this.#failure === undefined) this.scenario.push(`${atMs / 1_000} s, revision ${revision}: ${text}`);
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
    this.log("an invariant is broken");
    this.#failure ??= error;
  }

  #committed(commit: Commit): void {
    if (settingsIn(commit).length > 0) this.moments.push(this.now);
    try {
      for (const checker of this.checkers) checker(commit);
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
