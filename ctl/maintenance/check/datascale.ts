import { errorMessage } from "../../../base/errors.ts";
import type { Session } from "../../cli/session.ts";
import { type CheckFlags, CheckRun, showProgress } from "./check-run.ts";
import type { Load } from "./loads.ts";
import { RESIDENT_METRIC, residentBytes } from "./resident-bytes.ts";
import type { PutStats } from "./results.ts";
import { datascaleVerdict } from "./results.ts";

const SIZES = { keyBytes: 512, valueBytes: 512 };

/** `check datascale`. Deletes its keys even after a failure or a signal. */
export async function checkDatascale(session: Session, load: Load, flags: CheckFlags): Promise<void> {
  const run = await CheckRun.open(session, flags, { clients: load.clients, quote: "" });
  const before = await measure(session, run, "before");
  if (before === undefined) return;
  const pairs = `${load.keys} key-value pairs, ${SIZES.keyBytes + SIZES.valueBytes} bytes per key-value`;
  session.io.out(`Start data scale check for work load [${pairs}, ${load.clients} concurrent clients].\n`);
  const stats = await putAll(session, run, load);
  const after = await measure(session, run, "after");
  const revision = await run.deleteKeys();
  session.signal.throwIfAborted();
  if (after === undefined) return;
  await run.reclaimSpace(revision);
  run.report(datascaleVerdict(stats, after - before));
}

async function putAll({ io }: Session, run: CheckRun, { keys }: Load): Promise<PutStats> {
  let begun = 0;
  using _progress = showProgress(io, keys, () => begun);
  return await run.put({ ...SIZES, next: () => begun++ < keys });
}

/** Returns undefined after reporting a failure, or if interrupted. */
async function measure(
  session: Session,
  run: CheckRun,
  when: "before" | "after",
): Promise<number | undefined> {
  try {
    return await residentBytes(await session.clientOptions(), session);
  } catch (error) {
    if (session.signal.aborted && when === "before") throw error;
    if (session.signal.aborted) return undefined;
    const lines = [
      errorMessage(error),
      `FAIL: Could not read ${RESIDENT_METRIC} ${when} the put operations.`,
    ];
    run.report({ passes: false, lines });
    return undefined;
  }
}
