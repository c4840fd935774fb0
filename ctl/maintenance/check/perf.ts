import { sleepUnlessAborted, systemClock } from "../../../base/async/clock.ts";
import { ClientError } from "../../../store/client/client-error.ts";
import type { Session } from "../../cli/session.ts";
import { printedCause } from "../../errors.ts";
import { type CheckFlags, CheckRun, showProgress } from "./check-run.ts";
import type { Load } from "./loads.ts";
import { type PutStats, perfVerdict } from "./results.ts";

const SIZES = { keyBytes: 256, valueBytes: 1024 };
/** Above this event loop utilization, logctl itself is the bottleneck. */
const BUSY_SHARE_MAX = 0.9;

/** `check perf`. If interrupted, it evaluates the puts so far. */
export async function checkPerf(session: Session, load: Load, flags: CheckFlags): Promise<void> {
  const run = await CheckRun.open(session, flags, { clients: load.clients, quote: "'" });
  const before = performance.eventLoopUtilization();
  const startMs = systemClock.monotonicMs();
  const stats = await putSteadily(session, run, { ...load, startMs });
  const verdict = perfVerdict(stats, { ...load, tookMs: systemClock.monotonicMs() - startMs });
  const wasBusy = performance.eventLoopUtilization(before).utilization > BUSY_SHARE_MAX;
  const revision = await run.deleteKeys().catch((error: unknown): undefined => {
    if (!(error instanceof ClientError)) throw error;
    session.io.out(`FAIL: Cleanup failed during key deletion: ERROR(${printedCause(error)})\n`);
  });
  if (revision !== undefined) await run.reclaimSpace(revision);
  run.report(verdict);
  if (wasBusy && !verdict.isFastEnough)
    session.io.err(
      "Warning: logctl was CPU-bound during the test, so the store may support a higher throughput\n",
    );
}

async function putSteadily(
  { io, signal }: Session,
  run: CheckRun,
  { startMs, seconds, writesPerSecond, clients }: Load & { readonly startMs: number },
): Promise<PutStats> {
  using _progress = showProgress(io, seconds, () => Math.round((systemClock.monotonicMs() - startMs) / 1000));
  const limiter = new RateLimiter({ startMs, perSecond: writesPerSecond, backlog: clients });
  const next = async (): Promise<boolean> => {
    const nowMs = systemClock.monotonicMs();
    const dueMs = limiter.take(nowMs);
    if (dueMs >= startMs + 1000 * seconds) return false;
    if (dueMs > nowMs) await sleepUnlessAborted(systemClock, dueMs - nowMs, { signal });
    return true;
  };
  return await run.put({ ...SIZES, next });
}

/** Schedules puts at a constant rate. Times are monotonic milliseconds. */
export class RateLimiter {
  readonly #gapMs: number;
  readonly #backlogMs: number;
  #nextMs: number;

  /** `backlog` limits how many overdue puts are still sent. After a longer stall the lost throughput isn't made up. */
  constructor(options: { readonly startMs: number; readonly perSecond: number; readonly backlog: number }) {
    this.#gapMs = 1000 / options.perSecond;
    this.#backlogMs = options.backlog * this.#gapMs;
    this.#nextMs = options.startMs;
  }

  /** Reserves the next slot and returns its time, which may be in the past. */
  take(nowMs: number): number {
    const dueMs = Math.max(this.#nextMs, nowMs - this.#backlogMs);
    this.#nextMs = dueMs + this.#gapMs;
    return dueMs;
  }
}
