import { setImmediate as nextTurn } from "node:timers/promises";
import type { Clock } from "../../base/async/clock.ts";
import { Slice } from "../../base/async/slice.ts";
import type { Logger } from "../../base/log/logger.ts";
import { FolderHints } from "../inputs/file/disk/folder-hints.ts";

/** The minimum interval between rounds of ticks. It coalesces wakeups and still reacts quickly to inotify hints. */
export const BEAT_MIN_MS = 20;
/** The longest sleep, even if no task is due. */
const NAP_MAX_MS = 1_000;
/** How often `onSlowTick()` is called while a tick is still running. */
export const NUDGE_MS = 250;
/** The abort reason for an early wakeup. Shared, because capturing a stack trace for each wakeup is expensive. */
const NAP_OVER = new Error("the nap is over");

export interface PulseMember {
  /** Does the work that is due, and resolves with the monotonic time of the next tick in ms. Must not reject. */
  beat(): Promise<number>;
  /** Called while a tick is taking long, for work that can't wait until it ends. */
  nudge?(): void;
}

interface Seat {
  dueMs: number;
  isBeating: boolean;
  /** A tick was requested while one was running. */
  isHurried: boolean;
}

/**
 * Runs all file tasks of an agent from one timer, which sleeps until the first task is due. A timer per task would wake
 * an idle agent thousands of times a second. With no tasks, no timer is active.
 */
export class Pulse {
  /** The inotify watches on the folders of all tasks. */
  readonly hints: FolderHints;
  readonly #clock: Clock;
  readonly #seats = new Map<PulseMember, Seat>();
  #isRunning = false;
  #nap = new AbortController();
  /** 0 while not sleeping. */
  #napEndsMs = 0;
  /** No tick starts before this time. */
  #pauseEndsMs = 0;
  #beating = 0;

  constructor(options: { readonly clock: Clock; readonly logger: Logger }) {
    this.hints = new FolderHints(options);
    this.#clock = options.clock;
  }

  /** The first tick runs as soon as possible. */
  join(member: PulseMember): void {
    this.#seats.set(member, { dueMs: 0, isBeating: false, isHurried: false });
    if (this.#isRunning) this.#wakeFor(0);
    else void this.#run();
  }

  /** A tick that is already running is not interrupted. */
  leave(member: PulseMember): void {
    this.#seats.delete(member);
    if (this.#seats.size === 0) this.#wakeFor(0);
  }

  /** Ticks the task as soon as TICK_MIN_MS allows. */
  hurry(member: PulseMember): void {
    const seat = this.#seats.get(member);
    if (seat === undefined) return;
    if (seat.isBeating) seat.isHurried = true;
    else this.#due(seat, 0);
  }

  async #run(): Promise<void> {
    this.#isRunning = true;
    // Let the caller of `add()` finish first.
    await Promise.resolve();
    while (this.#seats.size > 0) {
      // Watch before scanning, so that no change is missed in between.
      this.hints.watchAgain();
      await this.#beatDue();
      this.#pauseEndsMs = this.#clock.monotonicMs() + BEAT_MIN_MS;
      // Most ticks finish within one event loop turn. Waiting for them avoids a sleep that is aborted right away.
      if (this.#beating > 0) await nextTurn();
      await this.#napUntilDue();
    }
    this.#isRunning = false;
  }

  /** Ticks are mostly synchronous and thousands may be due at once, so this yields to the event loop regularly. */
  async #beatDue(): Promise<void> {
    const nowMs = this.#clock.monotonicMs();
    const slice = new Slice(this.#clock);
    for (const [member, seat] of this.#seats) {
      if (seat.dueMs > nowMs) continue;
      seat.dueMs = nowMs + NUDGE_MS;
      if (seat.isBeating) member.nudge?.();
      else void this.#beat(member, seat);
      if (slice.isOver) await slice.giveTurn();
    }
  }

  async #napUntilDue(): Promise<void> {
    const latestMs = this.#clock.monotonicMs() + NAP_MAX_MS;
    while (this.#seats.size > 0) {
      const endMs = Math.min(Math.max(this.#firstDueMs(), this.#pauseEndsMs), latestMs);
      if (endMs <= this.#clock.monotonicMs()) return;
      await this.#napUntil(endMs);
    }
  }

  async #napUntil(endMs: number): Promise<void> {
    this.#nap = new AbortController();
    this.#napEndsMs = endMs;
    try {
      await this.#clock.sleep(Math.ceil(endMs - this.#clock.monotonicMs()), { signal: this.#nap.signal });
    } catch (error) {
      if (error !== NAP_OVER) throw error;
    } finally {
      this.#napEndsMs = 0;
    }
  }

  async #beat(member: PulseMember, seat: Seat): Promise<void> {
    seat.isBeating = true;
    this.#beating += 1;
    const dueMs = await member.beat();
    this.#beating -= 1;
    seat.isBeating = false;
    this.#due(seat, seat.isHurried ? 0 : dueMs);
    seat.isHurried = false;
    // The sleep was timed for `onSlowTick()`, which is no longer needed.
    if (this.#beating === 0) this.#wakeFor(0);
  }

  #due(seat: Seat, dueMs: number): void {
    seat.dueMs = dueMs;
    this.#wakeFor(dueMs);
  }

  #wakeFor(dueMs: number): void {
    if (Math.max(dueMs, this.#pauseEndsMs) < this.#napEndsMs) this.#nap.abort(NAP_OVER);
  }

  #firstDueMs(): number {
    let firstMs = Number.POSITIVE_INFINITY;
    for (const seat of this.#seats.values()) firstMs = Math.min(firstMs, seat.dueMs);
    return firstMs;
  }
}
