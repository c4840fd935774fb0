import type { Abortable } from "../../base/async/abort.ts";
import type { Clock } from "../../base/async/clock.ts";
import { counted } from "../../base/text/format.ts";
import { mayHideLines } from "../../conf/diagnostics/problems.ts";
import type { Watermarks } from "../control/watermark/watermarks.ts";
import type { SinkRuntime } from "../runtime/sink-runtime.ts";
import { eachSegment } from "./delivered.ts";

/** How long the tasks get to note where their inputs end. A task with very many files pauses for long between two scans. */
const SCAN = { waitMs: 6_000, perFileMs: 1, pollMs: 100 } as const;

export interface DrainDeps {
  readonly sinks: readonly SinkRuntime[];
  readonly watermarks: Pick<Watermarks, "hurry" | "unscannedSince">;
  readonly clock: Clock;
}

/** Why deleting this machine would lose lines. Unlike the watermark, this counts unfinished lines, and those after the barrier. */
export async function whyNotDrained({
  sinks,
  watermarks,
  clock,
  signal,
}: DrainDeps & Abortable): Promise<string[]> {
  const statuses = () => sinks.flatMap(({ supervisor }) => supervisor.statuses);
  const waitMs = statuses().reduce<number>((sum, { files }) => sum + files * SCAN.perFileMs, SCAN.waitMs);
  const barrier = watermarks.hurry();
  do await clock.sleep(SCAN.pollMs, { signal });
  while (watermarks.unscannedSince(barrier).length > 0 && clock.monotonicMs() < barrier.monotonicMs + waitMs);
  const unscanned = new Set(watermarks.unscannedSince(barrier));
  const reasons = sinks
    .flatMap((runtime) => runtime.bufferedWithoutTask())
    .map(
      ({ path, bytes }) => `${path}: ${counted(bytes, "byte")} in the disk buffer, and no entry ships them`,
    );
  for (const { path, bytesBehind, oldestUnackedAgeMs, inputStats, problems } of statuses()) {
    const why = problems[0] === undefined ? "" : ` (${problems[0].message})`;
    const error = problems.find(mayHideLines);
    const messages = Math.ceil(inputStats?.entriesBehind ?? 0);
    if (bytesBehind > 0) reasons.push(`${path}: ${counted(bytesBehind, "byte")} not acknowledged${why}`);
    else if (messages > 0 || oldestUnackedAgeMs > 0)
      reasons.push(`${path}: messages are not acknowledged${why}`);
    // What the task cannot read is in no count.
    else if (error !== undefined) reasons.push(`${path}: ${error.message}`);
    else if (unscanned.has(path)) reasons.push(`${path}: its task has not finished a scan yet${why}`);
  }
  return reasons;
}

/** The sampled and skipped lines of the files that have a checkpoint. */
export async function countWithheld(runtime: SinkRuntime, options: Abortable): Promise<number> {
  const checkpoints = [...runtime.checkpoints.all()];
  let lines = checkpoints.reduce((sum, { account }) => sum + account.linesSampled + account.linesSkipped, 0);
  // An account begins anew with each file ID.
  const formerIds = new Set(checkpoints.flatMap(({ formerIds = [] }) => formerIds.map(({ id }) => id)));
  const isWanted = (id: string) => formerIds.has(id) && runtime.checkpoints.get(id) === undefined;
  if (formerIds.size > 0)
    await eachSegment(runtime, { ...options, isWanted }, ({ sampled = 0, skipped = 0 }) => {
      lines += sampled + skipped;
    });
  return lines;
}
