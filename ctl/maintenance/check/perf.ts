import { sleepUnlessAborted, systemClock } from "../../../base/clock.ts";
import { ClientError } from "../../../store/client/client-error.ts";
import type { Session } from "../../cli/session.ts";
import { printedCause } from "../../printed-error.ts";
import { type CheckFlags, CheckRun } from "./check-run.ts";
import type { Load } from "./loads.ts";
import { Pace } from "./pace.ts";
import { showProgress } from "./progress.ts";
import { perfVerdict } from "./results.ts";
import type { Tally } from "./tally.ts";

const SIZES = { keyBytes: 256, valueBytes: 1024 };
/** Above this share of its time at work, logctl sends no more puts however fast the store is. */
const BUSY_SHARE_MAX = 0.9;

/** `check perf`. A signal ends it early: it then judges the puts so far. */
export async function checkPerf(session: Session, load: Load, flags: CheckFlags): Promise<void> {
  const run = await CheckRun.open(session, flags, { clients: load.clients, quote: "'" });
  const before = performance.eventLoopUtilization();
  const startMs = systemClock.monotonicMs();
  const tally = await putSteadily(session, run, { ...load, startMs });
  const verdict = perfVerdict(tally, { ...load, tookMs: systemClock.monotonicMs() - startMs });
  const wasBusy = performance.eventLoopUtilization(before).utilization > BUSY_SHARE_MAX;
  const revision = await run.deleteKeys().catch((error: unknown): undefined => {
    if (!(error instanceof ClientError)) throw error;
    session.io.out(`FAIL: Cleanup failed during key deletion: ERROR(${printedCause(error)})\n`);
  });
  if (revision !== undefined) await run.giveSpaceBack(revision);
  run.tell(verdict);
  if (wasBusy && !verdict.isFastEnough)
    session.io.err(
      "Warning: logctl itself was busy all the time, so the store may take more than it has sent\n",
    );
}

async function putSteadily(
  { io, signal }: Session,
  run: CheckRun,
  { startMs, seconds, writesPerSecond, clients }: Load & { readonly startMs: number },
): Promise<Tally> {
  using _progress = showProgress(io, seconds, () => Math.round((systemClock.monotonicMs() - startMs) / 1000));
  const pace = new Pace({ startMs, perSecond: writesPerSecond, backlog: clients });
  const next = async (): Promise<boolean> => {
    const nowMs = systemClock.monotonicMs();
    const dueMs = pace.take(nowMs);
    if (dueMs >= startMs + 1000 * seconds) return false;
    if (dueMs > nowMs) await sleepUnlessAborted(systemClock, dueMs - nowMs, { signal });
    return true;
  };
  return await run.put({ ...SIZES, next });
}
