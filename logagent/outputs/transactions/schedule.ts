/** After a failed trial, the next one waits this multiple of the trial's duration, so healthy topics get the producer. */
const COOLDOWN_FACTOR = 4;
const COOLDOWN_MS_MAX = 30_000;

/** The schedule's view of a transaction batch. */
export interface PendingBatch {
  /** Before compression. */
  readonly chargedBytes: number;
  readonly heldBytes: number;
  /** Monotonic milliseconds. */
  readonly sinceMs: number;
}

/** A topic with pending lines and valid metadata. */
interface Candidate<P> {
  /** Oldest first. */
  readonly txnBatches: readonly P[];
  /** Set after a failure: the earliest time to retry the topic in a transaction of its own. */
  readonly trialAtMs: number | undefined;
}

export interface BacklogState<P> {
  readonly nowMs: number;
  readonly topics: readonly Candidate<P>[];
  /** When the oldest pending position change was staged. */
  readonly stagedSinceMs: number | undefined;
  readonly lingerMs: number;
  /** When the linger of something that arrived at this time begins. By default, at once. */
  readonly lingerFromMs?: ((sinceMs: number) => number) | undefined;
  /** A transaction is full when it reaches either limit. */
  readonly chargedBytesMax: number;
  readonly heldBytesMax: number;
}

export type Plan<P> =
  /** Takes the oldest batches of each topic. A trial contains a single topic. */
  | { readonly kind: "transaction" | "trial"; readonly txnBatches: readonly P[]; readonly isFull: boolean }
  /** Wait for a state change, or until `untilMs`. */
  | { readonly kind: "wait"; readonly untilMs: number | undefined };

/**
 * Decides when the next transaction begins and which lines it contains. Pure.
 *
 * - A transaction is due when its oldest line has lingered or when it is full. The oldest lines go first.
 * - A failed topic is retried alone, in a "trial", so that another failure aborts no other topic's lines.
 * - Trials alternate with normal transactions. Failing trials get at most a fifth of the time.
 */
export class Schedule {
  #cooldownUntilMs = Number.NEGATIVE_INFINITY;
  #wasTrial = true;

  next<P extends PendingBatch>(state: BacklogState<P>): Plan<P> {
    const { nowMs, topics, stagedSinceMs = Number.POSITIVE_INFINITY, lingerMs } = state;
    const healthy = topics.flatMap(({ txnBatches, trialAtMs }) =>
      trialAtMs === undefined ? txnBatches : [],
    );
    // The sort is stable, so the batches of a topic keep their order.
    healthy.sort((a, b) => a.sinceMs - b.sinceMs);
    const full = firstFull(healthy, state);
    const sinceMs = Math.min(stagedSinceMs, healthy[0]?.sinceMs ?? stagedSinceMs);
    const dueMs = full !== undefined ? nowMs : (state.lingerFromMs?.(sinceMs) ?? sinceMs) + lingerMs;
    const failed = firstFailed(topics);
    const trialMs = Math.max(failed?.trialAtMs ?? Number.POSITIVE_INFINITY, this.#cooldownUntilMs);
    if (failed !== undefined && trialMs <= nowMs && !(this.#wasTrial && dueMs <= nowMs)) {
      this.#wasTrial = true;
      return { kind: "trial", txnBatches: failed.txnBatches.slice(0, 1), isFull: false };
    }
    if (dueMs <= nowMs) {
      this.#wasTrial = false;
      return { kind: "transaction", txnBatches: full ?? healthy, isFull: full !== undefined };
    }
    const untilMs = Math.min(dueMs, trialMs);
    return { kind: "wait", untilMs: Number.isFinite(untilMs) ? untilMs : undefined };
  }

  /** Starts the cooldown after a trial whose error can't be fixed by changing the batch. */
  trialFailed({ beganAtMs, nowMs }: { readonly beganAtMs: number; readonly nowMs: number }): void {
    this.#cooldownUntilMs = nowMs + Math.min(COOLDOWN_MS_MAX, (nowMs - beganAtMs) * COOLDOWN_FACTOR);
  }
}

function firstFailed<P>(topics: readonly Candidate<P>[]): Candidate<P> | undefined {
  let first: Candidate<P> | undefined;
  for (const topic of topics)
    if (topic.trialAtMs !== undefined && topic.trialAtMs < (first?.trialAtMs ?? Number.POSITIVE_INFINITY))
      first = topic;
  return first;
}

/** The shortest prefix that reaches a size limit, or undefined if there is none. */
function firstFull<P extends PendingBatch>(
  txnBatches: readonly P[],
  limits: BacklogState<P>,
): readonly P[] | undefined {
  let [charged, held] = [0, 0];
  const last = txnBatches.findIndex(({ chargedBytes, heldBytes }) => {
    charged += chargedBytes;
    held += heldBytes;
    return charged >= limits.chargedBytesMax || held >= limits.heldBytesMax;
  });
  return last < 0 ? undefined : txnBatches.slice(0, last + 1);
}
