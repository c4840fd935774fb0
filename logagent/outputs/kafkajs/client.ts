import { addAbortListener, EventEmitter } from "node:events";
import type { Socket } from "node:net";
import type { Kafka, SASLOptions } from "kafkajs";
import type { Abortable } from "../../../base/async/abort.ts";
import type { Clock } from "../../../base/async/clock.ts";
import { splitHostPort } from "../../../base/net/address.ts";
import { LOOKUP_TIMEOUT_MS } from "../../../base/net/lookup.ts";
import { sendQueueBytes } from "../../../base/net/send-queue.ts";
import { readNamedTlsFiles } from "../../../base/net/tls-files.ts";
import { compress, decompress } from "../../../kafka/compression/compress.ts";
import { CONNECT_TIMEOUT_MS, dialBroker } from "../../../kafka/connection/dial.ts";
import { FrameReader } from "../../../kafka/connection/frame-reader.ts";
import { saslPassword } from "../../../kafka/connection/secrets.ts";
import { Watchdog, type WatchedRequest } from "../../../kafka/connection/watchdog.ts";
import { tlsFileError } from "../../../kafka/errors.ts";
import { clientIdOf, type KafkaOptions } from "../../../kafka/options.ts";
import { COMPRESSION_CODES } from "../../../kafka/records/batch-header.ts";
import { levelOf } from "../kafka/producer-settings.ts";
import type { SinkDeps } from "../options.ts";

/**
 * Re-authenticate this long before a session expires. With the default of 10 s, a short session would be renewed more
 * often than brokers allow.
 */
const RENEW_BEFORE_MS = 300;

/** Loads kafkajs and creates an unconnected client. `token` supplies OAUTHBEARER tokens. `signal` fails pending requests. */
export async function loadKafkajs(
  options: KafkaOptions,
  token: () => Promise<string>,
  deps: SinkDeps & Abortable,
): Promise<Kafka> {
  const { default: library } = await import("kafkajs");
  await import("./idle-timer.ts");
  const { tls, sasl } = options;
  // kafkajs would report an unusable file as a network error.
  if (tls.enabled) await readNamedTlsFiles(tls, tlsFileError);
  for (const name of ["gzip", "snappy", "lz4", "zstd"] as const) {
    const level = levelOf(options, name);
    // The only codec that comes with kafkajs is gzip, at a fixed level.
    if (name === "gzip" && level === undefined) continue;
    library.CompressionCodecs[COMPRESSION_CODES[name]] = () => ({
      compress: (encoder: { readonly buffer: Buffer }) => compress(encoder.buffer, name, level),
      decompress: (buffer: Buffer) => decompress(buffer, name),
    });
  }
  return new library.Kafka({
    reauthenticationThreshold: RENEW_BEFORE_MS,
    // kafkajs splits an address at its first colon, so the colons of IPv6 addresses are escaped.
    brokers: options.brokers
      .map(splitHostPort)
      .map(({ host, port }) => `${encodeURIComponent(host)}:${port}`),
    clientId: clientIdOf(options, deps),
    // kafkajs honors throttle times, but exposes them only in its debug log. Nothing is printed.
    logLevel: library.logLevel.DEBUG,
    logCreator:
      () =>
      ({ log }) => {
        const throttleTimeMs: unknown = log.data?.clientSideThrottleTime;
        if (typeof throttleTimeMs === "number" && throttleTimeMs > 0)
          deps.observer?.onThrottle?.(throttleTimeMs);
      },
    requestTimeout: options.requestTimeoutMs,
    // The socket's watchdog does that, and allows for a slow link.
    enforceRequestTimeout: false,
    // The sink does the retries, because it must know a batch's outcome before it sends the next.
    retry: { retries: 0, initialRetryTime: 100 },
    // Our dial has its own timeouts, which expire first.
    connectionTimeout: LOOKUP_TIMEOUT_MS + 2 * CONNECT_TIMEOUT_MS,
    socketFactory: ({ host, port, onConnect }) => {
      const socket = new DialedSocket(deps, options.requestTimeoutMs);
      void socket.connect(
        (abortable) => dialBroker({ host: decodeURIComponent(host), port }, tls, abortable),
        onConnect,
      );
      return socket as unknown as Socket;
    },
    ...(sasl.mechanism !== "none" && { sasl: saslConfig(sasl, token) }),
  });
}

function saslConfig(sasl: KafkaOptions["sasl"], token: () => Promise<string>): SASLOptions {
  const { mechanism, username, extensions = [] } = sasl;
  if (mechanism !== "oauthbearer" && mechanism !== "aws-msk-iam")
    return {
      mechanism,
      username,
      // kafkajs reads this for each authentication.
      get password() {
        return saslPassword(sasl);
      },
    } as SASLOptions;
  const byName = Object.fromEntries(extensions.map((text) => text.split(/=(.*)/)));
  return {
    mechanism: "oauthbearer",
    oauthBearerProvider: async () => ({ value: await token(), extensions: byName }),
  };
}

/** The subset of `net.Socket` that kafkajs uses. kafkajs needs a socket synchronously, but our dial is asynchronous. */
class DialedSocket extends EventEmitter {
  readonly #ended = new AbortController();
  readonly #frames = new FrameReader();
  /** Oldest first. kafkajs writes each request with one call. */
  readonly #pending: WatchedRequest[] = [];
  readonly #clock: Clock;
  readonly #closing: AbortSignal;
  readonly #watchdog: Watchdog;
  #socket: Socket | undefined;

  constructor({ clock, signal }: SinkDeps & Abortable, requestTimeoutMs: number) {
    super();
    this.#clock = clock;
    this.#closing = signal;
    this.#watchdog = new Watchdog({
      clock,
      requestTimeoutMs,
      signal: this.#ended.signal,
      oldest: () => this.#pending[0],
      sendQueueBytes: async () => this.#socket && (await sendQueueBytes(this.#socket)),
      onTimeout: (error) => this.#socket?.destroy(error),
    });
  }

  /** Calls `onConnect` or emits "error", also after `end()`: otherwise kafkajs waits for its connection timeout. */
  async connect(dial: (options: Abortable) => Promise<Socket>, onConnect: () => void): Promise<void> {
    const signal = AbortSignal.any([this.#ended.signal, this.#closing]);
    try {
      this.#socket = await dial({ signal });
      signal.throwIfAborted();
    } catch (error) {
      this.#socket?.destroy();
      this.emit("error", error);
      return;
    }
    const socket = this.#socket;
    socket.on("data", (chunk: Buffer) => this.#countResponses(chunk));
    for (const event of ["data", "end", "error"]) socket.on(event, (value) => this.emit(event, value));
    // Otherwise kafkajs would apply its long connection timeout, which allows for DNS, to the first response.
    const onTimeout = () => socket.destroy(new Error(`no response within ${CONNECT_TIMEOUT_MS} ms`));
    socket.setTimeout(CONNECT_TIMEOUT_MS, onTimeout).once("data", () => socket.setTimeout(0));
    // kafkajs disconnects only after the pending responses, which can take minutes on a slow link.
    const closing = addAbortListener(this.#closing, () => socket.destroy(new Error("the sink is closed")));
    socket.once("close", () => closing[Symbol.dispose]());
    onConnect();
  }

  write(bytes: Buffer): void {
    this.#socket?.write(bytes);
    this.#pending.push({ sentAtMs: this.#clock.monotonicMs() });
    this.#watchdog.start();
  }

  end(): void {
    this.#ended.abort();
    this.#socket?.end();
  }

  unref(): void {
    this.#socket?.unref();
  }

  #countResponses(chunk: Buffer): void {
    this.#watchdog.restart();
    try {
      this.#pending.splice(0, this.#frames.push(chunk).length);
    } catch (error) {
      this.#socket?.destroy(error as Error);
    }
  }
}
