import type { Abortable } from "../../base/async/abort.ts";
import type { Clock } from "../../base/async/clock.ts";
import { counted } from "../../base/text/format.ts";
import { definitionOf, mayHideLines } from "../../conf/diagnostics/problems.ts";
import type { Watermarks } from "../control/watermark/watermarks.ts";
import type { SinkRuntime } from "../runtime/sink-runtime.ts";
import { isOpen } from "../state/losses/ledger.ts";
import { describeItem } from "../state/losses/ledger-item.ts";
import { eachSegment } from "./delivered.ts";

/** How long the tasks get to note where their inputs end. A task with very many files pauses for long between two scans. */
const SCAN = { waitMs: 6_000, perFileMs: 1, pollMs: 100 } as const;
const CAUSES_MAX = 20;
const ONLY_NEW_OR_UNFINISHED =
  "if nothing writes to the logs any more, a last line may lack its newline: stop the agent, and run logagent run --once";

export interface DrainDeps {
  readonly sinks: readonly SinkRuntime[];
  readonly watermarks: Pick<Watermarks, "hurry" | "measure" | "unscannedSince">;
  readonly clock: Clock;
}

/** Why deleting this machine would lose lines. Besides what the ledger owes, this counts unfinished lines, and those after the barrier. */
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
  const unacknowledged = statuses().flatMap(
    ({ path, bytesBehind, oldestUnackedAgeMs, inputStats, problems }) => {
      const why = problems[0] === undefined ? "" : ` (${problems[0].message})`;
      if (bytesBehind > 0) return `${path}: ${counted(bytesBehind, "byte")} not acknowledged${why}`;
      if ((inputStats?.entriesBehind ?? 0) > 0 || oldestUnackedAgeMs > 0)
        return `${path}: messages are not acknowledged${why}`;
      // What the task cannot read is in no count. A mere warning, which any pod can cause, must not block a scale-in.
      const error = problems.find((one) => mayHideLines(one) && definitionOf(one.code).severity === "error");
      return error === undefined ? [] : `${path}: ${error.message}`;
    },
  );
  const owed = watermarks
    .measure()
    .filter(({ throughMs }) => throughMs < barrier.wallMs)
    .slice(0, CAUSES_MAX);
  if (unacknowledged.length > 0)
    return owed.length > 0 ? unacknowledged : [...unacknowledged, ONLY_NEW_OR_UNFINISHED];
  // An archive may have these lines even after their checkpoint has expired.
  const onDisk = (sinks[0]?.ledger.gaps ?? []).filter((gap) => isOpen(gap) && gap.fate === "deselected");
  return [...new Set(owed.map(({ cause }) => cause())), ...onDisk.map(describeItem)];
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
