import { findPlainPut } from "../../apply/plain-put.ts";
import { encodeRangeResponse, encodeRangeResponseWithHeader } from "../../apply/response-encoding.ts";
import type { EncodedRange } from "../../apply/types.ts";
import { checkDeleteRange, checkPut, checkRange, checkTxn, isReadOnly } from "../../apply/validate.ts";
import { hasRevisionFilters, isDefaultOrder } from "../../mvcc/read-range.ts";
import { encodeMessages } from "../../proto/encode-messages.ts";
import { GRPC_CODE } from "../../proto/errors.ts";
import {
  CompactionRequest,
  DeleteRangeRequest,
  PutRequest,
  RangeRequest,
  TxnRequest,
} from "../../proto/gen/rpc.ts";
import type { Replica } from "../../replica/replica.ts";
import type { Callers } from "../auth/callers.ts";
import type { Proposals } from "../rpc/proposals.ts";
import type { ResponseHeaders } from "../rpc/response-header.ts";
import {
  type CallContext,
  CallError,
  decodeRequest,
  type Handler,
  type ServiceTable,
} from "../rpc/service.ts";
import type { TimeSlicer } from "../rpc/time-slicer.ts";

/** A RangeStream message ends after the key-value that takes it to this size. */
const STREAM_PIECE_BYTES = 1024 * 1024;
/** Tag of RangeStreamResponse.range_response (field 1, length-delimited). */
const RANGE_RESPONSE_TAG = 0x0a;

export interface KvServiceOptions {
  readonly replica: Replica;
  readonly proposals: Proposals;
  readonly callers: Callers;
  readonly headers: ResponseHeaders;
  readonly slicer: TimeSlicer;
  readonly txnOpsMax: number;
}

/** The KV service (etcd rpc.proto). Linearizable reads use ReadIndex, and writes are proposed to Raft. */
export function kvService(options: KvServiceOptions): ServiceTable {
  const kv = new Kv(options);
  return new Map<string, Handler>([
    ["/etcdserverpb.KV/Range", { kind: "unary", call: (bytes, context) => kv.range(bytes, context) }],
    [
      "/etcdserverpb.KV/RangeStream",
      {
        kind: "stream",
        call: async (requests, respond, context) => {
          for await (const bytes of requests) await kv.rangeStream(bytes, respond, context);
        },
      },
    ],
    ["/etcdserverpb.KV/Put", { kind: "unary", call: (bytes, context) => kv.put(bytes, context) }],
    [
      "/etcdserverpb.KV/DeleteRange",
      { kind: "unary", call: (bytes, context) => kv.deleteRange(bytes, context) },
    ],
    ["/etcdserverpb.KV/Txn", { kind: "unary", call: (bytes, context) => kv.txn(bytes, context) }],
    ["/etcdserverpb.KV/Compact", { kind: "unary", call: (bytes, context) => kv.compact(bytes, context) }],
  ]);
}

class Kv {
  readonly #options: KvServiceOptions;

  constructor(options: KvServiceOptions) {
    this.#options = options;
  }

  async range(bytes: Uint8Array, context: CallContext): Promise<Buffer> {
    const request = decodeRequest(RangeRequest, bytes);
    checkRange(request);
    const { replica, slicer, callers } = this.#options;
    if (!request.serializable) await replica.readIndex(context);
    // The check and the first step run in one tick, so the permissions match the revision being read.
    callers.authorizerOf(context)?.checkRead(request);
    const steps = this.#rangeSteps(request);
    // Fast path: most reads finish in one step.
    const first = steps.next();
    return first.done === true ? first.value : slicer.run(steps, context);
  }

  async rangeStream(
    bytes: Uint8Array,
    respond: (message: Uint8Array) => Promise<void>,
    context: CallContext,
  ): Promise<void> {
    const request = decodeRequest(RangeRequest, bytes);
    checkRange(request);
    checkStreamable(request);
    const { storeRevision, range } = await this.#read(request, context);
    const { kvs, more, count } = range;
    let from = 0;
    let pieceBytes = 0;
    for (const [index, kv] of kvs.entries()) {
      pieceBytes += kv.length;
      if (pieceBytes < STREAM_PIECE_BYTES || index === kvs.length - 1) continue;
      const piece = encodeRangeResponse(
        { kvs: kvs.slice(from, index + 1), more: false, count: 0 },
        undefined,
      );
      await respond(encodeMessages(RANGE_RESPONSE_TAG, [piece]));
      from = index + 1;
      pieceBytes = 0;
    }
    const rest = encodeRangeResponse({ kvs: kvs.slice(from), more, count }, undefined);
    const last = this.#options.headers.prepend(storeRevision, rest);
    await respond(encodeMessages(RANGE_RESPONSE_TAG, [last]));
  }

  /** Deliberately not async: a thousand suspended async frames don't fit in the CPU cache. */
  put(bytes: Uint8Array, context: CallContext): Promise<Buffer> {
    const { proposals, replica } = this.#options;
    try {
      const request =
        findPlainPut(bytes) ?? ({ $case: "put", value: decodeRequest(PutRequest, bytes) } as const);
      if (request.$case === "put") checkPut(request.value);
      if (replica.state.fitsQuota(request)) return proposals.proposeForClient("put", bytes, context);
      return proposals
        .checkQuota(request, context)
        .then(() => proposals.proposeForClient("put", bytes, context));
    } catch (error) {
      return Promise.reject(error);
    }
  }

  async deleteRange(bytes: Uint8Array, context: CallContext): Promise<Buffer> {
    checkDeleteRange(decodeRequest(DeleteRangeRequest, bytes));
    return this.#options.proposals.proposeForClient("deleteRange", bytes, context);
  }

  async txn(bytes: Uint8Array, context: CallContext): Promise<Buffer> {
    const { proposals } = this.#options;
    const value = decodeRequest(TxnRequest, bytes);
    checkTxn(value, this.#options.txnOpsMax);
    if (isReadOnly(value)) return this.#readTxn(value, context);
    await proposals.checkQuota({ $case: "txn", value }, context);
    return proposals.proposeForClient("txn", bytes, context);
  }

  async compact(bytes: Uint8Array, context: CallContext): Promise<Buffer> {
    const { proposals, replica, headers } = this.#options;
    const { physical } = decodeRequest(CompactionRequest, bytes);
    const { revision, response } = await proposals.propose("compaction", bytes, context);
    if (physical) {
      await replica.compacted(context);
      // Otherwise a crash would bring back the compacted revisions.
      await replica.state.flush();
    }
    return headers.prepend(revision, response);
  }

  *#rangeSteps(request: RangeRequest): Generator<undefined, Buffer> {
    const { replica, headers } = this.#options;
    const header = headers.prepend(replica.state.revision);
    return yield* encodeRangeResponseWithHeader(header, yield* replica.state.range(request));
  }

  async #read(
    request: RangeRequest,
    context: CallContext,
  ): Promise<{ readonly storeRevision: number; readonly range: EncodedRange }> {
    const { replica, slicer, callers } = this.#options;
    await callers.prepare(context);
    if (!request.serializable) await replica.readIndex(context);
    callers.authorizerOf(context)?.checkRead(request);
    // Take the revision before the read starts: a client that watches from revision + 1 must not miss events.
    const storeRevision = replica.state.revision;
    return { storeRevision, range: await slicer.run(replica.state.range(request), context) };
  }

  async #readTxn(request: TxnRequest, context: CallContext): Promise<Buffer> {
    const { replica, slicer, headers, callers } = this.#options;
    if (!isSerializable(request)) await replica.readIndex(context);
    callers.authorizerOf(context)?.checkTxn(request);
    const { revision, response } = await slicer.run(replica.state.readTxn(request), context);
    return headers.prepend(revision, response);
  }
}

/** True if every operation of a read-only transaction is a serializable range. */
function isSerializable(txn: TxnRequest): boolean {
  return [...txn.success, ...txn.failure].every(
    ({ request }) => request?.$case === "requestRange" && request.value.serializable,
  );
}

function checkStreamable(request: RangeRequest): void {
  if (!isDefaultOrder(request)) {
    throw new CallError(GRPC_CODE.unimplemented, "RangeStream does not support custom sort orders");
  }
  if (hasRevisionFilters(request)) {
    throw new CallError(GRPC_CODE.unimplemented, "RangeStream does not support revision filters");
  }
}
