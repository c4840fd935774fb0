import { counted } from "../../base/text/format.ts";
import { mayHideLines } from "../../conf/diagnostics/problems.ts";
import type { EntryBacklog, StopGoal } from "../inputs/stop-goal.ts";
import type { TaskCounts, TaskStatus } from "../inputs/task.ts";
import type { ConfigState } from "./status/config-state.ts";

export interface RunOutcome {
  readonly counts: TaskCounts;
  /** Empty if every line that was on disk has arrived, or was left out by a filter or by sampling. */
  readonly failures: readonly string[];
  /** The run ended with a final stop or `--once`, and has left no line behind. Some may be lost. */
  readonly isFinished: boolean;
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
}

export function outcomeOf(end: EndOfRun): RunOutcome {
  const idle = end.tasks.filter(
    ({ path, files, bytesRead }) => path.startsWith("/") && files + bytesRead === 0,
  );
  return {
    counts: end.counts,
    backlogs: end.backlogs,
    isFinished: isFinished(end),
    failures: whyIncomplete(end),
    withoutFiles: idle.map(({ path }) => path),
  };
}

function isFinished({ goal, config, tasks, backlogs }: EndOfRun): boolean {
  if (goal === undefined || goal.kind === "restart") return false;
  if (config.failed !== undefined || awaitsConfig(config, goal)) return false;
  // `--once` succeeds although it leaves the lines that were written meanwhile.
  if (goal.kind === "once" && tasks.some(({ bytesBehind }) => bytesBehind > 0)) return false;
  return backlogs.every(({ bytes, errors }) => bytes === 0 && errors.length === 0);
}

function whyIncomplete({ goal, config, tasks, backlogs, counts, checkpointFailure }: EndOfRun): string[] {
  const missing: readonly (readonly [count: number, noun: string, outcome: string])[] = [
    [counts.bytesLost, "byte", "lost"],
    [counts.lossesUnknown - counts.copyTruncations, "gap", "of unknown size reported as a possible loss"],
    [counts.linesRejected, "line", "rejected by the sink"],
    [tasks.reduce((sum, task) => sum + task.linesSkipped, 0), "line", "skipped by a rate limit"],
  ];
  return [
    configFailure(config, goal),
    ...backlogs.map((backlog) => backlogFailure(backlog, tasks)),
    ...missing.map(([count, noun, outcome]) =>
      count > 0 ? `${counted(count, noun)} ${outcome}` : undefined,
    ),
    checkpointFailure && `cannot write the checkpoints, so the next run repeats lines: ${checkpointFailure}`,
  ].filter((failure) => failure !== undefined);
}

/** The bytes that are known to remain. */
export function bytesOf(backlogs: readonly EntryBacklog[]): number {
  return backlogs.reduce((sum, { bytes = 0 }) => sum + bytes, 0);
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
