import type { ApplyOutcome, PlainPut, RaftRequest } from "../apply/types.ts";
import { StoreError } from "../proto/errors.ts";
import { AlarmRequest, AlarmRequest_AlarmAction, AlarmType } from "../proto/gen/rpc.ts";
import type { ProposeOptions, Replica } from "../replica/replica.ts";
import { encodeRaftRequest, type RaftRequestKind } from "./raft-request.ts";
import type { ResponseHeaders } from "./response-header.ts";

type Done = Extract<ApplyOutcome, { kind: "done" }>;

/** The way of every write: size limit, quota, log entry, proposal, answer. */
export class Proposals {
  readonly #replica: Replica;
  readonly #headers: ResponseHeaders;
  readonly #requestBytesMax: number;
  readonly #onFailure: () => void;
  #pending = 0;

  /** `requestBytesMax`: of a whole log entry (etcd `--max-request-bytes`). `onFailure` counts, for metrics. */
  constructor(options: {
    readonly replica: Replica;
    readonly headers: ResponseHeaders;
    readonly requestBytesMax: number;
    readonly onFailure?: () => void;
  }) {
    this.#replica = options.replica;
    this.#headers = options.headers;
    this.#requestBytesMax = options.requestBytesMax;
    this.#onFailure = options.onFailure ?? (() => undefined);
  }

  /** Proposals that wait for their outcome. */
  get pending(): number {
    return this.#pending;
  }

  /**
   * Proposes a client's marshalled request and resolves once it is durable and applied. Throws StoreError:
   * RequestTooLarge, what {@link Replica.propose} rejects with, and the refusal of apply.
   */
  async propose(kind: RaftRequestKind, request: Uint8Array, options: ProposeOptions): Promise<Done> {
    return this.#done(await this.#send(kind, request, options).catch(this.#failed));
  }

  /** The same, and resolves with the client's whole answer. */
  answer(kind: RaftRequestKind, request: Uint8Array, options: ProposeOptions): Promise<Buffer> {
    try {
      return this.#send(kind, request, options).then(this.#answered, this.#failed);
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
      await this.propose("alarm", alarm, options);
    }
    throw new StoreError("NoSpace");
  }

  #send(kind: RaftRequestKind, request: Uint8Array, options: ProposeOptions): Promise<ApplyOutcome> {
    const requestId = this.#replica.nextRequestId();
    const data = encodeRaftRequest(kind, requestId, request);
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
