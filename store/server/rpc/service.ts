import { errorCode, errorMessage } from "../../../base/errors.ts";
import { GRPC_CODE, type GrpcCode } from "../../proto/errors.ts";

/**
 * Maps method paths to handlers of marshalled messages. Services are independent of the transport: the adapters in
 * transport/ serve this table.
 */
export type ServiceTable = ReadonlyMap<string, Handler>;

export type Handler =
  | { readonly kind: "unary"; readonly call: UnaryHandler }
  | { readonly kind: "stream"; readonly call: StreamHandler };

/** Metadata keys are lower case. If a key is repeated, the first value wins. */
export interface CallContext {
  readonly metadata: ReadonlyMap<string, string>;
  /** Aborted when the client cancels, the deadline passes or the connection breaks. */
  readonly signal: AbortSignal;
  /** The client's address, for logs. */
  readonly peer: string;
  /** The common name of the client's certificate, if a trusted CA signed it. */
  readonly commonName?: string | undefined;
  /** Aborts the signal and makes the request iterator throw. Not all adapters implement it. */
  stop?(reason: unknown): void;
}

/** The handler may keep the request bytes. Throws StoreError or {@link CallError}. */
export type UnaryHandler = (request: Uint8Array, context: CallContext) => Promise<Uint8Array>;

/** `respond` resolves when the transport can accept more. Returning ends the stream with OK. */
export type StreamHandler = (
  requests: Requests,
  respond: (message: Uint8Array) => Promise<void>,
  context: CallContext,
) => Promise<void>;

export interface Requests extends AsyncIterable<Uint8Array> {
  /** See {@link eachRequest}. `handle` must not throw synchronously. Not all adapters implement it. */
  each?(handle: (request: Uint8Array) => Promise<void>): Promise<void>;
}

/**
 * Handles requests sequentially, like `for await`, but lets the adapter avoid allocating a promise per read. On a
 * mostly idle stream those promises reach the old generation, where only a full GC frees them.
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

/** An error with an arbitrary gRPC status, for cases that StoreError doesn't cover. */
export class CallError extends Error {
  override readonly name = "CallError";
  readonly grpcCode: GrpcCode;

  constructor(grpcCode: GrpcCode, message: string) {
    super(message);
    this.grpcCode = grpcCode;
  }
}

/** Decodes a client's message. Throws CallError INTERNAL if it is malformed, as grpc-go does. */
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
