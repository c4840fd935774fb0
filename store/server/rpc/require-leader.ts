import { type Clock, sleepUnlessAborted } from "../../../base/async/clock.ts";
import { StoreError } from "../../proto/errors.ts";
import { NONE, type SoftState } from "../../raft/types.ts";
import type { Replica } from "../../replica/replica.ts";
import type { CallContext, Handler, ServiceTable, StreamHandler } from "./service.ts";
import { StoppableCall } from "./stoppable-call.ts";

/** Election timeouts without a leader before it counts as lost (etcd v3rpc/interceptor.go maxNoLeaderCnt). */
const ELECTIONS = 3;

/** Metadata by which a client asks for an error if the member has no leader (etcd rpctypes). */
const METADATA_KEY = "hasleader";

export interface RequireLeaderOptions {
  readonly replica: Pick<Replica, "status">;
  readonly leaderLoss: Pick<LeaderLoss, "onLost">;
}

/**
 * Interceptor for calls with `hasleader`. They fail with NoLeader while no leader is known, and open streams end with
 * NoLeader once the leader is lost, so that the client fails over.
 */
export function requireLeader(table: ServiceTable, options: RequireLeaderOptions): ServiceTable {
  return new Map([...table].map(([path, handler]) => [path, checked(handler, options)]));
}

function checked(handler: Handler, options: RequireLeaderOptions): Handler {
  const isRequired = ({ metadata }: CallContext) => metadata.get(METADATA_KEY) === "true";
  const isRefused = (context: CallContext) => isRequired(context) && options.replica.status.leader === NONE;
  const refuse = () => Promise.reject(new StoreError("NoLeader"));
  if (handler.kind === "unary") {
    const { call } = handler;
    return {
      kind: "unary",
      call: (request, context) => (isRefused(context) ? refuse() : call(request, context)),
    };
  }
  const { call } = handler;
  const guarded = stopOnLeaderLoss(call, options);
  return {
    kind: "stream",
    call: (requests, respond, context) =>
      isRefused(context) ? refuse() : (isRequired(context) ? guarded : call)(requests, respond, context),
  };
}

function stopOnLeaderLoss(call: StreamHandler, { leaderLoss }: RequireLeaderOptions): StreamHandler {
  const guarded: StreamHandler = (requests, respond, context) => {
    const running = call(requests, respond, context);
    const forget = leaderLoss.onLost(() => context.stop?.(new StoreError("NoLeader")));
    running.then(forget, forget);
    return running;
  };
  return (requests, respond, context) => {
    if (context.stop !== undefined) return guarded(requests, respond, context);
    const stoppable = new StoppableCall(requests, context);
    return guarded(stoppable, respond, stoppable).finally(() => stoppable.close());
  };
}

/** Notifies listeners when this member has had no leader for several election timeouts. */
export class LeaderLoss implements AsyncDisposable {
  readonly #clock: Clock;
  readonly #graceMs: number;
  readonly #unsubscribe: () => void;
  readonly #listeners = new Set<() => void>();
  /** Undefined while there is a leader. */
  #waiting: AbortController | undefined;
  #running: Promise<void> = Promise.resolve();

  constructor(options: {
    readonly replica: Pick<Replica, "status" | "onLeadership">;
    readonly clock: Clock;
    readonly electionMs: number;
  }) {
    this.#clock = options.clock;
    this.#graceMs = ELECTIONS * options.electionMs;
    this.#unsubscribe = options.replica.onLeadership((state) => this.#onLeadership(state));
    this.#onLeadership(options.replica.status);
  }

  /** Calls `listener` once when the leader is lost. Returns an unsubscribe function. */
  onLost(listener: () => void): () => void {
    this.#listeners.add(listener);
    return () => void this.#listeners.delete(listener);
  }

  /** Idempotent. */
  async close(): Promise<void> {
    this.#unsubscribe();
    this.#waiting?.abort();
    await this.#running;
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close();
  }

  #onLeadership({ leader }: Pick<SoftState, "leader">): void {
    if (leader !== NONE) {
      this.#waiting?.abort();
      this.#waiting = undefined;
    } else if (this.#waiting === undefined) {
      this.#waiting = new AbortController();
      this.#running = this.#wait(this.#waiting.signal);
    }
  }

  async #wait(signal: AbortSignal): Promise<void> {
    await sleepUnlessAborted(this.#clock, this.#graceMs, { signal });
    if (signal.aborted) return;
    const listeners = [...this.#listeners];
    this.#listeners.clear();
    for (const listener of listeners) listener();
  }
}
