import { errorMessage } from "../../../../base/errors.ts";
import type { Logger } from "../../../../base/log/logger.ts";
import { HTTP2_LIMITS } from "../../../http2/http2-limits.ts";
import { Http2Server } from "../../../http2/http2-server.ts";
import { ConnectionError, ERROR } from "../../../http2/protocol.ts";
import type { TlsAcceptor } from "../../../tls/types.ts";
import { ClientPorts, stopServers } from "../client-ports.ts";
import type { GrpcAdapter, GrpcAdapterOptions } from "../grpc-adapter.ts";
import { Http1Server } from "../http/http1-server.ts";
import { router } from "./route.ts";

/** etcd's default for `--max-concurrent-streams`, treated as "not set". */
const STREAMS_NOT_SET = 2 ** 32 - 1;
/** gRPC's default, used when the timeout is 0. */
const KEEPALIVE_TIMEOUT_MS = 20_000;

/** Serves a service table on our own HTTP/2 implementation (`--grpc-transport own`). */
export class OwnAdapter implements GrpcAdapter {
  readonly #logger: Logger;
  readonly #http2: Http2Server;
  readonly #http1: Http1Server;
  readonly #ports: ClientPorts;
  #stopped: Promise<void> | undefined;

  constructor(options: GrpcAdapterOptions) {
    const { concurrentStreamsMax, keepaliveIntervalMs, keepaliveTimeoutMs } = options;
    this.#logger = options.logger;
    this.#http1 = new Http1Server(options.httpHandler);
    this.#ports = new ClientPorts((socket, client) => this.#http2.accept(socket, client), options.logger);
    this.#http2 = new Http2Server({
      streamsMax: concurrentStreamsMax === STREAMS_NOT_SET ? HTTP2_LIMITS.streams : concurrentStreamsMax,
      keepalive: {
        intervalMs: keepaliveIntervalMs,
        timeoutMs: keepaliveTimeoutMs > 0 ? keepaliveTimeoutMs : KEEPALIVE_TIMEOUT_MS,
      },
      handlerFor: (client) => router(options, client),
      onHttp1: (socket, client, first) => this.#http1.accept(socket, client, first),
      onFailure: (peer, error) => this.#logFailure(peer, error),
    });
  }

  listen(address: string, tls?: TlsAcceptor): Promise<number> {
    return this.#ports.listen(address, tls);
  }

  stop(): Promise<void> {
    this.#stopped ??= this.#stop();
    return this.#stopped;
  }

  async #stop(): Promise<void> {
    const closed = this.#ports.close();
    await stopServers([this.#http1, this.#http2], closed);
  }

  #logFailure(peer: string, error: unknown): void {
    const fields = { peer, error: errorMessage(error) };
    if (!(error instanceof ConnectionError)) {
      this.#logger.error(
        { ...fields, stack: error instanceof Error ? error.stack : undefined },
        "client connection failed",
      );
    } else if (error.code === ERROR.enhanceYourCalm)
      this.#logger.warn(fields, "closed a client connection that exceeded a limit");
    else this.#logger.debug(fields, "closed a client connection");
  }
}
