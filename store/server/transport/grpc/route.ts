import type { Client } from "../../../http2/client-socket.ts";
import type { RequestHandler } from "../../../http2/connection.ts";
import type { RequestHead } from "../../../http2/request-head.ts";
import type { Stream, StreamListener } from "../../../http2/stream.ts";
import { GRPC_CODE } from "../../../proto/errors.ts";
import type { UnaryHandler } from "../../rpc/service.ts";
import type { GrpcStatus } from "../../rpc/status.ts";
import type { GrpcAdapterOptions } from "../grpc-adapter.ts";
import { Http2Exchange } from "../http/http2-exchange.ts";
import { Call, type ConnectionState, type Exchange } from "./call.ts";
import { StreamExchange } from "./stream-exchange.ts";
import { PREFIX_BYTES, parseTimeoutMs, trailersOf, trailersOnly } from "./wire.ts";

/** Routes the requests of one connection to gRPC handlers or to the HTTP handler. */
export function router(options: GrpcAdapterOptions, client: Client): RequestHandler {
  const connection: ConnectionState = { options, client, unreadBytes: 0, decompressing: undefined };
  return (stream, head) =>
    isGrpc(head) ? beginCall(stream, head, connection) : beginHttp(stream, head, connection);
}

function beginHttp(stream: Stream, head: RequestHead, { client, options }: ConnectionState): StreamListener {
  const exchange = new Http2Exchange(stream);
  exchange.run(head, client, options.httpHandler);
  return exchange;
}

function isGrpc({ method, headers }: RequestHead): boolean {
  const type = headers.get("content-type") ?? "";
  return method === "POST" && (type === "application/grpc" || /^application\/grpc[+;]/.test(type));
}

function beginCall(
  stream: Stream,
  head: RequestHead,
  connection: ConnectionState,
): StreamListener | undefined {
  const handler = connection.options.table.get(head.path);
  if (handler === undefined) {
    return refuse(stream, {
      code: GRPC_CODE.unimplemented,
      details: `The server does not implement the method ${head.path}`,
    });
  }
  const timeout = head.headers.get("grpc-timeout");
  const timeoutMs = timeout === undefined ? Number.POSITIVE_INFINITY : parseTimeoutMs(timeout);
  if (timeoutMs === undefined)
    return refuse(stream, { code: GRPC_CODE.internal, details: `Invalid grpc-timeout value "${timeout}"` });
  const call = new Call(stream, head, connection);
  call.expireAfter(timeoutMs);
  if (handler.kind === "unary") {
    call.exchange = new UnaryExchange(call, handler.call);
  } else {
    const exchange = new StreamExchange(call);
    call.exchange = exchange;
    exchange.run(handler.call);
  }
  return call;
}

function refuse(stream: Stream, status: GrpcStatus): undefined {
  stream.end(trailersOnly(trailersOf(status)));
}

const NOT_ONE_MESSAGE = {
  code: GRPC_CODE.unimplemented,
  details: "logstore: this method takes exactly one message",
};

/** Runs a unary handler once its request is complete. */
class UnaryExchange implements Exchange {
  readonly #call: Call;
  readonly #handle: UnaryHandler;

  constructor(call: Call, handle: UnaryHandler) {
    this.#call = call;
    this.#handle = handle;
  }

  onRequestBytes(): void {
    const call = this.#call;
    const { receiveBuffer, stream } = call;
    if (!call.wantMessage()) {
      if (stream.hasRequestEnded) call.refuse(NOT_ONE_MESSAGE);
    } else if (receiveBuffer.length > PREFIX_BYTES + receiveBuffer.messageBytes) call.refuse(NOT_ONE_MESSAGE);
    else if (!stream.hasRequestEnded) stream.replenishWindow();
    else if (receiveBuffer.isCompressed) call.decompressNext((message) => this.#run(message));
    else this.#run(receiveBuffer.take());
  }

  #run(request: Buffer): void {
    const call = this.#call;
    call.countReceived(request);
    const fail = (error: unknown) => call.fail("unary", error);
    try {
      this.#handle(request, call).then((response) => {
        try {
          call.send(response);
          call.succeed("unary");
        } catch (error) {
          fail(error);
        }
      }, fail);
    } catch (error) {
      fail(error);
    }
  }
}
