import type { ApplyOutcome, PlainPut, RaftRequest } from "../../apply/types.ts";
import { type Caller, INTERNAL_CALLER } from "../../auth/types.ts";
import { StoreError } from "../../proto/errors.ts";
import { AlarmRequest, AlarmRequest_AlarmAction, AlarmType } from "../../proto/gen/rpc.ts";
import type { ProposeOptions, Replica } from "../../replica/replica.ts";
import type { Callers } from "../auth/callers.ts";
import { encodeRaftRequest, encodeRaftRequestOf, type RaftRequestKind } from "./raft-request.ts";
import type { ResponseHeaders } from "./response-header.ts";
import type { CallContext } from "./service.ts";

type Done = Extract<ApplyOutcome, { kind: "done" }>;

/** Requests that a member may propose with its own identity. All others need an authorized client call. */
type OwnKind = "leaseRevoke" | "compaction" | "alarm" | "clusterMemberAttrSet" | "authenticate";

/** The write path: checks size and quota, encodes the log entry, proposes it, and builds the response. */
export class Proposals {
  readonly #replica: Replica;
  readonly #headers: ResponseHeaders;
  readonly #callers: Pick<Callers, "callerOf">;
  readonly #requestBytesMax: number;
  readonly #onFailure: () => void;
  #pending = 0;

  /** `requestBytesMax` (etcd `--max-request-bytes`) limits the whole log entry. `onFailure` is for metrics. */
  constructor(options: {
    readonly replica: Replica;
    readonly headers: ResponseHeaders;
    readonly callers: Pick<Callers, "callerOf">;
    readonly requestBytesMax: number;
    readonly onFailure?: () => void;
  }) {
    this.#replica = options.replica;
    this.#headers = options.headers;
    this.#callers = options.callers;
    this.#requestBytesMax = options.requestBytesMax;
    this.#onFailure = options.onFailure ?? (() => undefined);
  }

  get pending(): number {
    return this.#pending;
  }

  /**
   * Proposes a marshalled request and resolves once it is durable and applied. It runs with the client's permissions if
   * `options` is a call context, otherwise with the member's. Throws StoreError RequestTooLarge, InvalidAuthToken, or
   * an error from {@link Replica.propose} or from apply.
   */
  async propose(kind: OwnKind, request: Uint8Array, options: ProposeOptions): Promise<Done> {
    const caller = isCall(options) ? this.#callers.callerOf(options) : INTERNAL_CALLER;
    return this.#done(await this.#send(kind, request, caller, options).catch(this.#failed));
  }

  /** Like {@link propose} for a client's request. Resolves with the full response, including its header. */
  proposeForClient(kind: RaftRequestKind, request: Uint8Array, context: CallContext): Promise<Buffer> {
    try {
      return this.#send(kind, request, this.#callers.callerOf(context), context).then(
        this.#toResponse,
        this.#failed,
      );
    } catch (error) {
      return Promise.reject(error);
    }
  }

  /**
   * If the request would exceed the backend quota, raises the NOSPACE alarm and throws NoSpace. All members then reject
   * writes that grow the store until an operator disarms the alarm.
   */
  async checkQuota(
    request: RaftRequest | PlainPut,
    options: { readonly signal: AbortSignal },
  ): Promise<void> {
    const { state, memberId } = this.#replica;
    if (state.fitsQuota(request)) return;
    const isRaised = state.alarms.some(
      (raised) => raised.memberID === memberId && raised.alarm === AlarmType.NOSPACE,
    );
    if (!isRaised) {
      const alarm = AlarmRequest.encode({
        action: AlarmRequest_AlarmAction.ACTIVATE,
        memberID: memberId,
        alarm: AlarmType.NOSPACE,
      }).finish();
      await this.propose("alarm", alarm, { signal: options.signal });
    }
    throw new StoreError("NoSpace");
  }

  #send(
    kind: RaftRequestKind,
    request: Uint8Array,
    caller: Caller | undefined,
    options: ProposeOptions,
  ): Promise<ApplyOutcome> {
    const requestId = this.#replica.nextRequestId();
    const data =
      caller === undefined
        ? encodeRaftRequest(kind, requestId, request)
        : encodeRaftRequestOf(caller, { kind, requestId, request });
    if (data.length > this.#requestBytesMax) throw new StoreError("RequestTooLarge");
    const outcome = this.#replica.propose(requestId, data, options);
    this.#pending += 1;
    return outcome;
  }

  #done(outcome: ApplyOutcome): Done {
    this.#pending -= 1;
    if (outcome.kind === "refused") throw outcome.error;
    return outcome;
  }

  readonly #toResponse = (outcome: ApplyOutcome): Buffer => {
    const { revision, response } = this.#done(outcome);
    return this.#headers.prepend(revision, response);
  };

  readonly #failed = (error: unknown): never => {
    this.#pending -= 1;
    this.#onFailure();
    throw error;
  };
}

function isCall(options: ProposeOptions): options is CallContext {
  return "metadata" in options;
}
