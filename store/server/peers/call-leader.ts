import { untilAborted } from "../../../base/async/abort.ts";
import type { Clock } from "../../../base/async/clock.ts";
import { CodedError } from "../../../base/errors.ts";
import { findMember } from "../../membership/types.ts";
import type { CallHandler, PeerCall } from "../../peer/peer-call.ts";
import { isStoreErrorCode, StoreError, type StoreErrorCode } from "../../proto/errors.ts";
import { NONE } from "../../raft/types.ts";
import type { Replica } from "../../replica/replica.ts";
import type { CallMember } from "./call-member.ts";

/** Delay between attempts. A leader change cuts it short. */
const RETRY_MS = 100;

/** Errors that a deposed or not yet ready leader returns. A retry may succeed. */
const RETRYABLE_CODES: ReadonlySet<string> = new Set<StoreErrorCode>([
  "NotLeader",
  "NoLeader",
  "LeaderChanged",
  "Timeout",
  "TimeoutLeaderFail",
  "Stopped",
]);

/**
 * Sends a peer call to the current leader, which may be this member. Rejects with the leader's StoreError or the
 * signal's reason. On timeout, rejects with NoLeader, or with Timeout if a leader is known.
 */
export type CallLeader = (call: PeerCall, options: { readonly signal: AbortSignal }) => Promise<Uint8Array>;

export interface CallLeaderOptions {
  readonly replica: Pick<Replica, "status" | "memberId" | "onLeadership"> & {
    readonly state: Pick<Replica["state"], "members">;
  };
  readonly callMember: CallMember;
  /** Total for all attempts. */
  readonly timeoutMs: number;
  readonly clock: Clock;
}

/** A request to the leader with a local path, which skips serialization when this member is the leader. */
interface LeaderQuery<Result> {
  local(options: { readonly signal: AbortSignal }): Promise<Result>;
  remote(send: (call: PeerCall) => Promise<Uint8Array>): Promise<Result>;
}

/** `handle` serves the call when this member is the leader. */
export function createCallLeader(options: CallLeaderOptions & { readonly handle: CallHandler }): CallLeader {
  const run = createQueryLeader(options);
  return (call, callOptions) =>
    run(
      { local: (localOptions) => options.handle(call, localOptions), remote: (send) => send(call) },
      callOptions,
    );
}

/** Like {@link CallLeader}, for a {@link LeaderQuery}. */
export type QueryLeader = <Result>(
  query: LeaderQuery<Result>,
  options: { readonly signal: AbortSignal },
) => Promise<Result>;

/** Forwards to the leader outside Raft, retrying across leader changes (etcd v3_server.go LeaseRenew, waitLeader). */
export function createQueryLeader(options: CallLeaderOptions): QueryLeader {
  const { replica, timeoutMs, clock } = options;
  return async (query, { signal }) => {
    const endsAtMs = clock.monotonicMs() + timeoutMs;
    for (let leftMs = timeoutMs; leftMs > 0; leftMs = endsAtMs - clock.monotonicMs()) {
      signal.throwIfAborted();
      const attempt = new Attempt(replica, signal);
      try {
        const result = await tryOnce(options, query, { timeoutMs: leftMs, signal: attempt.signal });
        if (result !== undefined) return result;
        await clock.sleep(Math.min(RETRY_MS, leftMs), attempt);
      } catch (error) {
        if (!attempt.hasLeaderChanged) throw error;
      } finally {
        attempt.dispose();
      }
    }
    throw new StoreError(replica.status.leader === NONE ? "NoLeader" : "Timeout");
  };
}

/** Returns undefined if the caller should retry. */
async function tryOnce<Result>(
  { replica, callMember }: CallLeaderOptions,
  query: LeaderQuery<Result>,
  options: { readonly timeoutMs: number; readonly signal: AbortSignal },
): Promise<Result | undefined> {
  const { leader } = replica.status;
  if (leader === NONE) return undefined;
  try {
    if (leader === replica.memberId) return await untilAborted(query.local(options), options);
    const member = findMember(replica.state.members, leader);
    return member && (await query.remote((call) => callMember(member, call, options)));
  } catch (error) {
    options.signal.throwIfAborted();
    if (!(error instanceof CodedError)) throw error;
    if (isStoreErrorCode(error.code) && !RETRYABLE_CODES.has(error.code)) throw new StoreError(error.code);
    return undefined;
  }
}

/** One attempt, aborted on a leader change: a paused former leader would never respond. */
class Attempt {
  readonly #controller = new AbortController();
  readonly #dispose: () => void;
  #hasLeaderChanged = false;

  constructor(replica: Pick<Replica, "onLeadership">, signal: AbortSignal) {
    const onAbort = () => this.#controller.abort(signal.reason);
    signal.addEventListener("abort", onAbort, { once: true });
    const unsubscribe = replica.onLeadership(() => {
      if (!this.signal.aborted) this.#hasLeaderChanged = true;
      this.#controller.abort(new StoreError("LeaderChanged"));
    });
    this.#dispose = () => {
      signal.removeEventListener("abort", onAbort);
      unsubscribe();
    };
  }

  get signal(): AbortSignal {
    return this.#controller.signal;
  }

  /** True if a leader change, rather than the caller's signal, aborted the attempt. */
  get hasLeaderChanged(): boolean {
    return this.#hasLeaderChanged;
  }

  dispose(): void {
    this.#dispose();
  }
}
