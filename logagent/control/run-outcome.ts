import { counted } from "../../base/text/format.ts";
import { LOSS_RECENT_MS } from "../../conf/diagnostics/agent-status.ts";
import { mayHideLines } from "../../conf/diagnostics/problems.ts";
import type { EntryBacklog, StopGoal } from "../inputs/stop-goal.ts";
import type { TaskCounts, TaskStatus } from "../inputs/task.ts";
import { isOpen } from "../state/losses/ledger.ts";
import { describeItem, type LedgerItem, mergeItems, totalBytes } from "../state/losses/ledger-item.ts";
import type { ConfigState } from "./status/config-state.ts";

export interface RunOutcome {
  readonly counts: TaskCounts;
  /** Empty if every line that was on disk has arrived, or was left out by a filter or by sampling, or is acknowledged. */
  readonly failures: readonly string[];
  /** What has not arrived, by cause. Counts of 0 are left out. */
  readonly leftOut: Readonly<Record<string, number>>;
  /** Set if the ledger has failed the run. Every retry counts the gaps since this time, however late it comes. */
  readonly failedSinceMs: number | undefined;
  /** The run ended with a final stop or `--once`, and has left no line behind. Some may be lost. */
  readonly isFinished: boolean;
  /** The run has left no line behind, whatever ended it. */
  readonly isDrained: boolean;
  /** What each entry has left behind. */
  readonly backlogs: readonly EntryBacklog[];
  /** The file entries that have found nothing. */
  readonly withoutFiles: readonly string[];
}

interface EndOfRun {
  readonly goal: StopGoal | undefined;
  readonly config: ConfigState;
  /** From just before the tasks stopped. */
  readonly tasks: readonly TaskStatus[];
  readonly backlogs: readonly EntryBacklog[];
  readonly counts: TaskCounts;
  readonly checkpointFailure: string | undefined;
  readonly ledger: RunLedger;
}

export interface RunLedger {
  readonly items: readonly LedgerItem[];
  /** A run answers for its own gaps, for those of the day before it, and for those that have failed an earlier run. */
  readonly startedAtMs: number;
  readonly failedSinceMs: number | undefined;
}

export function outcomeOf(end: EndOfRun): RunOutcome {
  const idle = end.tasks.filter(
    ({ path, files, bytesRead }) => path.startsWith("/") && files + bytesRead === 0,
  );
  const { items, startedAtMs, failedSinceMs } = end.ledger;
  const sinceMs = Math.min(startedAtMs - LOSS_RECENT_MS, failedSinceMs ?? startedAtMs);
  const isJob = end.goal !== undefined && end.goal.kind !== "restart";
  // Skipped lines are still on the disk, whatever their age.
  const missing = items.filter(({ fate, lastNoticedMs }) => fate === "skipped" || lastNoticedMs >= sinceMs);
  const open = mergeItems(missing.filter(isOpen), 0);
  return {
    counts: end.counts,
    backlogs: end.backlogs,
    isFinished: isJob && isDrained(end),
    isDrained: isDrained(end) && !open.some(({ fate }) => fate === "skipped"),
    failures: [...whyIncomplete(end), ...open.map(describeItem)],
    leftOut: leftOut(end, missing),
    failedSinceMs: open.length > 0 && (isJob || failedSinceMs !== undefined) ? sinceMs : undefined,
    withoutFiles: idle.map(({ path }) => path),
  };
}

function leftOut({ tasks, backlogs }: EndOfRun, missing: readonly LedgerItem[]): RunOutcome["leftOut"] {
  // With routes, the same lines have an item for each topic.
  const distinct = [
    ...new Map(
      missing
        .filter(isOpen)
        .map((item) => [item.source ? JSON.stringify([item.fate, item.source]) : item, item]),
    ).values(),
  ];
  const ofFate = (wanted: LedgerItem["fate"]) => distinct.filter(({ fate }) => fate === wanted);
  const counts = {
    filteredLines: tasks.reduce((sum, task) => sum + task.linesDropped, 0),
    sampledLines: tasks.reduce((sum, task) => sum + task.linesSampled, 0),
    owedBytes: totalBytes(backlogs),
    skippedBytes: totalBytes(ofFate("skipped")),
    rejectedBytes: totalBytes(ofFate("rejected")),
    deselectedBytes: totalBytes(ofFate("deselected")),
    lostBytes: totalBytes(ofFate("lost")),
    possibleLosses: ofFate("possibly-lost").length,
    acknowledgedGaps: missing.filter(({ acknowledged }) => acknowledged !== undefined).length,
  };
  return Object.fromEntries(Object.entries(counts).filter(([, count]) => count > 0));
}

function isDrained({ goal, config, tasks, backlogs }: EndOfRun): boolean {
  if (goal === undefined) return false;
  if (config.failed !== undefined || awaitsConfig(config, goal)) return false;
  // `--once` and a restart leave the lines that were written meanwhile, and a restart also leaves unfinished ones.
  if (goal.kind !== "final" && tasks.some(({ bytesBehind }) => bytesBehind > 0)) return false;
  return backlogs.every(({ bytes, errors }) => bytes === 0 && errors.length === 0);
}

function whyIncomplete({ goal, config, tasks, backlogs, checkpointFailure }: EndOfRun): string[] {
  return [
    configFailure(config, goal),
    ...backlogs.map((backlog) => backlogFailure(backlog, tasks)),
    checkpointFailure && `cannot write the checkpoints, so the next run repeats lines: ${checkpointFailure}`,
  ].filter((failure) => failure !== undefined);
}

/** `--once` also waits while it runs the last good config, because the store may have more entries. */
export function awaitsConfig(
  { applied, failed, storeIsOlder }: ConfigState,
  goal: StopGoal | undefined,
): boolean {
  if (failed !== undefined) return false;
  return applied === undefined || (goal?.kind === "once" && applied.origin === "disk" && !storeIsOlder);
}

function configFailure(config: ConfigState, goal: StopGoal | undefined): string | undefined {
  const { applied, failed, storeAway } = config;
  if (failed !== undefined) return `the collect config was rejected: ${failed.reason}`;
  if (awaitsConfig(config, goal))
    return `no current collect config: ${storeAway?.reason ?? "it was not loaded in time"}`;
  return applied?.entries === 0 ? "the collect config has no entries" : undefined;
}

function backlogFailure(
  { path, bytes, errors }: EntryBacklog,
  tasks: readonly TaskStatus[],
): string | undefined {
  if (bytes === 0) return errors[0] && `${path}: ${errors[0].message}`;
  const cause =
    errors[0] ?? tasks.flatMap((task) => (task.path === path ? task.problems : [])).find(mayHideLines);
  const amount =
    bytes === undefined
      ? "cannot tell whether all bytes are shipped"
      : `${counted(bytes, "byte")} not shipped`;
  return `${path}: ${amount}${cause === undefined ? "" : ` (${cause.message})`}`;
}
