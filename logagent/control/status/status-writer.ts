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

/** Tasks need a moment to find their files after a change, so the stats are written again after this delay. */
const SETTLE_MS = 1_000;
/** Minimum interval between writes of changed stats. Jitter spreads the fleet's writes. */
const FIGURES_MS = 10_000;
const JITTER = 0.2;
/**
 * Token buckets for stats writes; a config change refills them. In the long run, notable stats are written once a
 * minute, and a healthy agent's counters every ten minutes. For 10,000 agents that is 17 puts/s, or 167 if all have
 * problems. A write every 10 s would be 1,000 puts/s, and would exceed the store's quota within an hour.
 */
const BUDGETS = {
  notable: { burst: 6, refillMs: 60_000 },
  routine: { burst: 6, refillMs: 600_000 },
} as const;
/** Unchanged stats are rewritten this often. For 10,000 agents that is 17 puts/s. */
const CONFIRM_MS = 600_000;
/** A flapping flag causes at most one write per this interval. */
const FLAGS_MS = 10_000;
/** How often to poll for changes that come without a notification. */
const LOOK_MS = 5_000;
/**
 * Rollout gates watch for flags right after a config change. So for FLAGS_MS the writer polls this often, and writes
 * the first flag change immediately.
 */
const ALERT_LOOK_MS = 1_000;
/** Delay between attempts while another agent holds the key, or writes fail. */
const RETRY_MS = 5_000;

interface Written {
  readonly lease: bigint;
  readonly config: string;
  readonly flags: string;
  /** The whole status except its timestamp. */
  readonly figures: string;
  readonly notable: string;
  readonly atMs: number;
  /** The earliest time to write changed stats. */
  readonly figuresAtMs: number;
}

/**
 * Maintains the status key under the agent's lease. It writes immediately after a config change and again once that has
 * settled, soon after a flag change, and every ten seconds while stats change, within a budget. While another agent
 * holds the key, it writes a {@link RivalKey} instead.
 */
export class StatusWriter {
  readonly #deps: StatusWriterDeps;
  #written: Written | undefined;
  readonly #holder: KeyHolder;
  /** Number of reconnects to the store. */
  #connections = 0;
  #previous: bigint | undefined;
  /** The lease saved on disk for the next run. */
  #noted: bigint | undefined;
  readonly #loop: Wakeable;
  #heldUntilMs = 0;
  #troubled = false;
  /** When the last change will have settled. Undefined once that time has been handled. */
  #settledAtMs: number | undefined;
  /** When due stats will be written. It is aligned with other agents' writes. */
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

  /** Another agent holds our status key, and is known to be alive. */
  get hasConflict(): boolean {
    return this.#holder.kind === "alive";
  }

  /** Another lease holds our status key. Its agent may be dead. */
  get isKeyTaken(): boolean {
    return this.#holder.kind !== "none";
  }

  /** The last write succeeded, under the current lease. */
  get holdsKey(): boolean {
    return !this.isKeyTaken && this.#written !== undefined && this.#written.lease === this.#deps.lease.id;
  }

  /** Polls after `delayMs`, for a changed config or lease. A later call can shorten the delay, but not extend it. */
  changed(delayMs = 0): void {
    const nowMs = this.#deps.clock.monotonicMs();
    const isHeld = this.#heldUntilMs > nowMs;
    this.#heldUntilMs = isHeld ? Math.min(this.#heldUntilMs, nowMs + delayMs) : nowMs + delayMs;
    this.#loop.wake();
  }

  /** Sets the status interval that a console requests, or undefined if none does. */
  wished(everyMs: number | undefined): void {
    this.#turns.ask(everyMs, this.#deps.clock.monotonicMs());
    if (everyMs !== undefined) this.#loop.wake();
  }

  /** Forces a write: the store may have been restored from a backup that has our lease and an old status. */
  doubt(): void {
    this.#connections += 1;
  }

  /** Runs until the signal is aborted. */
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

  /** Returns false if another agent holds the key. */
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
    // The rate is included in every write, but never triggers one.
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

  /** Clamped to 0, because a slow write may outlast the settling delay. */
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
   * Removes any rival key that a crashed run left. On a cloned disk the lease belongs to a live agent, which learns
   * this way that it has lost its status key.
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
    // The write may have succeeded anyway, so a return to the previous config must be written too.
    this.#written = undefined;
  }
}
