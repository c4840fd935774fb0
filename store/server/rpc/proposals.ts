import type { ApplyOutcome, PlainPut, RaftRequest } from "../../apply/types.ts";
import { type Caller, THE_MEMBER } from "../../auth/types.ts";
import { StoreError } from "../../proto/errors.ts";
import { AlarmRequest, AlarmRequest_AlarmAction, AlarmType } from "../../proto/gen/rpc.ts";
import type { ProposeOptions, Replica } from "../../replica/replica.ts";
import type { Callers } from "../auth/callers.ts";
import { encodeRaftRequest, encodeRaftRequestOf, type RaftRequestKind } from "./raft-request.ts";
import type { ResponseHeaders } from "./response-header.ts";
import type { CallContext } from "./service.ts";

type Done = Extract<ApplyOutcome, { kind: "done" }>;

/** What a member may propose by itself. All else needs a client's call, whose rights are checked. */
type OwnKind = "leaseRevoke" | "compaction" | "alarm" | "clusterMemberAttrSet" | "authenticate";

/** The way of every write: size limit, quota, log entry, proposal, answer. */
export class Proposals {
  readonly #replica: Replica;
  readonly #headers: ResponseHeaders;
  readonly #callers: Pick<Callers, "callerOf">;
  readonly #requestBytesMax: number;
  readonly #onFailure: () => void;
  #pending = 0;

  /** `requestBytesMax`: of a whole log entry (etcd `--max-request-bytes`). `onFailure` counts, for metrics. */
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

  /** Proposals that wait for their outcome. */
  get pending(): number {
    return this.#pending;
  }

  /**
   * Proposes a marshalled request and resolves once it is durable and applied. With the context of a call it has the rights of
   * that client, and otherwise those of the member. Throws StoreError: RequestTooLarge, InvalidAuthToken, what
   * {@link Replica.propose} rejects with, and the refusal of apply.
   */
  async propose(kind: OwnKind, request: Uint8Array, options: ProposeOptions): Promise<Done> {
    const caller = isCall(options) ? this.#callers.callerOf(options) : THE_MEMBER;
    return this.#done(await this.#send(kind, request, caller, options).catch(this.#failed));
  }

  /** The same for a client, and resolves with its whole answer. */
  answer(kind: RaftRequestKind, request: Uint8Array, context: CallContext): Promise<Buffer> {
    try {
      return this.#send(kind, request, this.#callers.callerOf(context), context).then(
        this.#answered,
        this.#failed,
      );
    } catch (error) {
      return Promise.reject(error);
    }
  }

  /**
   * Throws NoSpace when the request would take the backend over its quota, after raising the alarm NOSPACE for this member,
   * which makes every member refuse what grows the store until an operator disarms it.
   */
  async assertRoom(
    request: RaftRequest | PlainPut,
    options: { readonly signal: AbortSignal },
  ): Promise<void> {
    const { state, memberId } = this.#replica;
    if (state.hasRoom(request)) return;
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

  readonly #answered = (outcome: ApplyOutcome): Buffer => {
    const { revision, response } = this.#done(outcome);
    return this.#headers.before(revision, response);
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
