/** After a failed trial, the next one waits this multiple of the trial's duration, so healthy topics get the producer. */
const REST_PER_TRIAL = 4;
const REST_MS_MAX = 30_000;

/** The schedule's view of a transaction batch. */
export interface Waiting {
  /** Before compression. */
  readonly chargedBytes: number;
  readonly heldBytes: number;
  /** Monotonic milliseconds. */
  readonly sinceMs: number;
}

/** A topic with pending lines and valid metadata. */
export interface Candidate<P> {
  /** Oldest first. */
  readonly parcels: readonly P[];
  /** Set after a failure: the earliest time to retry the topic in a transaction of its own. */
  readonly trialAtMs: number | undefined;
}

export interface Situation<P> {
  readonly nowMs: number;
  readonly topics: readonly Candidate<P>[];
  /** When the oldest pending position change was staged. */
  readonly stagedSinceMs: number | undefined;
  readonly lingerMs: number;
  /** A transaction is full when it reaches either limit. */
  readonly chargedBytesMax: number;
  readonly heldBytesMax: number;
}

export type Plan<P> =
  /** Takes the oldest batches of each topic. A trial contains a single topic. */
  | { readonly kind: "transaction" | "trial"; readonly parcels: readonly P[]; readonly isFull: boolean }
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
  #restsUntilMs = Number.NEGATIVE_INFINITY;
  #wasTrial = true;

  next<P extends Waiting>(situation: Situation<P>): Plan<P> {
    const { nowMs, topics, stagedSinceMs = Number.POSITIVE_INFINITY, lingerMs } = situation;
    const sound = topics.flatMap(({ parcels, trialAtMs }) => (trialAtMs === undefined ? parcels : []));
    // The sort is stable, so the batches of a topic keep their order.
    sound.sort((a, b) => a.sinceMs - b.sinceMs);
    const full = firstFull(sound, situation);
    const dueMs =
      full !== undefined ? nowMs : Math.min(stagedSinceMs, sound[0]?.sinceMs ?? stagedSinceMs) + lingerMs;
    const suspect = firstSuspect(topics);
    const trialMs = Math.max(suspect?.trialAtMs ?? Number.POSITIVE_INFINITY, this.#restsUntilMs);
    if (suspect !== undefined && trialMs <= nowMs && !(this.#wasTrial && dueMs <= nowMs)) {
      this.#wasTrial = true;
      return { kind: "trial", parcels: suspect.parcels.slice(0, 1), isFull: false };
    }
    if (dueMs <= nowMs) {
      this.#wasTrial = false;
      return { kind: "transaction", parcels: full ?? sound, isFull: full !== undefined };
    }
    const untilMs = Math.min(dueMs, trialMs);
    return { kind: "wait", untilMs: Number.isFinite(untilMs) ? untilMs : undefined };
  }

  /** Starts the cooldown after a trial whose error can't be fixed by changing the batch. */
  trialFailed({ beganAtMs, nowMs }: { readonly beganAtMs: number; readonly nowMs: number }): void {
    this.#restsUntilMs = nowMs + Math.min(REST_MS_MAX, (nowMs - beganAtMs) * REST_PER_TRIAL);
  }
}

function firstSuspect<P>(topics: readonly Candidate<P>[]): Candidate<P> | undefined {
  let first: Candidate<P> | undefined;
  for (const topic of topics)
    if (topic.trialAtMs !== undefined && topic.trialAtMs < (first?.trialAtMs ?? Number.POSITIVE_INFINITY))
      first = topic;
  return first;
}

/** The shortest prefix that reaches a size limit, or undefined if there is none. */
function firstFull<P extends Waiting>(parcels: readonly P[], limits: Situation<P>): readonly P[] | undefined {
  let [charged, held] = [0, 0];
  const last = parcels.findIndex(({ chargedBytes, heldBytes }) => {
    charged += chargedBytes;
    held += heldBytes;
    return charged >= limits.chargedBytesMax || held >= limits.heldBytesMax;
  });
  return last < 0 ? undefined : parcels.slice(0, last + 1);
}
