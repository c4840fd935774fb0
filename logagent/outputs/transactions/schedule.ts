import { type BackoffLimits, backoffMs } from "../../../base/async/backoff.ts";
import type { CodedError } from "../../../base/errors.ts";
import { DeliveryError } from "../destination.ts";
import type { Now } from "../send-window.ts";

const AGAIN_BACKOFF: BackoffLimits = { baseMs: 100, maxMs: 5_000 };
const WAIT_BACKOFF: BackoffLimits = { baseMs: 1_000, maxMs: 30_000 };
/** After a failed trial, the other topics have the producer for so many times as long as the trial took. */
const REST_PER_TRIAL = 4;
const REST_MS_MAX = 30_000;

/** What the schedule sees of a parcel. */
export interface Waiting {
  /** Before compression. */
  readonly chargedBytes: number;
  readonly heldBytes: number;
  /** Monotonic milliseconds. */
  readonly sinceMs: number;
}

/** A topic that has lines, and is described. */
export interface Candidate<P> {
  /** The oldest first. */
  readonly parcels: readonly P[];
  /** Set after a failure: the topic is tried by itself, from this moment on. */
  readonly trialAtMs: number | undefined;
}

export interface Situation<P> {
  readonly nowMs: number;
  readonly topics: readonly Candidate<P>[];
  /** Since when changes without lines wait. */
  readonly stagedSinceMs: number | undefined;
  readonly lingerMs: number;
  /** A transaction is full when it reaches one of the two. */
  readonly chargedBytesMax: number;
  readonly heldBytesMax: number;
}

export type Plan<P> =
  /** Of each topic it has the oldest parcels. A trial has one topic. */
  | { readonly kind: "transaction" | "trial"; readonly parcels: readonly P[]; readonly isFull: boolean }
  /** Until something changes, or until this moment. */
  | { readonly kind: "wait"; readonly untilMs: number | undefined };

/**
 * Which lines go into the next transaction, and when. Pure.
 *
 * - A transaction is due when its oldest line has lingered, or when it is full. The oldest lines go first.
 * - A topic that has failed is tried by itself, so that its next failure aborts nothing else.
 * - Trials take turns with the other topics, and those that fail get a fifth of the time at most.
 */
export class Schedule {
  #restsUntilMs = Number.NEGATIVE_INFINITY;
  #wasTrial = true;

  next<P extends Waiting>(situation: Situation<P>): Plan<P> {
    const { nowMs, topics, stagedSinceMs = Number.POSITIVE_INFINITY, lingerMs } = situation;
    const sound = topics.flatMap(({ parcels, trialAtMs }) => (trialAtMs === undefined ? parcels : []));
    // The sort is stable, so the parcels of a topic keep their order.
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

  /** A trial has failed, and mending is no cure. */
  trialFailed({ beganAtMs, nowMs }: { readonly beganAtMs: number; readonly nowMs: number }): void {
    this.#restsUntilMs = nowMs + Math.min(REST_MS_MAX, (nowMs - beganAtMs) * REST_PER_TRIAL);
  }
}

/** The moment of the next attempt, after so many failures before this one. */
export function retryAtMs(error: CodedError, failures: number, { nowMs, random }: Now): number {
  const needsPerson = error instanceof DeliveryError && error.remedy === "wait";
  return nowMs + backoffMs(failures, needsPerson ? WAIT_BACKOFF : AGAIN_BACKOFF, random);
}

function firstSuspect<P>(topics: readonly Candidate<P>[]): Candidate<P> | undefined {
  let first: Candidate<P> | undefined;
  for (const topic of topics)
    if (topic.trialAtMs !== undefined && topic.trialAtMs < (first?.trialAtMs ?? Number.POSITIVE_INFINITY))
      first = topic;
  return first;
}

/** The parcels up to the one that reaches a limit. Undefined: none does. */
function firstFull<P extends Waiting>(parcels: readonly P[], limits: Situation<P>): readonly P[] | undefined {
  let [charged, held] = [0, 0];
  const last = parcels.findIndex(({ chargedBytes, heldBytes }) => {
    charged += chargedBytes;
    held += heldBytes;
    return charged >= limits.chargedBytesMax || held >= limits.heldBytesMax;
  });
  return last < 0 ? undefined : parcels.slice(0, last + 1);
}
