import { errorCode, errorMessage } from "../../../base/errors.ts";
import { GRPC_CODE, type GrpcCode } from "../../proto/errors.ts";

/**
 * Services know nothing of the transport: a table from method path to handler, over marshalled messages. An adapter
 * (grpc-adapter.ts) carries the table; another adapter changes no handler.
 */
export type ServiceTable = ReadonlyMap<string, Handler>;

export type Handler =
  | { readonly kind: "unary"; readonly call: UnaryHandler }
  | { readonly kind: "stream"; readonly call: StreamHandler };

/** Metadata keys are lower case; of repeated ones the first counts. */
export interface CallContext {
  readonly metadata: ReadonlyMap<string, string>;
  /** Aborted when the client cancelled, its deadline passed or the connection broke. */
  readonly signal: AbortSignal;
  /** The client's address, for logs. */
  readonly peer: string;
  /** The common name of the client's certificate, if a trusted authority has signed it. */
  readonly commonName?: string | undefined;
  /** Aborts the signal, and makes the requests throw. Not every adapter has it. */
  stop?(reason: unknown): void;
}

/** Takes and gives one marshalled message; throws StoreError or {@link CallError}. The request bytes are the handler's to keep. */
export type UnaryHandler = (request: Uint8Array, context: CallContext) => Promise<Uint8Array>;

/** Requests come as they arrive; `respond` resolves when the transport has room for more. Returning ends the stream with OK. */
export type StreamHandler = (
  requests: Requests,
  respond: (message: Uint8Array) => Promise<void>,
  context: CallContext,
) => Promise<void>;

export interface Requests extends AsyncIterable<Uint8Array> {
  /** See {@link eachRequest}. `handle` never throws at once. Not every adapter has it. */
  each?(handle: (request: Uint8Array) => Promise<void>): Promise<void>;
}

/**
 * Handles one request after the other, as `for await` does. That loop waits with a new promise for each request. On a stream that
 * speaks seldom the promise grows old, and only a full collection frees it. An adapter may do without.
 */
export function eachRequest(
  requests: Requests,
  handle: (request: Uint8Array) => Promise<void>,
): Promise<void> {
  return requests.each?.(handle) ?? iterate(requests, handle);
}

async function iterate(requests: Requests, handle: (request: Uint8Array) => Promise<void>): Promise<void> {
  for await (const request of requests) await handle(request);
}

/** An answer that is not in the store's table: a gRPC status of its own. */
export class CallError extends Error {
  override readonly name = "CallError";
  readonly grpcCode: GrpcCode;

  constructor(grpcCode: GrpcCode, message: string) {
    super(message);
    this.grpcCode = grpcCode;
  }
}

/**
 * Decodes a client's message with one of the generated decoders. Throws CallError INTERNAL for bytes that are not such a
 * message, as grpc-go does.
 */
export function decodeRequest<Message>(
  type: { decode(bytes: Uint8Array): Message },
  bytes: Uint8Array,
): Message {
  try {
    return type.decode(bytes);
  } catch (error) {
    if (errorCode(error) !== "PROTO_MALFORMED") throw error;
    throw new CallError(GRPC_CODE.internal, `grpc: error unmarshalling request: ${errorMessage(error)}`);
  }
}
