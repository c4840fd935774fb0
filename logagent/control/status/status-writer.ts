import { type Clock, untilGridMs } from "../../../base/async/clock.ts";
import { Wakeable } from "../../../base/async/wakeable.ts";
import { errorCode, errorMessage } from "../../../base/errors.ts";
import { InvariantError } from "../../../base/invariant.ts";
import type { Logger } from "../../../base/log/logger.ts";
import type { Random } from "../../../base/random.ts";
import type { AgentStatus } from "../../../conf/diagnostics/agent-status.ts";
import { untilBeatMs } from "../../../store/client/align.ts";
import type { StoreClient } from "../../../store/client/client.ts";
import { ignoreRefusal } from "../../../store/client/client-error.ts";
import type { LeaseKeeper } from "../../../store/client/lease-keeper.ts";
import { encodeStatus } from "./build-status.ts";
import { KeyHolder } from "./key-holder.ts";
import { LineRate } from "./line-rate.ts";
import { notableFigures } from "./notable-figures.ts";
import type { PreviousLease } from "./previous-lease.ts";
import { RivalKey } from "./rival-key.ts";
import { claimStatusKey } from "./status-key.ts";
import { WishedTurns } from "./wished-turns.ts";
import { WriteBudget } from "./write-budget.ts";

export interface StatusWriterDeps {
  readonly client: Pick<StoreClient, "txn" | "leaseRevoke" | "leaseTimeToLive">;
  readonly lease: Pick<LeaseKeeper, "held" | "id" | "reportLost">;
  readonly previousLease: Pick<PreviousLease, "read" | "write" | "wasOurs">;
  readonly key: string;
  readonly build: () => AgentStatus;
  readonly clock: Clock;
  readonly random: Random;
  readonly log: Logger;
}

/** After a change the tasks need a moment to find their files: the figures are written again when it has settled for so long. */
const SETTLE_MS = 1_000;
/** Figures that changed are written this often at most, and never by the whole fleet at once. */
const FIGURES_MS = 10_000;
const JITTER = 0.2;
/**
 * How many times in a row figures may follow each other by FIGURES_MS; a change of the config allows as many again. In the long run
 * notable figures are written once a minute, and the counters of an agent that is well every ten. With 10,000 agents that is 17 puts a
 * second, and 167 when all are in trouble. Each 10 s would be 1,000 a second, and more history in an hour than the store's quota holds.
 */
const BUDGETS = {
  notable: { burst: 6, refillMs: 60_000 },
  routine: { burst: 6, refillMs: 600_000 },
} as const;
/** Figures at which nothing changed are confirmed this often: 10,000 agents are 17 puts a second. */
const CONFIRM_MS = 600_000;
/** A flag that comes and goes costs no more than a write in this time. */
const FLAGS_MS = 10_000;
/** How often it looks for changes that nobody tells it of. */
const LOOK_MS = 5_000;
/**
 * A flag soon after a change of the config is what the gates of a rollout wait for. So for FLAGS_MS it looks this often, and writes the
 * first change of the flags at once.
 */
const ALERT_LOOK_MS = 1_000;
/** Between two tries while another agent holds the key, or the store refuses. */
const RETRY_MS = 5_000;

interface Written {
  readonly lease: bigint;
  readonly config: string;
  readonly flags: string;
  /** Everything but the time. */
  readonly figures: string;
  readonly notable: string;
  readonly atMs: number;
  /** The next figures, when they have changed. */
  readonly figuresAtMs: number;
}

/**
 * Keeps the status key: written at once when the config changes and again when that has settled, soon when a flag changes,
 * and every ten seconds while figures do, within a budget; always under the lease, so that the key is there for as long as
 * the agent lives. While another agent holds it, this one shows itself in a {@link RivalKey}.
 */
export class StatusWriter {
  readonly #deps: StatusWriterDeps;
  #written: Written | undefined;
  readonly #holder: KeyHolder;
  /** How often the store was reached anew. */
  #connections = 0;
  #previous: bigint | undefined;
  /** What the next life of the agent reads as its previous lease. */
  #noted: bigint | undefined;
  readonly #loop: Wakeable;
  #heldUntilMs = 0;
  #troubled = false;
  /** When the last change will have settled; undefined: its figures are written. */
  #settledAtMs: number | undefined;
  /** When figures that are due will be written, together with those of other agents. */
  #beatAtMs: number | undefined;
  #alertUntilMs = 0;
  readonly #rival: RivalKey;
  readonly #rate = new LineRate();
  readonly #turns: WishedTurns;
  readonly #budgets = {
    notable: new WriteBudget(BUDGETS.notable),
    routine: new WriteBudget(BUDGETS.routine),
  };

  constructor(deps: StatusWriterDeps) {
    this.#deps = deps;
    this.#loop = new Wakeable(deps.clock);
    this.#turns = new WishedTurns(deps.random);
    this.#holder = new KeyHolder(deps);
    this.#rival = new RivalKey({ client: deps.client, statusKey: deps.key, clock: deps.clock });
  }

  /** Another agent holds the key of our identity, and has shown that it lives. */
  get hasConflict(): boolean {
    return this.#holder.kind === "alive";
  }

  /** Another lease holds the key of our identity. Its agent may be dead. */
  get isKeyTaken(): boolean {
    return this.#holder.kind !== "none";
  }

  /** Its last write of the key has succeeded, under the lease that it holds now. */
  get holdsKey(): boolean {
    return !this.isKeyTaken && this.#written !== undefined && this.#written.lease === this.#deps.lease.id;
  }

  /** The config or the lease changed: looks after `delayMs`. A further change may bring that time forward, and never puts it off. */
  changed(delayMs = 0): void {
    const nowMs = this.#deps.clock.monotonicMs();
    const isHeld = this.#heldUntilMs > nowMs;
    this.#heldUntilMs = isHeld ? Math.min(this.#heldUntilMs, nowMs + delayMs) : nowMs + delayMs;
    this.#loop.wake();
  }

  /** A console asks for the status so often. Undefined: none does. */
  wished(everyMs: number | undefined): void {
    this.#turns.ask(everyMs, this.#deps.clock.monotonicMs());
    if (everyMs !== undefined) this.#loop.wake();
  }

  /** The store was reached anew. It may have been restored from a backup that has our lease and an old status. */
  doubt(): void {
    this.#connections += 1;
  }

  /** Works until the signal is aborted, then resolves. */
  async run(signal: AbortSignal): Promise<void> {
    this.#previous = await this.#deps.previousLease.read(this.#deps.key);
    while (!signal.aborted) {
      let waitMs = Math.ceil(this.#heldUntilMs - this.#deps.clock.monotonicMs());
      try {
        if (waitMs <= 0) waitMs = (await this.#writeIfDue(signal)) ? this.#untilNextLookMs() : RETRY_MS;
      } catch (error) {
        if (signal.aborted) return;
        if (error instanceof InvariantError) throw error;
        this.#trouble(error);
        waitMs = RETRY_MS;
      }
      await this.#loop.pause(waitMs, signal);
    }
  }

  /** False when another agent holds the key. */
  async #writeIfDue(signal: AbortSignal): Promise<boolean> {
    const { build, clock, random } = this.#deps;

    const lease = await this.#deps.lease.held({ signal });
    const status = build();
    const { asOf: _, ...figures } = status;
    const next = {
      lease,
      config: JSON.stringify(status.config),
      flags: JSON.stringify([status.flags, status.details, this.#connections]),
      figures: JSON.stringify(figures),
      notable: notableFigures(status),
    };
    const atMs = clock.monotonicMs();
    const isNews = this.#isNews(next, atMs);
    // The rate goes with each write, and is the reason for none.
    const linesPerSecond = this.#rate.look(status.totals.linesAcked, atMs);
    const isWished = this.#turns.take(atMs);
    if (!isNews && !this.#areFiguresDue(next, atMs) && !isWished) return true;
    if (next.config !== this.#written?.config)
      for (const budget of Object.values(this.#budgets)) budget.fill();
    if (!(await this.#write(encodeStatus({ ...status, linesPerSecond }), lease, signal))) return false;
    if (next.flags !== this.#written?.flags) this.#alertUntilMs = 0;
    if (this.#written && next.config !== this.#written.config) this.#alertUntilMs = atMs + FLAGS_MS;
    if (isNews) this.#settledAtMs = atMs + SETTLE_MS;
    const figuresAtMs = atMs + FIGURES_MS * (1 + JITTER * random.next());
    this.#beatAtMs = undefined;
    this.#written = { ...next, atMs, figuresAtMs };
    return true;
  }

  #areFiguresDue({ figures, notable }: Pick<Written, "figures" | "notable">, atMs: number): boolean {
    const written = this.#written;
    if (written === undefined) return true;
    const hasSettled = this.#untilSettledMs() <= 0;
    if (hasSettled) this.#settledAtMs = undefined;
    const haveChanged = figures !== written.figures;
    if (hasSettled && haveChanged) return true;
    if (this.#beatAtMs === undefined) {
      const budget = this.#budgets[notable === written.notable ? "routine" : "notable"];
      const isOld = atMs >= written.atMs + CONFIRM_MS;
      if (!isOld && !(haveChanged && atMs >= written.figuresAtMs && budget.tryTake(atMs))) return false;
      this.#beatAtMs = atMs + untilBeatMs(this.#deps.clock);
    }
    return atMs >= this.#beatAtMs;
  }

  /** A write that took long may end when what it told of has settled already. */
  #untilNextLookMs(): number {
    const { clock } = this.#deps;
    const beatMs = Math.ceil((this.#beatAtMs ?? Number.POSITIVE_INFINITY) - clock.monotonicMs());
    const lookMs = clock.monotonicMs() < this.#alertUntilMs ? ALERT_LOOK_MS : LOOK_MS;
    const turnMs = untilBeatMs(clock, this.#turns.dueAtMs - clock.monotonicMs());
    return Math.max(0, Math.min(untilGridMs(clock, lookMs), this.#untilSettledMs(), beatMs, turnMs));
  }

  #untilSettledMs(): number {
    return (this.#settledAtMs ?? Number.POSITIVE_INFINITY) - this.#deps.clock.monotonicMs();
  }

  #isNews(next: Pick<Written, "lease" | "config" | "flags">, atMs: number): boolean {
    const written = this.#written;
    if (written === undefined || next.lease !== written.lease || next.config !== written.config) return true;
    return next.flags !== written.flags && (atMs < this.#alertUntilMs || atMs - written.atMs >= FLAGS_MS);
  }

  async #write(value: Buffer, lease: bigint, signal: AbortSignal): Promise<boolean> {
    const { client, key, previousLease, build } = this.#deps;
    if (lease !== this.#noted) await previousLease.write(lease, key);
    this.#noted = lease;
    const wasOurs = (other: bigint) => previousLease.wasOurs(other);
    const isHeld = this.#written?.lease === lease && !this.isKeyTaken;
    const result = await claimStatusKey(client, { key, value, lease, isHeld, wasOurs, signal });
    await this.#holder.note(result, { wasHeld: isHeld, signal });
    this.#troubled = false;
    if (result.kind === "written") await this.#rival.remove({ signal });
    else await this.#rival.show(build, { lease, signal });
    await this.#revokePrevious({ lease, signal });
    return result.kind === "written";
  }

  /**
   * A crashed run may have left a rival key. And a clone's folder names the lease of an agent that lives: that agent has just lost its
   * status key, and learns of it this way.
   */
  async #revokePrevious({
    lease,
    signal,
  }: {
    readonly lease: bigint;
    readonly signal: AbortSignal;
  }): Promise<void> {
    if (this.#previous === undefined || this.#previous === lease) return;
    await this.#deps.client.leaseRevoke(this.#previous, { signal }).catch(ignoreRefusal);
    this.#previous = undefined;
  }

  #trouble(error: unknown): void {
    const { lease, log } = this.#deps;
    if (errorCode(error) === "LeaseNotFound" && lease.id !== undefined) lease.reportLost(lease.id);
    if (!this.#troubled) log.warn({ reason: errorMessage(error) }, "status not written, trying again");
    this.#troubled = true;
    // The store may have carried the write out. Then a return to the last config is news too.
    this.#written = undefined;
  }
}
