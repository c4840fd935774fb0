import type { Clock } from "../../base/async/clock.ts";
import { errorMessage } from "../../base/errors.ts";
import type { Logger } from "../../base/log/logger.ts";
import type { Entry } from "../../conf/collect/entry.ts";
import { initialStatus } from "../inputs/lazy-task.ts";
import { type EntryBacklog, UNKNOWN_BACKLOG } from "../inputs/stop-goal.ts";
import {
  addCounts,
  type DetachedWork,
  type InputTask,
  NO_COUNTS,
  type Sender,
  type Shipper,
  type TaskCounts,
  type TaskStatus,
} from "../inputs/task.ts";
import { diffEntries, isSameEntry } from "./diff.ts";

export interface SupervisorDeps {
  /** Returns immediately. The task retries its own errors. */
  readonly startTask: (entry: Entry, sender: Sender) => InputTask;
  /** The entries that this supervisor runs. By default, all. */
  readonly select?: (entries: readonly Entry[]) => readonly Entry[];
  /** Called with the full list before any task starts or stops. */
  readonly onConfig: (
    entries: readonly Entry[],
    selected: readonly Entry[],
    supervisor: Pick<Supervisor, "settled">,
  ) => void;
  /** Called at shutdown, after all tasks have stopped. */
  readonly onClosed?: () => Promise<void>;
  readonly detachedWork?: readonly DetachedWork[];
  /** How long a replaced or removed task may wait for acks. Unacknowledged data is resent later. */
  readonly drainMs: number;
  readonly clock: Clock;
  readonly log: Logger;
}

/** The desired and actual state of one entry path. */
interface Slot {
  /** Undefined if the entry was removed. */
  desired: Entry | undefined;
  /** Running or stopping. */
  task: InputTask | undefined;
  /** The identity that the task was started with. */
  sender?: Sender;
  stopping: Promise<void> | undefined;
}

/**
 * Reconciles the running tasks with the latest config. Each path converges independently, so a slow drain blocks no
 * other path, and configs that arrive meanwhile are coalesced. Tasks of unchanged entries keep running.
 */
export class Supervisor {
  readonly #deps: SupervisorDeps;
  readonly #detached: readonly DetachedWork[];
  readonly #slots = new Map<string, Slot>();
  readonly #abortDrains = new AbortController();
  #sender: Sender | undefined;
  #isClosed = false;
  #endedCounts = NO_COUNTS;

  constructor(deps: SupervisorDeps) {
    this.#deps = deps;
    this.#detached = deps.detachedWork ?? [];
  }

  /** Running and stopping tasks, in start order. */
  get tasks(): readonly InputTask[] {
    return [...this.#slots.values()].flatMap((slot) => (slot.task === undefined ? [] : [slot.task]));
  }

  /** The tasks, the detached work, and the entries that wait for their previous task to stop. */
  get shippers(): readonly Shipper[] {
    const waiting = [...this.#slots.values()].flatMap(({ desired: entry, stopping }) =>
      entry === undefined || stopping === undefined ? [] : { entry, status: initialStatus(entry) },
    );
    return [...this.tasks, ...waiting, ...this.#detached.flatMap((work) => work.shippers ?? [])];
  }

  /** The entry of the running or stopping task. */
  entryAt(path: string): Entry | undefined {
    return this.#slots.get(path)?.task?.entry;
  }

  /** Whether `shippers` may be incomplete. */
  get hasUnlistedWork(): boolean {
    return this.#detached.some((work) => work.shippers === undefined);
  }

  /** Includes detached work. */
  get statuses(): readonly TaskStatus[] {
    return [...this.tasks.map((task) => task.status), ...this.#detached.flatMap((work) => work.statuses)];
  }

  /** Counters of everything that is no longer in {@link Supervisor.statuses}. */
  get endedCounts(): TaskCounts {
    return this.#detached.reduce((sum, work) => addCounts(sum, work.endedCounts), this.#endedCounts);
  }

  /** The total since the agent started. */
  get linesAcked(): number {
    return this.statuses.reduce((sum, status) => sum + status.linesAcked, this.endedCounts.linesAcked);
  }

  /** Starts new tasks synchronously and begins stopping removed ones. A new `sender` restarts all. No-op once closed. */
  apply(all: readonly Entry[], sender: Sender): void {
    if (this.#isClosed) return;
    const entries = this.#deps.select?.(all) ?? all;
    const isOtherSender = sender !== this.#sender;
    this.#sender = sender;
    const desired = [...this.#slots.values()].flatMap((slot) => slot.desired ?? []);
    const diff = diffEntries(desired, entries);
    this.#deps.onConfig(all, entries, this);
    for (const work of this.#detached) work.setEntries(entries, sender, () => this.settled());
    for (const entry of diff.stop) this.#setDesired(entry.path, undefined);
    for (const { to } of diff.replace) this.#setDesired(to.path, to);
    for (const entry of diff.start) this.#setDesired(entry.path, entry);
    if (isOtherSender) for (const [path, slot] of this.#slots) this.#reconcile(path, slot);
    const counts = { start: diff.start.length, replace: diff.replace.length, stop: diff.stop.length };
    this.#deps.log.info({ ...counts, entries: entries.length }, "tasks changed");
  }

  /** Begins to stop every task. The next `apply()` starts them again. */
  stopAll(): void {
    for (const path of [...this.#slots.keys()]) this.#setDesired(path, undefined);
  }

  /** Call when the running machine was cloned, so that detached work stops using the original's IDs. */
  renewIds(): void {
    for (const work of this.#detached) work.renewIds();
  }

  /** Resolves when no task is stopping. */
  async settled(): Promise<void> {
    const stopping = [...this.#slots.values()].flatMap((slot) => slot.stopping ?? []);
    if (stopping.length === 0) return;
    await Promise.all(stopping);
    await this.settled();
  }

  /** See `InputTask`. */
  catchUp(): readonly EntryBacklog[] {
    const ofTasks = [...this.#slots].map(([path, { task, stopping }]) =>
      // The task that replaces one that is stopping has yet to start.
      task === undefined || stopping !== undefined ? { path, ...UNKNOWN_BACKLOG } : backlogOf(task),
    );
    return [...ofTasks, ...this.#detached.flatMap((work) => work.catchUp())];
  }

  /** Stops all tasks, draining until the signal is aborted. Resolves with what they have left behind. Idempotent. */
  async close(options: { readonly signal: AbortSignal }): Promise<readonly EntryBacklog[]> {
    const { tasks } = this;
    const detached = this.#detached.flatMap((work) => work.catchUp());
    this.#isClosed = true;
    const abortDrains = () => this.#abortDrains.abort(options.signal.reason);
    if (options.signal.aborted) abortDrains();
    options.signal.addEventListener("abort", abortDrains, { once: true });
    const detachedClosed = Promise.all(this.#detached.map((work) => work.close(options)));
    this.stopAll();
    await this.settled();
    await detachedClosed;
    options.signal.removeEventListener("abort", abortDrains);
    await this.#deps.onClosed?.();
    return [...tasks.map(backlogOf), ...detached];
  }

  #setDesired(path: string, desired: Entry | undefined): void {
    const slot = this.#slots.get(path) ?? { desired, task: undefined, stopping: undefined };
    this.#slots.set(path, slot);
    slot.desired = desired;
    this.#reconcile(path, slot);
  }

  #reconcile(path: string, slot: Slot): void {
    if (slot.stopping !== undefined) return;
    const { task, desired } = slot;
    if (task === undefined) {
      if (desired === undefined || this.#sender === undefined) this.#slots.delete(path);
      else {
        slot.sender = this.#sender;
        slot.task = this.#deps.startTask(desired, this.#sender);
      }
      return;
    }
    if (desired !== undefined && slot.sender === this.#sender && isSameEntry(task.entry, desired)) return;
    slot.stopping = this.#stop(task).finally(() => {
      slot.stopping = undefined;
      slot.task = undefined;
      this.#endedCounts = addCounts(this.#endedCounts, task.status);
      this.#reconcile(path, slot);
    });
  }

  async #stop(task: InputTask): Promise<void> {
    const { clock, drainMs, log } = this.#deps;
    const limit = new AbortController();
    const stopped = new AbortController();
    const signal = AbortSignal.any([limit.signal, this.#abortDrains.signal]);
    // At shutdown, one timeout covers all tasks.
    const timer = this.#isClosed
      ? undefined
      : clock.sleep(drainMs, { signal: stopped.signal }).then(
          () => {
            log.warn(
              { path: task.entry.path, drainMs },
              "timed out draining a task; unacknowledged lines will be resent",
            );
            limit.abort(new Error(`task not drained within ${drainMs} ms`));
          },
          () => undefined,
        );
    try {
      await task.stop({ drain: true, signal });
    } catch (error) {
      log.error({ path: task.entry.path, reason: errorMessage(error) }, "task stopped with an error");
    } finally {
      // Without a reason, abort() would allocate an error with a stack trace.
      stopped.abort("stopped");
      await timer;
    }
  }
}

function backlogOf(task: InputTask): EntryBacklog {
  return { path: task.entry.path, ...task.catchUp() };
}
