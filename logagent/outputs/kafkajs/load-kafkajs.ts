import type { Socket } from "node:net";
import type { Kafka, SASLOptions } from "kafkajs";
import { splitHostPort } from "../../../base/net/address.ts";
import { LOOKUP_TIMEOUT_MS } from "../../../base/net/lookup.ts";
import { readNamedTlsFiles } from "../../../base/net/tls-files.ts";
import { compress, decompress } from "../../pipeline/encode/compress.ts";
import { CONNECT_TIMEOUT_MS, dialBroker } from "../kafka/connection/dial.ts";
import { tlsFileError } from "../kafka/kafka-errors.ts";
import type { KafkaOptions } from "../kafka/topic-facts.ts";
import { clientIdOf, REQUEST_TIMEOUT_MS_DEFAULT } from "../kafka/topic-facts.ts";
import type { SinkDeps } from "../options.ts";
import { DialedSocket } from "./dialed-socket.ts";

/** A login is renewed this long before its end. With the default of 10 s, a short one would be renewed more often than brokers allow. */
const RENEW_BEFORE_MS = 300;

/** Loads the library, and makes a client that connects to nothing yet. `token` gives a bearer token. */
export async function loadKafkajs(
  options: KafkaOptions,
  token: () => Promise<string>,
  deps: SinkDeps,
): Promise<Kafka> {
  const { default: library } = await import("kafkajs");
  const { tls, sasl } = options;
  // kafkajs would report an unusable file as a network error.
  if (tls.enabled) await readNamedTlsFiles(tls, tlsFileError);
  // kafkajs knows zstd by number only.
  library.CompressionCodecs[library.CompressionTypes.ZSTD] = () => ({
    compress: (encoder: { readonly buffer: Buffer }) => compress(encoder.buffer, "zstd"),
    decompress: (buffer: Buffer) => decompress(buffer, "zstd"),
  });
  return new library.Kafka({
    reauthenticationThreshold: RENEW_BEFORE_MS,
    // kafkajs splits each at its first colon, which an IPv6 address has too.
    brokers: options.brokers
      .map(splitHostPort)
      .map(({ host, port }) => `${encodeURIComponent(host)}:${port}`),
    clientId: clientIdOf(options, deps),
    // kafkajs honors throttle times, but shows them only in the decoded responses of its debug log. Nothing is printed.
    logLevel: library.logLevel.DEBUG,
    logCreator:
      () =>
      ({ log }) => {
        const throttleTimeMs: unknown = log.data?.clientSideThrottleTime;
        if (typeof throttleTimeMs === "number" && throttleTimeMs > 0)
          deps.observer?.onThrottle?.(throttleTimeMs);
      },
    requestTimeout: options.requestTimeoutMs ?? REQUEST_TIMEOUT_MS_DEFAULT,
    // Retries are ours: only then is it known what became of a batch before the next is sent.
    retry: { retries: 0, initialRetryTime: 100 },
    // The dial has its own limits, and they expire first.
    connectionTimeout: LOOKUP_TIMEOUT_MS + 2 * CONNECT_TIMEOUT_MS,
    socketFactory: ({ host, port, onConnect }) => {
      const socket = new DialedSocket();
      void socket.connect(
        (abortable) => dialBroker({ host: decodeURIComponent(host), port }, tls, abortable),
        onConnect,
      );
      return socket as unknown as Socket;
    },
    ...(sasl.mechanism !== "none" && { sasl: saslConfig(sasl, token) }),
  });
}

function saslConfig(
  { mechanism, username, password, extensions = [] }: KafkaOptions["sasl"],
  token: () => Promise<string>,
): SASLOptions {
  if (mechanism !== "oauthbearer") return { mechanism, username, password } as SASLOptions;
  const byName = Object.fromEntries(extensions.map((text) => text.split(/=(.*)/)));
  return { mechanism, oauthBearerProvider: async () => ({ value: await token(), extensions: byName }) };
}
