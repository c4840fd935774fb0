import type { EventEmitter } from "node:events";
import type { Socket } from "node:net";
import {
  type ConnectionInjector,
  logVerbosity,
  type Metadata,
  Server,
  ServerCredentials,
  type ServerDuplexStream,
  type ServerUnaryCall,
  type sendUnaryData,
  setLogVerbosity,
} from "@grpc/grpc-js";
import { asBuffer } from "../../../../base/as-buffer.ts";
import { GRPC_CODE, type GrpcCode, StoreError } from "../../../proto/errors.ts";
import type { TlsAcceptor } from "../../../tls/types.ts";
import type { CallContext, StreamHandler, UnaryHandler } from "../../rpc/service.ts";
import { type GrpcStatus, statusOf } from "../../rpc/status.ts";
import { ClientPorts, stopServers } from "../client-ports.ts";
import { type GrpcAdapter, type GrpcAdapterOptions, RECEIVE_OVERHEAD_BYTES } from "../grpc-adapter.ts";
import { incomingMessages, writeMessage } from "./incoming-messages.ts";
import { slicedResponses } from "./sliced-responses.ts";

// grpc-js would mix plain text into our JSON log. Anything important also reaches us as an error.
setLogVerbosity(logVerbosity.NONE);

/** Serves a service table with `@grpc/grpc-js`, passing messages as raw bytes. */
export class GrpcJsAdapter implements GrpcAdapter {
  readonly #options: GrpcAdapterOptions;
  readonly #server: Server;
  readonly #injector: ConnectionInjector;
  readonly #ports: ClientPorts;
  /** Kept for forced shutdown: a session closes its socket only after flushing, which a stalled client prevents. */
  readonly #sockets = new Set<Socket>();
  /** Whether common names identify users. Tracked per server, because grpc-js doesn't expose a call's socket. */
  #usesCommonNames = false;
  readonly #calls = new Set<AbortController>();
  #stopped: Promise<void> | undefined;

  constructor(options: GrpcAdapterOptions) {
    this.#options = options;
    this.#server = new Server({
      interceptors: [slicedResponses],
      "grpc.max_receive_message_length": options.requestBytesMax + RECEIVE_OVERHEAD_BYTES,
      "grpc.max_send_message_length": -1,
      "grpc.max_concurrent_streams": options.concurrentStreamsMax,
      // In etcd, 0 disables pings. grpc-js would treat it as "use the default".
      ...(options.keepaliveIntervalMs > 0 && { "grpc.keepalive_time_ms": options.keepaliveIntervalMs }),
      ...(options.keepaliveTimeoutMs > 0 && { "grpc.keepalive_timeout_ms": options.keepaliveTimeoutMs }),
    });
    this.#injector = this.#server.createConnectionInjector(ServerCredentials.createInsecure());
    this.#ports = new ClientPorts(
      (socket, { commonName }) => this.#accept(socket, commonName),
      options.logger,
    );
    for (const [path, handler] of options.table) {
      if (handler.kind === "unary") this.#addUnary(path, handler.call);
      else this.#addStream(path, handler.call);
    }
  }

  listen(address: string, tls?: TlsAcceptor): Promise<number> {
    return this.#ports.listen(address, tls);
  }

  stop(): Promise<void> {
    this.#stopped ??= this.#stop();
    return this.#stopped;
  }

  #accept(socket: Socket, commonName: string | undefined): void {
    this.#sockets.add(socket);
    this.#usesCommonNames ||= commonName !== undefined;
    socket.once("close", () => this.#sockets.delete(socket));
    this.#injector.injectConnection(socket);
  }

  async #stop(): Promise<void> {
    await stopServers([{ drain: () => this.#drain(), destroy: () => this.#force() }], this.#ports.close());
  }

  #drain(): void {
    this.#server.tryShutdown(() => undefined);
    for (const call of this.#calls) call.abort(new StoreError("Stopped"));
  }

  #force(): void {
    this.#server.forceShutdown();
    for (const socket of this.#sockets) socket.destroy();
  }

  #addUnary(path: string, handle: UnaryHandler): void {
    const call = (call: ServerUnaryCall<Uint8Array, Uint8Array>, respond: sendUnaryData<Uint8Array>) => {
      const controller = this.#begin(call);
      const end = (code: GrpcCode) => {
        this.#calls.delete(controller);
        this.#options.onHandled(path, "unary", code);
      };
      handle(call.request, contextOf(call, controller.signal, this.#usesCommonNames)).then(
        (response) => {
          end(GRPC_CODE.ok);
          respond(null, this.#countSent(response));
        },
        (error: unknown) => {
          const status = this.#statusOf(error, path);
          end(status.code);
          respond(status);
        },
      );
    };
    this.#server.register(path, call, asBuffer, this.#deserialize, "unary");
  }

  #addStream(path: string, handle: StreamHandler): void {
    const call = (call: ServerDuplexStream<Uint8Array, Uint8Array>) => {
      const controller = this.#begin(call);
      const { signal } = controller;
      const end = (code: GrpcCode) => {
        this.#calls.delete(controller);
        this.#options.onHandled(path, "stream", code);
      };
      const respond = (message: Uint8Array) => writeMessage(call, this.#countSent(message), signal);
      handle(incomingMessages(call, signal), respond, contextOf(call, signal, this.#usesCommonNames)).then(
        () => {
          end(GRPC_CODE.ok);
          call.end();
        },
        (error: unknown) => {
          const status = this.#statusOf(error, path);
          end(status.code);
          // Emitting "error" is the only way to end a grpc-js stream with a status.
          if (!call.cancelled) call.emit("error", status);
        },
      );
    };
    this.#server.register(path, call, asBuffer, this.#deserialize, "bidi");
  }

  /** Counted here rather than in the serializer, which large messages bypass. */
  #countSent(message: Uint8Array): Uint8Array {
    if (this.#options.traffic !== undefined) this.#options.traffic.sentBytes += message.length;
    return message;
  }

  readonly #deserialize = (message: Buffer): Uint8Array => {
    if (this.#options.traffic !== undefined) this.#options.traffic.receivedBytes += message.length;
    return message;
  };

  #begin(call: EventEmitter) {
    const controller = new AbortController();
    this.#calls.add(controller);
    call.on("cancelled", () => controller.abort());
    if (this.#stopped !== undefined) controller.abort(new StoreError("Stopped"));
    return controller;
  }

  #statusOf(error: unknown, path: string): GrpcStatus {
    return statusOf(error, { path, logger: this.#options.logger });
  }
}

function contextOf(
  call: Pick<ServerUnaryCall<unknown, unknown>, "metadata" | "getPeer" | "getAuthContext">,
  signal: AbortSignal,
  namesUser: boolean,
): CallContext {
  let metadata: ReadonlyMap<string, string> | undefined;
  return {
    // Computed lazily, because few handlers read the metadata.
    get metadata() {
      metadata ??= firstValues(call.metadata);
      return metadata;
    },
    signal,
    get peer() {
      return call.getPeer();
    },
    get commonName() {
      return namesUser ? [call.getAuthContext()?.sslPeerCertificate?.subject?.CN].flat().at(-1) : undefined;
    },
  };
}

function firstValues(metadata: Metadata): ReadonlyMap<string, string> {
  return new Map(Object.entries(metadata.getMap()).map(([key, value]) => [key, value.toString()]));
}
