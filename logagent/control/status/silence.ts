import { problem } from "../../../conf/diagnostics/problems.ts";
import type { Condition } from "./agent-view.ts";

/** A silence is no news before it has lasted so long, and so many times the longest pause of before. */
const SILENCE_MS_MIN = 30_000;
const PAUSES_MIN = 3;
/** The tasks of the old config still drain, and a look may come 5 s late. */
const CHANGE_MS_MAX = 15_000;
/** A pause is remembered for one to two of these. A silence that was meant is told of for one. */
const MEMORY_MS = 3_600_000;

export interface SilenceLook {
  /** Of all tasks since the start. */
  readonly linesAcked: number;
  /** Of the lists that run. */
  readonly digest: string | undefined;
  /** Monotonic. */
  readonly atMs: number;
}

/**
 * Notices that an agent which shipped steadily has shipped nothing since its config changed. Such a change makes no error and no lag.
 * Only the agent can tell: its statuses are too seldom to show which pauses are usual.
 */
export class Silence {
  #last: SilenceLook | undefined;
  #firstLineMs: number | undefined;
  #lastLineMs = 0;
  #changedAtMs = Number.NEGATIVE_INFINITY;
  /** The longest pause of this period of MEMORY_MS, and of the one before. */
  #pauses = { sinceMs: 0, nowMs: 0, beforeMs: 0 };
  /** The present pause was told of. It must not count as usual when the same change is tried again. */
  #wasTold = false;

  /** To be called every few seconds. */
  look(now: SilenceLook): readonly Condition[] {
    this.#note(now);
    const pauseMs = Math.max(this.#pauses.nowMs, this.#pauses.beforeMs);
    const limitMs = Math.max(SILENCE_MS_MIN, PAUSES_MIN * pauseMs);
    const wasSteady = this.#lastLineMs - (this.#firstLineMs ?? this.#lastLineMs) >= limitMs;
    const endsWithChange = Math.abs(this.#changedAtMs - this.#lastLineMs) <= CHANGE_MS_MAX + pauseMs;
    const silentMs = now.atMs - Math.max(this.#changedAtMs, this.#lastLineMs);
    if (!wasSteady || !endsWithChange || silentMs < limitMs || silentMs > MEMORY_MS) return [];
    this.#wasTold = true;
    return [problem("silent-since-change", {})];
  }

  #note(now: SilenceLook): void {
    const last = this.#last ?? now;
    this.#last = now;
    if (now.digest !== last.digest) this.#changedAtMs = now.atMs;
    if (now.linesAcked <= last.linesAcked) return;
    if (now.atMs - this.#pauses.sinceMs >= MEMORY_MS)
      this.#pauses = { sinceMs: now.atMs, nowMs: 0, beforeMs: this.#pauses.nowMs };
    // Only up to the last look is a pause known: nobody looks while the store is away.
    if (this.#firstLineMs !== undefined && !this.#wasTold)
      this.#pauses.nowMs = Math.max(this.#pauses.nowMs, last.atMs - this.#lastLineMs);
    this.#firstLineMs ??= now.atMs;
    this.#lastLineMs = now.atMs;
    this.#wasTold = false;
  }
}
