import type { Problem } from "../../conf/diagnostics/problems.ts";

/**
 * A point in time that the agent hands to its tasks. A task then notes where its inputs end. It has passed the barrier once
 * everything before those ends is acknowledged, dropped by a rule, rejected or reported as lost.
 */
export interface Barrier {
  readonly wallMs: number;
  readonly monotonicMs: number;
  /** Someone is waiting, so tasks don't leave this barrier to their next periodic scan and flush. */
  readonly isUrgent: boolean;
}

/** An input that has not passed all barriers. */
export interface Lag {
  /** The last barrier that it has passed. Undefined: none since its task started. */
  readonly passed: Barrier | undefined;
  /** Absent if it is the task's only input. */
  readonly path?: string;
  /** It has no lines from before this time. Wall clock. */
  readonly createdAtMs?: number;
  /** Absent if its lines may go to any topic of the entry. */
  readonly topic?: string | undefined;
}

export interface TaskWatermark {
  /** The last barrier for which the task has noted the ends. Each input without a lag has passed it. */
  readonly scanned: Barrier | undefined;
  readonly lags: readonly Lag[];
  /** The problem that keeps the task from noting its ends. */
  readonly obstacle?: Problem | undefined;
  /** The values that a topic with variables has had lately. */
  readonly topics?: readonly string[];
}

export const NO_WATERMARK: TaskWatermark = { scanned: undefined, lags: [] };

/** Beyond this, neighbors are merged, and the watermark of a long backlog advances in larger steps. */
const ENDS_MAX = 16;

/** Where one input ended at each barrier that it has yet to pass. */
export class PendingEnds<End> {
  /** Oldest first. Until the input reaches `end`, `passed` is its watermark. */
  readonly #ends: { readonly passed: Barrier | undefined; end: End }[] = [];

  /** `previous` is the barrier before the one that `end` belongs to. */
  add(previous: Barrier | undefined, end: End): void {
    const ends = this.#ends;
    if (ends.at(-1)?.end !== end) ends.push({ passed: previous, end });
    if (ends.length <= ENDS_MAX) return;
    const timeAt = (index: number) => ends[index]?.passed?.monotonicMs ?? Number.NEGATIVE_INFINITY;
    const mergedSpans = ends.slice(2).map((_, index) => timeAt(index + 2) - timeAt(index));
    const first = mergedSpans.indexOf(Math.min(...mergedSpans));
    ends[first]!.end = ends.splice(first + 1, 1)[0]!.end;
  }

  /** Undefined if the input has reached the newest end. Reaching an end implies all earlier ones. */
  lag(hasReached: (end: End) => boolean): Lag | undefined {
    this.#ends.splice(0, this.#ends.findLastIndex(({ end }) => hasReached(end)) + 1);
    return this.#ends[0] && { passed: this.#ends[0].passed };
  }
}
