import type { DescMethod } from "@bufbuild/protobuf";
import { type Clock, TIMER_MS_MAX } from "../../../../base/async/clock.ts";
import { invariant } from "../../../../base/invariant.ts";
import { GRPC_CODE } from "../../../proto/errors.ts";
import { only, responsesOf } from "../../rpc/local-calls.ts";
import { type CallContext, CallError, type Handler, type StreamHandler } from "../../rpc/service.ts";
import { type GrpcStatus, statusOf } from "../../rpc/status.ts";
import type { TimeSlicer } from "../../rpc/time-slicer.ts";
import { parseTimeoutMs } from "../grpc/wire.ts";
import { type GrpcAdapterOptions, RECEIVE_OVERHEAD_BYTES } from "../grpc-adapter.ts";
import { type HttpRequest, type HttpResponse, JSON_TYPE, readBody } from "../http/exchange.ts";
import { errorLine, errorResponse, streamErrorResponse } from "./error-response.ts";
import { readRequest } from "./read-request.ts";
import { splitObjects, tooLarge } from "./split-objects.ts";
import { writeResponse } from "./write-response.ts";

const METADATA_PREFIX = "grpc-metadata-";

/** Size limit of a JSON request, as a multiple of the gRPC limit. Base64 alone adds a third. */
const JSON_SIZE_FACTOR = 2;
/** Limit for one marshalled response, whose JSON must fit in a single string. */
const RESPONSE_BYTES_MAX = 128 * 1024 * 1024;

const BODY_BROKEN = new DOMException("The client disconnected", "AbortError");

export interface JsonGatewayOptions
  extends Pick<GrpcAdapterOptions, "table" | "logger" | "requestBytesMax" | "onHandled" | "traffic"> {
  /** etcd `--enable-grpc-gateway`. */
  readonly isEnabled: boolean;
  readonly auth: { readonly isEnabled: boolean };
  readonly clock: Clock;
}

type Options = JsonGatewayOptions & { readonly slicer: TimeSlicer };

/** One gateway call: transcodes the JSON request, invokes the handler, and transcodes the response. */
export class JsonCall {
  readonly #request: HttpRequest;
  readonly #method: DescMethod;
  readonly #options: Options;
  readonly #path: string;
  readonly #messageBytesMax: number;

  constructor(request: HttpRequest, method: DescMethod, options: Options) {
    this.#request = { ...request, body: cancelOnError(request.body) };
    this.#method = method;
    this.#options = options;
    this.#path = `/${method.parent.typeName}/${method.name}`;
    this.#messageBytesMax = options.requestBytesMax + RECEIVE_OVERHEAD_BYTES;
  }

  async run(): Promise<HttpResponse> {
    const handler = this.#options.table.get(this.#path);
    invariant(handler !== undefined, "each route has a handler");
    try {
      const context = contextOf(this.#request, this.#options.clock);
      if (handler.kind === "stream") {
        const isMany = this.#method.methodKind === "bidi_streaming";
        const requests = isMany ? this.#requests() : only(await this.#firstRequest());
        return await this.#stream(handler.call, requests, context);
      }
      const response = await this.#counted("unary", handler.call(await this.#firstRequest(), context));
      return { status: 200, type: JSON_TYPE, body: await this.#write(response, context) };
    } catch (error) {
      return errorResponse(this.#statusOf(error));
    }
  }

  /** Holds the headers until the first message, so that an early error gets its HTTP status. */
  async #stream(
    handle: StreamHandler,
    requests: AsyncIterable<Uint8Array>,
    context: CallContext,
  ): Promise<HttpResponse> {
    const responses = responsesOf((...call) => this.#counted("stream", handle(...call)), requests, context);
    try {
      const first = await responses.next();
      if (first.done === true) return { status: 200, type: "", body: "" };
      return { status: 200, type: JSON_TYPE, body: this.#lines(first.value, responses, context) };
    } catch (error) {
      return streamErrorResponse(this.#statusOf(error));
    }
  }

  /** One message per line and per chunk, because Python's etcd3gw parses each chunk separately. */
  async *#lines(
    first: Uint8Array,
    rest: AsyncIterable<Uint8Array>,
    context: CallContext,
  ): AsyncGenerator<string, void> {
    const line = async (response: Uint8Array) => `{"result":${await this.#write(response, context)}}\n`;
    try {
      yield await line(first);
      for await (const response of rest) yield await line(response);
    } catch (error) {
      yield errorLine(this.#statusOf(error));
    }
  }

  /** An empty body is an empty request. As in etcd, anything after the first object is ignored. */
  async #firstRequest(): Promise<Uint8Array> {
    const bytesMax = JSON_SIZE_FACTOR * this.#messageBytesMax;
    const body = await readBody(this.#request, bytesMax);
    if (body === undefined) throw tooLarge(bytesMax);
    for await (const json of splitObjects([body], bytesMax)) return this.#read(json);
    return new Uint8Array();
  }

  async *#requests(): AsyncGenerator<Uint8Array, void> {
    for await (const json of splitObjects(this.#request.body, JSON_SIZE_FACTOR * this.#messageBytesMax))
      yield this.#read(json);
  }

  #read(json: Buffer): Uint8Array {
    const message = readRequest(this.#method.input, json);
    if (this.#options.traffic !== undefined) this.#options.traffic.receivedBytes += message.length;
    if (message.length <= this.#messageBytesMax) return message;
    throw new CallError(
      GRPC_CODE.resourceExhausted,
      `grpc: received message larger than max (${message.length} vs. ${this.#messageBytesMax})`,
    );
  }

  #write(response: Uint8Array, context: CallContext): Promise<string> {
    if (this.#options.traffic !== undefined) this.#options.traffic.sentBytes += response.length;
    if (response.length <= RESPONSE_BYTES_MAX)
      return this.#options.slicer.run(writeResponse(this.#method.output, response), context);
    throw new CallError(
      GRPC_CODE.resourceExhausted,
      `logstore: the response has ${response.length} bytes, and the JSON API's limit is ${RESPONSE_BYTES_MAX}. Request fewer keys, or use gRPC.`,
    );
  }

  /** Counts the call in the gRPC metrics, as etcd does. */
  async #counted<Result>(kind: Handler["kind"], running: Promise<Result>): Promise<Result> {
    try {
      const result = await running;
      this.#options.onHandled(this.#path, kind, GRPC_CODE.ok);
      return result;
    } catch (error) {
      const { code, details } = this.#statusOf(error);
      this.#options.onHandled(this.#path, kind, code);
      throw new CallError(code, details);
    }
  }

  #statusOf(error: unknown): GrpcStatus {
    return statusOf(error, { path: this.#path, logger: this.#options.logger });
  }
}

/** Treats an interrupted body as a cancelled call rather than an internal error. */
async function* cancelOnError(body: HttpRequest["body"]): AsyncGenerator<Uint8Array, void> {
  try {
    yield* body;
  } catch {
    throw BODY_BROKEN;
  }
}

/**
 * Builds the call context from the Authorization, `Grpc-Metadata-*` and `Grpc-Timeout` headers. Deliberately omits the
 * client certificate. Throws CallError.
 */
function contextOf({ headers, peer, signal }: HttpRequest, clock: Pick<Clock, "sleep">): CallContext {
  const metadata = new Map<string, string>();
  for (const [name, value] of headers) {
    if (name === "authorization") metadata.set(name, value);
    else if (name.startsWith(METADATA_PREFIX)) metadata.set(name.slice(METADATA_PREFIX.length), value);
  }
  const timeout = headers.get("grpc-timeout") ?? "";
  const timeoutMs = timeout === "" ? 0 : parseTimeoutMs(timeout);
  if (timeoutMs === undefined)
    throw new CallError(GRPC_CODE.invalidArgument, `invalid grpc-timeout: ${timeout}`);
  if (timeoutMs === 0 || timeoutMs > TIMER_MS_MAX) return { metadata, peer, signal };
  const ending = new AbortController();
  clock.sleep(timeoutMs, { signal }).then(
    () => ending.abort(new CallError(GRPC_CODE.deadlineExceeded, "context deadline exceeded")),
    (reason: unknown) => ending.abort(reason),
  );
  return { metadata, peer, signal: ending.signal };
}
