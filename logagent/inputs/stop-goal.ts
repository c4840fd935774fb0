import { mayHideLines, type Problem } from "../../conf/diagnostics/problems.ts";

/**
 * What the tasks ship before the agent exits: everything that is on disk when they first see this object.
 *
 * - `restart`: the agent will run again on this disk. Unfinished records and rate-limited lines stay in their files.
 * - `final`: it won't. Unfinished records are shipped, and rate limits don't apply.
 * - `once`: as `final`, but rate limits delay lines. They skip none.
 */
export interface StopGoal {
  readonly kind: "restart" | "final" | "once";
  /** When reading ends, in monotonic milliseconds. */
  readonly untilMs: number;
}

/** How far a task is from its {@link StopGoal}. */
export interface Backlog {
  /** The bytes that are not acknowledged. Undefined until the task knows what is on disk. */
  readonly bytes: number | undefined;
  /** Whether waiting may bring the task closer. */
  readonly isPending: boolean;
  /** Why there may be lines that `bytes` doesn't count. */
  readonly errors: readonly Problem[];
}

export interface EntryBacklog extends Backlog {
  readonly path: string;
}

export const UNKNOWN_BACKLOG: Backlog = { bytes: undefined, isPending: true, errors: [] };

/** The backlog of a task that has not found its input yet. A task that fails to start is not waited for. */
export function startingBacklog(problems: readonly Problem[]): Backlog {
  const errors = problems.filter(mayHideLines);
  return { bytes: undefined, isPending: errors.length === 0, errors };
}

/** Whether the agent is about to exit, and no later run will ship what this one leaves. */
export function isLastRun(goal: StopGoal | undefined): boolean {
  return goal !== undefined && goal.kind !== "restart";
}
