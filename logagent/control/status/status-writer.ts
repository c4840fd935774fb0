import { type Clock, untilGridMs } from "../../../base/async/clock.ts";
import { Wakeable } from "../../../base/async/wakeable.ts";
import { errorCode, errorMessage } from "../../../base/errors.ts";
import { InvariantError } from "../../../base/invariant.ts";
import type { Logger } from "../../../base/log/logger.ts";
import type { Random } from "../../../base/random.ts";
import {
  type AgentStatus,
  KEEPS_UP_MS_MAX,
  type StatusTask,
} from "../../../conf/diagnostics/agent-status.ts";
import { untilAlignedMs } from "../../../store/client/align.ts";
import type { StoreClient } from "../../../store/client/client.ts";
import { ignoreRefusal } from "../../../store/client/client-error.ts";
import type { LeaseKeeper } from "../../../store/client/lease-keeper.ts";
import { encodeStatus } from "./build-status.ts";
import type { PreviousLease } from "./previous-lease.ts";
import { claimStatusKey, KeyHolder, RivalKey } from "./status-key.ts";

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
const STATS_MS = 10_000;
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
/** The start of a flood is notable, because `logctl plan --against` finds the busiest hosts by their statuses. Its end is not. */
const FLOOD = { factor: 4, bytesPerSecondMin: 100_000 } as const;
/** Unchanged stats are rewritten this often. For 10,000 agents that is 17 puts/s. */
const CONFIRM_MS = 600_000;
/** A flapping flag causes at most one write per this interval. */
const FLAGS_MS = 10_000;
/** How often to poll for changes that come without a notification. */
const POLL_MS = 5_000;
/**
 * Rollout gates watch for flags right after a config change. So for FLAGS_MS the writer polls this often, and writes
 * the first flag change immediately.
 */
const ALERT_POLL_MS = 1_000;
/** Delay between attempts while another agent holds the key, or writes fail. */
const RETRY_MS = 5_000;

interface Written {
  readonly lease: bigint;
  readonly config: string;
  readonly flags: string;
  /** The whole status except the times, which advance on an idle host too. */
  readonly stats: string;
  readonly notable: string;
  readonly byteRate: number;
  readonly atMs: number;
  /** The earliest time to write changed stats. */
  readonly statsAtMs: number;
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
  /** Leases to revoke: that of the previous run, and any that a restored store has brought back. */
  readonly #previous = new Set<bigint>();
  /** The lease saved on disk for the next run. */
  #savedLease: bigint | undefined;
  readonly #loop: Wakeable;
  #deferredUntilMs = 0;
  #isFailing = false;
  /** When the last change will have settled. Undefined once that time has been handled. */
  #settledAtMs: number | undefined;
  /** When due stats will be written. It is aligned with other agents' writes. */
  #alignedAtMs: number | undefined;
  #alertUntilMs = 0;
  /** When changed flags were last written. */
  #flagsAtMs = 0;
  readonly #rival: RivalKey;
  readonly #lineRate = new CounterRate();
  readonly #byteRate = new CounterRate();
  readonly #requested: RequestedSchedule;
  readonly #budgets = {
    notable: new TokenBucket(BUDGETS.notable),
    routine: new TokenBucket(BUDGETS.routine),
  };

  constructor(deps: StatusWriterDeps) {
    this.#deps = deps;
    this.#loop = new Wakeable(deps.clock);
    this.#requested = new RequestedSchedule(deps.random);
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
    const isHeld = this.#deferredUntilMs > nowMs;
    this.#deferredUntilMs = isHeld ? Math.min(this.#deferredUntilMs, nowMs + delayMs) : nowMs + delayMs;
    this.#loop.wake();
  }

  /** Sets the status interval that a console requests, or undefined if none does. */
  setRequestedInterval(everyMs: number | undefined): void {
    this.#requested.setInterval(everyMs, this.#deps.clock.monotonicMs());
    if (everyMs !== undefined) this.#loop.wake();
  }

  /** Forces a write: the store may have been restored from a backup that has our lease and an old status. */
  reconnected(): void {
    this.#connections += 1;
  }

  async run(signal: AbortSignal): Promise<void> {
    const previous = await this.#deps.previousLease.read(this.#deps.key);
    if (previous !== undefined) this.#previous.add(previous);
    while (!signal.aborted) {
      let waitMs = Math.ceil(this.#deferredUntilMs - this.#deps.clock.monotonicMs());
      try {
        if (waitMs <= 0) waitMs = (await this.#writeIfDue(signal)) ? this.#untilNextPollMs() : RETRY_MS;
      } catch (error) {
        if (signal.aborted) return;
        if (error instanceof InvariantError) throw error;
        this.#writeFailed(error);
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
    const { asOf: _asOf, completeThrough: _through, ...stats } = status;
    const atMs = clock.monotonicMs();
    // The rates are included in every write, but don't count as a change.
    const rates = {
      linesPerSecond: this.#lineRate.sample(status.totals.linesAcked, atMs),
      bytesReadPerSecond: this.#byteRate.sample(status.totals.bytesRead, atMs),
    };
    const next = {
      lease,
      config: JSON.stringify(status.config),
      flags: JSON.stringify([status.flags, status.details, this.#connections]),
      stats: JSON.stringify(stats),
      notable: notableStats(status),
      byteRate: rates.bytesReadPerSecond ?? 0,
    };
    const isUrgent = this.#isUrgent(next, atMs);
    const isRequested = this.#requested.take(atMs);
    if (!isUrgent && !this.#areStatsDue(next, atMs) && !isRequested) return true;
    if (next.config !== this.#written?.config)
      for (const budget of Object.values(this.#budgets)) budget.fill();
    if (!(await this.#write(encodeStatus({ ...status, ...rates }), lease, signal))) return false;
    if (next.flags !== this.#written?.flags) [this.#alertUntilMs, this.#flagsAtMs] = [0, atMs];
    if (this.#written && next.config !== this.#written.config) this.#alertUntilMs = atMs + FLAGS_MS;
    if (isUrgent) this.#settledAtMs = atMs + SETTLE_MS;
    const statsAtMs = atMs + STATS_MS * (1 + JITTER * random.next());
    this.#alignedAtMs = undefined;
    this.#written = { ...next, atMs, statsAtMs };
    return true;
  }

  #areStatsDue(
    { stats, notable, byteRate }: Pick<Written, "stats" | "notable" | "byteRate">,
    atMs: number,
  ): boolean {
    const written = this.#written;
    if (written === undefined) return true;
    const hasSettled = this.#untilSettledMs() <= 0;
    if (hasSettled) this.#settledAtMs = undefined;
    const haveChanged = stats !== written.stats;
    if (hasSettled && haveChanged) return true;
    if (this.#alignedAtMs === undefined) {
      const isFlood = byteRate > Math.max(FLOOD.factor * written.byteRate, FLOOD.bytesPerSecondMin);
      const budget = this.#budgets[isFlood || notable !== written.notable ? "notable" : "routine"];
      const isOld = atMs >= written.atMs + CONFIRM_MS;
      if (!isOld && !(haveChanged && atMs >= written.statsAtMs && budget.tryTake(atMs))) return false;
      this.#alignedAtMs = atMs + untilAlignedMs(this.#deps.clock);
    }
    return atMs >= this.#alignedAtMs;
  }

  /** Clamped to 0, because a slow write may outlast the settling delay. */
  #untilNextPollMs(): number {
    const { clock } = this.#deps;
    const alignedMs = Math.ceil((this.#alignedAtMs ?? Number.POSITIVE_INFINITY) - clock.monotonicMs());
    const pollMs = clock.monotonicMs() < this.#alertUntilMs ? ALERT_POLL_MS : POLL_MS;
    const requestedMs = untilAlignedMs(clock, this.#requested.dueAtMs - clock.monotonicMs());
    return Math.max(0, Math.min(untilGridMs(clock, pollMs), this.#untilSettledMs(), alignedMs, requestedMs));
  }

  #untilSettledMs(): number {
    return (this.#settledAtMs ?? Number.POSITIVE_INFINITY) - this.#deps.clock.monotonicMs();
  }

  #isUrgent(next: Pick<Written, "lease" | "config" | "flags">, atMs: number): boolean {
    const written = this.#written;
    if (written === undefined || next.lease !== written.lease || next.config !== written.config) return true;
    return next.flags !== written.flags && (atMs < this.#alertUntilMs || atMs - this.#flagsAtMs >= FLAGS_MS);
  }

  async #write(value: Buffer, lease: bigint, signal: AbortSignal): Promise<boolean> {
    const { client, key, previousLease, build } = this.#deps;
    if (lease !== this.#savedLease) await previousLease.write(lease, key);
    this.#savedLease = lease;
    const wasOurs = (other: bigint) => {
      if (!previousLease.wasOurs(other)) return false;
      this.#previous.add(other);
      return true;
    };
    const isHeld = this.#written?.lease === lease && !this.isKeyTaken;
    const result = await claimStatusKey(client, { key, value, lease, isHeld, wasOurs, signal });
    await this.#holder.note(result, { wasHeld: isHeld, signal });
    this.#isFailing = false;
    if (result.kind === "written") await this.#rival.remove({ signal });
    else await this.#rival.publish(build, { lease, signal });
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
    for (const previous of this.#previous) {
      if (previous !== lease) await this.#deps.client.leaseRevoke(previous, { signal }).catch(ignoreRefusal);
      this.#previous.delete(previous);
    }
  }

  #writeFailed(error: unknown): void {
    const { lease, log } = this.#deps;
    if (errorCode(error) === "LeaseNotFound" && lease.id !== undefined) lease.reportLost(lease.id);
    if (!this.#isFailing) log.warn({ reason: errorMessage(error) }, "status not written, trying again");
    this.#isFailing = true;
    // The write may have succeeded anyway, so a return to the previous config must be written too.
    this.#written = undefined;
  }
}

/** Even an agent that keeps up has this much in flight. */
const NORMAL_LAG = { bytesBehind: 256 * 1024, oldestUnackedAgeMs: KEEPS_UP_MS_MAX } as const;

/** Serializes the stats that an operator or a gate acts on. The result is constant while the agent ships normally. */
function notableStats({ totals, worst, losses, parseFailures }: AgentStatus): string {
  const { tasks, bytesLost, lossesUnknown, sinkErrors } = totals;
  const lag = isBehind(totals) && [totals.bytesBehind, totals.oldestUnackedAgeMs];
  // A healthy task may have this note for ever, so only the note is news, and not the task's counters.
  const notesOf = ({ problemDetails = [] }: AgentStatus["worst"][number]) =>
    problemDetails.filter(({ code }) => code === "binary-files-skipped");
  const unhealthy = worst.filter(
    (task) =>
      task.problems.length > notesOf(task).length || task.state === "waiting for file" || isBehind(task),
  );
  // The magnitude of the count and the rounded share, so that a steady trickle of failures is not news.
  const unparsed = parseFailures?.map(({ path, failures, records }) => [
    path,
    Math.floor(Math.log2(failures)),
    Math.round((100 * failures) / records),
  ]);
  const withheld = [totals.linesSampled, totals.linesSkipped].map((lines = 0) =>
    Math.floor(Math.log2(1 + lines)),
  );
  return JSON.stringify([
    tasks,
    bytesLost,
    lossesUnknown,
    sinkErrors,
    lag,
    unhealthy,
    worst.flatMap(notesOf).length,
    losses,
    unparsed,
    withheld,
  ]);
}

function isBehind({
  bytesBehind,
  oldestUnackedAgeMs = 0,
}: Pick<StatusTask, keyof typeof NORMAL_LAG>): boolean {
  return bytesBehind > NORMAL_LAG.bytesBehind || oldestUnackedAgeMs > NORMAL_LAG.oldestUnackedAgeMs;
}

/** The rate covers the last one to two of these windows. */
const RATE_WINDOW_MS = 10_000;
/** A shorter window gives no meaningful rate. */
const RATE_WINDOW_MIN_MS = 500;

interface Sample {
  readonly total: number;
  readonly atMs: number;
}

/** Derives a recent rate from occasional samples of a counter. */
export class CounterRate {
  #count: number | undefined;
  /** Monotonic, unlike the sampled count, which drops when a task ends. */
  #total = 0;
  #older: Sample | undefined;
  #newer: Sample | undefined;

  /** Returns the rate per second to three significant digits, or undefined if it is too early. */
  sample(count: number, atMs: number): number | undefined {
    this.#total += Math.max(0, count - (this.#count ?? count));
    this.#count = count;
    const now = { total: this.#total, atMs };
    if (this.#newer === undefined || atMs - this.#newer.atMs >= RATE_WINDOW_MS)
      [this.#older, this.#newer] = [this.#newer, now];
    const from = this.#older ?? this.#newer;
    if (atMs - from.atMs < RATE_WINDOW_MIN_MS) return undefined;
    return Number((((now.total - from.total) * 1000) / (atMs - from.atMs)).toPrecision(3));
  }
}

/**
 * Schedules the status writes that a console requests. Each agent picks a random phase once and keeps it, so the fleet
 * stays spread out even after a change made all agents write at once.
 */
export class RequestedSchedule {
  readonly #random: Random;
  #everyMs: number | undefined;
  #dueAtMs = Number.POSITIVE_INFINITY;

  constructor(random: Random) {
    this.#random = random;
  }

  /** Monotonic. Infinity if there is no request. */
  get dueAtMs(): number {
    return this.#dueAtMs;
  }

  /** Undefined cancels the request. */
  setInterval(everyMs: number | undefined, nowMs: number): void {
    if (everyMs === this.#everyMs) return;
    this.#everyMs = everyMs;
    this.#dueAtMs = everyMs === undefined ? Number.POSITIVE_INFINITY : nowMs + everyMs * this.#random.next();
  }

  /** Returns true once per interval. Missed intervals are skipped. */
  take(nowMs: number): boolean {
    if (this.#everyMs === undefined || nowMs < this.#dueAtMs) return false;
    this.#dueAtMs += this.#everyMs * (1 + Math.floor((nowMs - this.#dueAtMs) / this.#everyMs));
    return true;
  }
}

/** Holds up to `burst` tokens, and gains one every `refillMs`. Times are monotonic milliseconds. */
class TokenBucket {
  readonly #burst: number;
  readonly #refillMs: number;
  /** May be fractional. */
  #tokens: number;
  #countedAtMs = 0;

  constructor(options: { readonly burst: number; readonly refillMs: number }) {
    this.#burst = options.burst;
    this.#refillMs = options.refillMs;
    this.#tokens = options.burst;
  }

  tryTake(nowMs: number): boolean {
    this.#tokens = Math.min(this.#burst, this.#tokens + (nowMs - this.#countedAtMs) / this.#refillMs);
    this.#countedAtMs = nowMs;
    if (this.#tokens < 1) return false;
    this.#tokens -= 1;
    return true;
  }

  fill(): void {
    this.#tokens = this.#burst;
  }
}
