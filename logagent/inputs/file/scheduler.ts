import { setImmediate as nextTurn } from "node:timers/promises";
import { type Clock, nextMultiple } from "../../../base/async/clock.ts";
import { TimeSlice } from "../../../base/async/slice.ts";
import { Watcher, type WatcherOptions } from "./discovery/watcher.ts";

/** The minimum interval between rounds of ticks. It coalesces wakeups and still reacts quickly to inotify hints. */
export const TICK_MIN_MS = 20;
/** The longest sleep, even if no task is due. */
const SLEEP_MAX_MS = 1_000;
/** While all tasks are idle, they are ticked only this often. The agent's other periodic checks have the same interval. */
export const IDLE_TICK_MS = 5_000;
/** How often `onSlowTick()` is called while a tick is still running. */
const SLOW_TICK_MS = 250;
/** The abort reason for an early wakeup. Shared, because capturing a stack trace for each wakeup is expensive. */
const WOKEN = new Error("the sleep was interrupted");

export interface ScheduledTask {
  /** Does the work that is due, and resolves with the monotonic time of the next tick in ms. Must not reject. */
  tick(): Promise<number>;
  /** Called when the task is added, and again if inotify opens later. */
  startWatching?(): void;
  /** Called while a tick is taking long, for work that can't wait until it ends. */
  onSlowTick?(): void;
  /** Whether it has no work until a watch reports an event. */
  isIdle?(): boolean;
}

/** Decides when file tasks poll. */
export interface TaskScheduler extends Pick<Scheduler, "add" | "remove" | "requestTick"> {
  /** Without inotify watches, only polls notice a change. */
  readonly watcher?: Watcher;
}

interface TickState {
  dueMs: number;
  isTicking: boolean;
  /** A tick was requested while one was running. */
  isTickRequested: boolean;
}

/**
 * Runs all file tasks of an agent from one timer, which sleeps until the first task is due. A timer per task would wake
 * an idle agent thousands of times a second. With no tasks, no timer is active.
 */
export class Scheduler {
  /** The inotify watches on the folders and files of all tasks. */
  readonly watcher: Watcher;
  readonly #clock: Clock;
  readonly #tasks = new Map<ScheduledTask, TickState>();
  #isRunning = false;
  #sleep = new AbortController();
  /** 0 while not sleeping. */
  #sleepEndsMs = 0;
  /** No tick starts before this time. */
  #pauseEndsMs = 0;
  #runningTicks = 0;
  /** The current sleep skips the ticks that are due. */
  #isIdle = false;

  constructor(options: WatcherOptions) {
    this.watcher = new Watcher(options);
    this.#clock = options.clock;
  }

  /** The first tick runs as soon as possible. */
  add(task: ScheduledTask): void {
    this.#tasks.set(task, { dueMs: 0, isTicking: false, isTickRequested: false });
    task.startWatching?.();
    if (this.#isRunning) this.#wakeFor(0);
    else void this.#run();
  }

  /** A tick that is already running is not interrupted. */
  remove(task: ScheduledTask): void {
    this.#tasks.delete(task);
    if (this.#tasks.size === 0 || this.#isIdle) this.#wakeFor(0);
  }

  /** Ticks the task after `delayMs`, as soon as TICK_MIN_MS allows. */
  requestTick(task: ScheduledTask, delayMs = 0): void {
    const state = this.#tasks.get(task);
    if (state === undefined) return;
    if (state.isTicking) state.isTickRequested = true;
    else this.#setDue(state, delayMs === 0 ? 0 : Math.min(state.dueMs, this.#clock.monotonicMs() + delayMs));
  }

  async #run(): Promise<void> {
    this.#isRunning = true;
    await this.watcher.open();
    for (const task of this.#tasks.keys()) task.startWatching?.();
    while (this.#tasks.size > 0) {
      if (this.watcher.isReopenDue) await this.watcher.open();
      // Watch before reading, so that no write is missed in between.
      this.watcher.files.watchAgain();
      await this.#tickDueTasks();
      this.#pauseEndsMs = this.#clock.monotonicMs() + TICK_MIN_MS;
      // Most ticks finish within one event loop turn. Waiting for them avoids a sleep that is aborted right away.
      if (this.#runningTicks > 0) await nextTurn();
      await this.#sleepUntilDue();
    }
    this.watcher.close();
    this.#isRunning = false;
  }

  /** Ticks are mostly synchronous and thousands may be due at once, so this yields to the event loop regularly. */
  async #tickDueTasks(): Promise<void> {
    const nowMs = this.#clock.monotonicMs();
    const slice = new TimeSlice(this.#clock);
    for (const [task, state] of this.#tasks) {
      if (state.dueMs > nowMs) continue;
      state.dueMs = nowMs + SLOW_TICK_MS;
      if (state.isTicking) task.onSlowTick?.();
      else void this.#tick(task, state);
      if (slice.isOver) await slice.yieldTurn();
    }
  }

  async #sleepUntilDue(): Promise<void> {
    const fromMs = this.#clock.monotonicMs();
    let mayBeIdle = true;
    while (this.#tasks.size > 0) {
      const endMs = Math.min(Math.max(this.#firstDueMs(), this.#pauseEndsMs), fromMs + SLEEP_MAX_MS);
      if (endMs <= this.#clock.monotonicMs()) return;
      if (mayBeIdle && endMs > this.#pauseEndsMs && this.#areAllIdle()) {
        mayBeIdle = false;
        await this.#sleepWhileIdle();
      } else await this.#sleepUntil(endMs);
    }
  }

  /** Ends at a request, or at the next idle tick. */
  async #sleepWhileIdle(): Promise<void> {
    this.#isIdle = true;
    await this.#sleepUntil(nextMultiple(this.#clock.monotonicMs(), IDLE_TICK_MS));
    this.#isIdle = false;
  }

  /** One task's work may need another task, for example to free a descriptor. So either all sleep or none. */
  #areAllIdle(): boolean {
    if (this.#runningTicks > 0) return false;
    return this.#tasks.keys().every((task) => task.isIdle?.() === true);
  }

  async #sleepUntil(endMs: number): Promise<void> {
    this.#sleep = new AbortController();
    this.#sleepEndsMs = endMs;
    try {
      await this.#clock.sleep(Math.ceil(endMs - this.#clock.monotonicMs()), { signal: this.#sleep.signal });
    } catch (error) {
      if (error !== WOKEN) throw error;
    } finally {
      this.#sleepEndsMs = 0;
    }
  }

  async #tick(task: ScheduledTask, state: TickState): Promise<void> {
    state.isTicking = true;
    this.#runningTicks += 1;
    const dueMs = await task.tick();
    this.#runningTicks -= 1;
    state.isTicking = false;
    this.#setDue(state, state.isTickRequested ? 0 : dueMs);
    state.isTickRequested = false;
    // The sleep was timed for `onSlowTick()`, which is no longer needed.
    if (this.#runningTicks === 0) this.#wakeFor(0);
  }

  #setDue(state: TickState, dueMs: number): void {
    state.dueMs = dueMs;
    this.#wakeFor(dueMs);
  }

  #wakeFor(dueMs: number): void {
    if (this.#isIdle || Math.max(dueMs, this.#pauseEndsMs) < this.#sleepEndsMs) this.#sleep.abort(WOKEN);
  }

  #firstDueMs(): number {
    let firstMs = Number.POSITIVE_INFINITY;
    for (const state of this.#tasks.values()) firstMs = Math.min(firstMs, state.dueMs);
    return firstMs;
  }
}
