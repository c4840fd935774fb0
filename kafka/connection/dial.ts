import type { Socket } from "node:net";
import { CodedError } from "../../base/errors.ts";
import type { HostPort } from "../../base/net/address.ts";
import { dial } from "../../base/net/dial.ts";
import { clientContext, VERIFICATION } from "../../base/net/tls-client.ts";
import { readTlsFiles } from "../../base/net/tls-files.ts";
import { isConnectionReset, tlsFileError } from "../errors.ts";
import { type ClientDeps, clientIdOf, type KafkaOptions, payloadBytesMax } from "../options.ts";
import { METADATA } from "../protocol/metadata.ts";
import { PRODUCE } from "../protocol/produce.ts";
import { KafkaConnection } from "./connection.ts";
import { logIn, type Mechanism, mechanismOf } from "./sasl.ts";

export const CONNECT_TIMEOUT_MS = 5_000;
/** Load balancers silently drop idle connections after a few minutes. */
const KEEP_ALIVE_MS = 60_000;
/** A connection is replaced after this fraction of its SASL session lifetime. */
const SESSION_SHARE = 0.8;

type DialerDeps = Pick<ClientDeps, "clock" | "observer" | "variables">;

/** Opens authenticated connections. TLS files and tokens are reread for each one, so renewals take effect. */
export class Dialer {
  readonly requestTimeoutMs: number;
  readonly payloadBytesMax: number;
  readonly #options: KafkaOptions;
  readonly #deps: DialerDeps;
  readonly #mechanism: Mechanism | undefined;

  constructor(options: KafkaOptions, deps: DialerDeps) {
    this.requestTimeoutMs = options.requestTimeoutMs;
    this.payloadBytesMax = payloadBytesMax(options);
    this.#options = options;
    this.#deps = deps;
    this.#mechanism = mechanismOf(options, deps.clock);
  }

  /** Changes with the agent's identity, and when its Kubernetes node gets a zone. */
  get clientId(): string {
    return clientIdOf(this.#options, this.#deps);
  }

  /** Connects, negotiates versions, authenticates and fetches the cluster id. `signal` also closes the connection later. */
  async dial(
    address: HostPort,
    { signal }: { readonly signal: AbortSignal },
  ): Promise<{ connection: KafkaConnection; clusterId: string }> {
    const { clock, observer } = this.#deps;
    const socket = await dialBroker(address, this.#options.tls, { signal });
    const connection = new KafkaConnection(socket, {
      clock,
      requestTimeoutMs: this.requestTimeoutMs,
      clientId: Buffer.from(this.clientId),
      onThrottle: (ms) => observer?.onThrottle?.(ms),
    });
    const onAbort = () => connection.close(signal.reason);
    if (signal.aborted) onAbort();
    signal.addEventListener("abort", onAbort);
    socket.once("close", () => signal.removeEventListener("abort", onAbort));
    let ifClosed = this.#options.tls.enabled
      ? { hint: "it may require sink.tls.cert", option: "sink.tls.cert" }
      : {
          hint: "it may be shutting down, require TLS (sink.tls), or be older than Kafka 0.10",
          option: "sink.tls.enabled",
        };
    try {
      await connection.negotiate();
      connection.versionOf(PRODUCE);
      ifClosed = {
        hint: "it may require different authentication settings (sink.sasl)",
        option: "sink.sasl.mechanism",
      };
      const beganAtMs = clock.monotonicMs();
      const sessionMs =
        this.#mechanism === undefined
          ? 0
          : await logIn(connection, this.#mechanism, { host: address.host, signal });
      if (sessionMs > 0) connection.renewAtMs = beganAtMs + sessionMs * SESSION_SHARE;
      return { connection, clusterId: (await connection.request(METADATA, [])).clusterId };
    } catch (error) {
      connection.close(error);
      throw isConnectionReset(error)
        ? new CodedError("ECONNRESET", `it closed the connection: ${ifClosed.hint}`, ifClosed)
        : error;
    }
  }
}

/** Opens a TCP or TLS socket to a broker. Used by both Kafka drivers. */
export async function dialBroker(
  address: HostPort,
  options: KafkaOptions["tls"],
  { signal }: { readonly signal: AbortSignal },
): Promise<Socket> {
  // Java brokers abort the handshake if the SNI name has an underscore, as Docker Compose service names often do.
  const omitsServerName = address.host.includes("_");
  const tls = options.enabled
    ? {
        secureContext: clientContext(await readTlsFiles(options, tlsFileError)),
        omitsServerName,
        ...VERIFICATION[options.verify ?? "full"],
      }
    : undefined;
  try {
    const socket = await dial(address, { tls, timeoutMs: CONNECT_TIMEOUT_MS, signal });
    return socket.setKeepAlive(true, KEEP_ALIVE_MS);
  } catch (error) {
    throw options.enabled && isConnectionReset(error)
      ? new CodedError("ECONNRESET", "it closed the connection: this port may not use TLS (sink.tls.enabled)")
      : error;
  }
}
