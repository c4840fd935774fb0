import { once } from "node:events";
import { type AddressInfo, createServer, type Server } from "node:net";
import { CodedError, errorMessage } from "../../../base/errors.ts";
import { splitHostPort } from "../../../base/host-port.ts";
import type { Logger } from "../../../base/log.ts";
import { HTTP2_LIMITS } from "../../http2/http2-limits.ts";
import { Http2Server } from "../../http2/http2-server.ts";
import { ConnectionError, ERROR } from "../../http2/protocol.ts";
import { type GrpcAdapter, type GrpcAdapterOptions, STOP_LIMIT_MS } from "../grpc-adapter.ts";
import { answerHttp1 } from "./not-grpc.ts";
import { router } from "./route.ts";

/** A whole fleet connects at once after a restart. The kernel lowers this to net.core.somaxconn. */
const BACKLOG_MAX = 65_535;
/** etcd's default of `--max-concurrent-streams`, which means that nobody chose a limit. */
const STREAMS_NOT_SET = 2 ** 32 - 1;
/** gRPC's default, for a timeout of 0. */
const KEEPALIVE_TIMEOUT_MS = 20_000;

/** Carries a service table on the store's own HTTP/2. */
export class OwnAdapter implements GrpcAdapter {
  readonly #logger: Logger;
  readonly #http2: Http2Server;
  readonly #listeners: Server[] = [];
  #stopped: Promise<void> | undefined;

  constructor(options: GrpcAdapterOptions) {
    const { concurrentStreamsMax, keepaliveIntervalMs, keepaliveTimeoutMs } = options;
    this.#logger = options.logger;
    this.#http2 = new Http2Server({
      streamsMax: concurrentStreamsMax === STREAMS_NOT_SET ? HTTP2_LIMITS.streams : concurrentStreamsMax,
      keepalive: {
        intervalMs: keepaliveIntervalMs,
        timeoutMs: keepaliveTimeoutMs > 0 ? keepaliveTimeoutMs : KEEPALIVE_TIMEOUT_MS,
      },
      handlerFor: (peer) => router(options, peer),
      onHttp1: answerHttp1,
      onFailure: (peer, error) => this.#logFailure(peer, error),
    });
  }

  async listen(address: string): Promise<number> {
    const listener = createServer({ noDelay: true }, (socket) =>
      this.#http2.accept(socket, `${socket.remoteAddress}:${socket.remotePort}`),
    );
    try {
      await once(listener.listen({ ...splitHostPort(address), backlog: BACKLOG_MAX }), "listening");
    } catch (error) {
      throw new CodedError("ELISTEN", errorMessage(error), { cause: error });
    }
    listener.on("error", (error) =>
      this.#logger.warn({ address, error: error.message }, "cannot accept a client connection"),
    );
    const { port } = listener.address() as AddressInfo;
    if (this.#stopped === undefined) this.#listeners.push(listener);
    else listener.close();
    return port;
  }

  stop(): Promise<void> {
    this.#stopped ??= this.#stop();
    return this.#stopped;
  }

  async #stop(): Promise<void> {
    // A listener has closed when its last connection has.
    const closed = this.#listeners.map((listener) => new Promise((resolve) => listener.close(resolve)));
    this.#http2.drain();
    const force = setTimeout(() => this.#http2.destroy(), STOP_LIMIT_MS);
    await Promise.all(closed);
    clearTimeout(force);
  }

  #logFailure(peer: string, error: unknown): void {
    const fields = { peer, error: errorMessage(error) };
    if (!(error instanceof ConnectionError)) {
      this.#logger.error(
        { ...fields, stack: error instanceof Error ? error.stack : undefined },
        "client connection failed",
      );
    } else if (error.code === ERROR.enhanceYourCalm)
      this.#logger.warn(fields, "closed a client connection at a limit");
    else this.#logger.debug(fields, "closed a client connection");
  }
}
