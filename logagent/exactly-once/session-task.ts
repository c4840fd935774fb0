import type { FileEntry } from "../../conf/collect/entry.ts";
import type { Problem } from "../../conf/diagnostics/problems.ts";
import type { FileProgress, RotatedFile } from "../../conf/fleet/tasks-query.ts";
import { type Barrier, NO_WATERMARK, type TaskWatermark } from "../inputs/barrier.ts";
import { initialStatus } from "../inputs/lazy-task.ts";
import { newTotals, type TailTotals } from "../inputs/shared/totals.ts";
import { type Backlog, UNKNOWN_BACKLOG } from "../inputs/stop-goal.ts";
import type { InputTask, TailDeps, TaskStatus } from "../inputs/task.ts";

/** A session as its tasks see it. */
export interface TaskSession {
  readonly sink: TailDeps["sink"];
  /** Aborted when no more of the session's deliveries will be acknowledged. */
  readonly ended: AbortSignal;
}

export interface SessionTaskDeps {
  readonly start: (sink: TailDeps["sink"]) => InputTask;
  /** Why no session is open. Undefined if one is open, or is opening without errors. */
  readonly whyWaiting: () => Problem | undefined;
  readonly onStopped: () => void;
}

const COUNTERS = Object.keys(newTotals()) as (keyof TailTotals)[];

/** The task of an exactly-once entry. It starts a new tail task per session, from the positions in the topic. */
export class SessionTask implements InputTask {
  readonly entry: FileEntry;
  readonly #deps: SessionTaskDeps;
  /** Totals of the tail tasks that have ended. */
  readonly #totals = newTotals();
  /** The matches of each `redact` rule in the tail tasks that have ended. */
  #redactions: readonly number[] | undefined;
  #running: { readonly task: InputTask; readonly session: TaskSession } | undefined;
  #stopped: Promise<void> | undefined;
  /** What the last tail task left behind at `stop`. */
  #remainder = UNKNOWN_BACKLOG;

  constructor(entry: FileEntry, deps: SessionTaskDeps) {
    this.entry = entry;
    this.#deps = deps;
  }

  get status(): TaskStatus {
    const status = { ...(this.#running?.task.status ?? initialStatus(this.entry)) };
    for (const counter of COUNTERS) status[counter] += this.#totals[counter];
    if (status.redactions !== undefined)
      status.redactions = status.redactions.map(({ rule, matches }, index) => ({
        rule,
        matches: matches + (this.#redactions?.[index] ?? 0),
      }));
    if (this.#stopped !== undefined) return { ...status, state: "stopped" };
    const why = this.#deps.whyWaiting();
    if (why === undefined) return status;
    return {
      ...status,
      state: "waiting",
      problems: [why, ...status.problems.filter(({ message }) => message !== why.message)],
    };
  }

  /** Undefined until `stop` is called. */
  get stopped(): Promise<void> | undefined {
    return this.#stopped;
  }

  files(): readonly FileProgress[] {
    return this.#running?.task.files?.() ?? [];
  }

  rotatedFiles(): readonly RotatedFile[] {
    return this.#running?.task.rotatedFiles?.() ?? [];
  }

  catchUp(): Backlog {
    const backlog = this.#running?.task.catchUp() ?? this.#remainder;
    if (this.#running?.session.ended.aborted !== true) return backlog;
    // Without a session, the checkpoints may be stale. Only the positions can show that nothing is left.
    return { ...backlog, bytes: backlog.bytes || undefined, isPending: true };
  }

  watermark(newest: Barrier): TaskWatermark {
    if (this.#running === undefined || this.#running.session.ended.aborted) return NO_WATERMARK;
    return this.#running.task.watermark?.(newest) ?? NO_WATERMARK;
  }

  /** Call this after the session's positions are in the checkpoints. Does nothing if a tail task is running. */
  join(session: TaskSession): void {
    if (this.#stopped === undefined) this.#running ??= { task: this.#deps.start(session.sink), session };
  }

  /** Call this after the session has ended. Resolves when its tail task no longer touches the checkpoints. */
  leave(): Promise<void> {
    return this.#end({ drain: false, signal: AbortSignal.abort() });
  }

  stop(options: { readonly drain: boolean; readonly signal: AbortSignal }): Promise<void> {
    this.#stopped ??= this.#end(options).finally(this.#deps.onStopped);
    return this.#stopped;
  }

  async #end({ drain, signal }: { readonly drain: boolean; readonly signal: AbortSignal }): Promise<void> {
    const running = this.#running;
    if (running === undefined) return;
    const { task, session } = running;
    await task.stop({
      drain: drain && !session.ended.aborted,
      signal: AbortSignal.any([signal, session.ended]),
    });
    if (this.#running !== running) return;
    if (this.#stopped !== undefined) this.#remainder = this.catchUp();
    const { status } = task;
    for (const counter of COUNTERS) this.#totals[counter] += status[counter];
    this.#redactions = this.status.redactions?.map(({ matches }) => matches);
    this.#running = undefined;
  }
}
