import { untilAborted } from "../../../base/async/abort.ts";
import { invariant } from "../../../base/invariant.ts";
import {
  DeleteRangeRequest,
  DeleteRangeResponse,
  LeaseGrantRequest,
  LeaseGrantResponse,
  LeaseKeepAliveRequest,
  LeaseKeepAliveResponse,
  LeaseRevokeRequest,
  LeaseRevokeResponse,
  LeaseTimeToLiveRequest,
  LeaseTimeToLiveResponse,
  PutRequest,
  PutResponse,
  RangeRequest,
  RangeResponse,
  TxnRequest,
  TxnResponse,
  WatchCreateRequest,
  WatchRequest,
  WatchResponse,
} from "../../proto/gen/rpc.ts";
import { Cancellation } from "../../replica/cancellation.ts";
import type { CallContext, ServiceTable, StreamHandler } from "./service.ts";
import { StoppableCall } from "./stoppable-call.ts";

/** A partial message. Omitted fields get their zero value. */
export type Fields<Type extends { fromPartial(fields: never): unknown }> = Parameters<Type["fromPartial"]>[0];

/**
 * An in-process client of the member's own services that acts on behalf of a caller, so permission, quota and leader
 * checks apply as usual. Methods throw StoreError, CallError, or the signal's reason.
 */
export class LocalCalls {
  readonly caller: CallContext;
  readonly #table: ServiceTable;

  constructor(table: ServiceTable, caller: CallContext) {
    this.#table = table;
    this.caller = caller;
  }

  /** The same caller with a different signal, for work that must outlive the call. */
  withSignal(signal: AbortSignal): LocalCalls {
    const { metadata, peer, commonName } = this.caller;
    return new LocalCalls(this.#table, { metadata, peer, commonName, signal });
  }

  async range(request: Fields<typeof RangeRequest>): Promise<RangeResponse> {
    return RangeResponse.decode(await this.#unary("KV/Range", encode(RangeRequest, request)));
  }

  async put(request: Fields<typeof PutRequest>): Promise<PutResponse> {
    return PutResponse.decode(await this.#unary("KV/Put", encode(PutRequest, request)));
  }

  async deleteRange(request: Fields<typeof DeleteRangeRequest>): Promise<DeleteRangeResponse> {
    const bytes = encode(DeleteRangeRequest, request);
    return DeleteRangeResponse.decode(await this.#unary("KV/DeleteRange", bytes));
  }

  async txn(request: Fields<typeof TxnRequest>): Promise<TxnResponse> {
    return TxnResponse.decode(await this.#unary("KV/Txn", encode(TxnRequest, request)));
  }

  async leaseGrant(request: Fields<typeof LeaseGrantRequest>): Promise<LeaseGrantResponse> {
    const bytes = encode(LeaseGrantRequest, request);
    return LeaseGrantResponse.decode(await this.#unary("Lease/LeaseGrant", bytes));
  }

  async leaseRevoke(request: Fields<typeof LeaseRevokeRequest>): Promise<LeaseRevokeResponse> {
    const bytes = encode(LeaseRevokeRequest, request);
    return LeaseRevokeResponse.decode(await this.#unary("Lease/LeaseRevoke", bytes));
  }

  async leaseTimeToLive(request: Fields<typeof LeaseTimeToLiveRequest>): Promise<LeaseTimeToLiveResponse> {
    const bytes = encode(LeaseTimeToLiveRequest, request);
    return LeaseTimeToLiveResponse.decode(await this.#unary("Lease/LeaseTimeToLive", bytes));
  }

  /** Renews once. A TTL of 0 in the response means that the lease doesn't exist. */
  async leaseKeepAlive(request: Fields<typeof LeaseKeepAliveRequest>): Promise<LeaseKeepAliveResponse> {
    const responses = this.#stream("Lease/LeaseKeepAlive", encode(LeaseKeepAliveRequest, request));
    const { value: response } = await responses.next();
    await responses.return();
    invariant(response !== undefined, "each renewal has a response");
    return LeaseKeepAliveResponse.decode(response);
  }

  /**
   * Runs one watch until the consumer stops iterating. The first response has `created`. A response with `canceled` is
   * the last: the watch was compacted (`compactRevision`) or rejected (`cancelReason`).
   */
  async *watch(request: Fields<typeof WatchCreateRequest>): AsyncGenerator<WatchResponse, void> {
    const value = WatchCreateRequest.fromPartial(request);
    const create = WatchRequest.encode({ requestUnion: { $case: "createRequest", value } }).finish();
    for await (const bytes of this.#stream("Watch/Watch", create)) {
      const response = WatchResponse.decode(bytes);
      yield response;
      if (response.canceled) return;
    }
  }

  #unary(method: string, request: Uint8Array): Promise<Uint8Array> {
    const handler = this.#table.get(`/etcdserverpb.${method}`);
    invariant(handler?.kind === "unary", `the table has the unary method ${method}`);
    return handler.call(request, this.caller);
  }

  #stream(method: string, request: Uint8Array): AsyncGenerator<Uint8Array, void> {
    const handler = this.#table.get(`/etcdserverpb.${method}`);
    invariant(handler?.kind === "stream", `the table has the stream ${method}`);
    return responsesOf(handler.call, only(request), this.caller);
  }
}

/** Runs a streaming handler and yields its responses, with backpressure. Ending the iteration cancels the handler. */
export async function* responsesOf(
  handle: StreamHandler,
  requests: AsyncIterable<Uint8Array>,
  caller: CallContext,
): AsyncGenerator<Uint8Array, void> {
  const call = new StoppableCall(requests, caller);
  const offers: { readonly message: Uint8Array; readonly onTaken: () => void }[] = [];
  let wake = (): void => undefined;
  let hasEnded = false;
  const respond = (message: Uint8Array) => {
    const taken = Promise.withResolvers<void>();
    offers.push({ message, onTaken: taken.resolve });
    wake();
    return untilAborted(taken.promise, call);
  };
  const onEnd = () => {
    hasEnded = true;
    wake();
  };
  try {
    const running = handle(call, respond, call);
    running.then(onEnd, onEnd);
    for (;;) {
      const offer = offers.shift();
      if (offer !== undefined) {
        yield offer.message;
        offer.onTaken();
      } else if (hasEnded) return await running;
      else {
        const woken = Promise.withResolvers<void>();
        wake = woken.resolve;
        await woken.promise;
      }
    }
  } finally {
    Cancellation.unlisten(caller, call);
    call.stop(CONSUMER_GONE);
    call.close();
  }
}

const CONSUMER_GONE = new DOMException("The consumer stopped reading responses", "AbortError");

/** A request stream with a single message. */
export async function* only(request: Uint8Array): AsyncGenerator<Uint8Array, void> {
  yield request;
}

function encode<Message, Given>(
  type: { fromPartial(fields: Given): Message; encode(message: Message): { finish(): Buffer } },
  fields: Given,
): Buffer {
  return type.encode(type.fromPartial(fields)).finish();
}
