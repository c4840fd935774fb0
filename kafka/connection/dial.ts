import type { Socket } from "node:net";
import { CodedError } from "../../base/errors.ts";
import { type HostPort, hostPortText } from "../../base/net/address.ts";
import { type DialOptions, dial, dialAndGreet } from "../../base/net/dial.ts";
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
const REACHED_MAX = 1024;

interface Suspect {
  readonly hint: string;
  readonly option?: string;
}

const BUSY = "it may be at a connection limit (such as max.connections.per.ip) or shutting down";
/** A broker gives no reason when it closes a connection. These are the likely ones at each stage. */
const IF_CLOSED = {
  reachedBefore: { hint: BUSY },
  withoutTls: {
    hint: `${BUSY}, require TLS (sink.tls), or be older than Kafka 0.10`,
    option: "sink.tls.enabled",
  },
  duringTls: { hint: `${BUSY}, or this port may not use TLS (sink.tls.enabled)` },
  afterTls: { hint: `${BUSY}, or require sink.tls.cert`, option: "sink.tls.cert" },
  atLogin: {
    hint: "it may require different authentication settings (sink.sasl)",
    option: "sink.sasl.mechanism",
  },
} satisfies Record<string, Suspect>;

type DialerDeps = Pick<ClientDeps, "clock" | "observer" | "variables">;

/** Opens authenticated connections. TLS files and tokens are reread for each one, so renewals take effect. */
export class Dialer {
  readonly requestTimeoutMs: number;
  readonly payloadBytesMax: number;
  readonly #options: KafkaOptions;
  readonly #deps: DialerDeps;
  readonly #mechanism: Mechanism | undefined;
  /** The addresses that have responded with these TLS settings. */
  readonly #reached = new Set<string>();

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
    const { clock } = this.#deps;
    const connection = await this.#connect(address, signal);
    try {
      connection.versionOf(PRODUCE);
      const beganAtMs = clock.monotonicMs();
      const sessionMs =
        this.#mechanism === undefined
          ? 0
          : await logIn(connection, this.#mechanism, { host: address.host, signal });
      if (sessionMs > 0) connection.renewAtMs = beganAtMs + sessionMs * SESSION_SHARE;
      return { connection, clusterId: (await connection.request(METADATA, [])).clusterId };
    } catch (error) {
      connection.close(error);
      throw explainReset(error, IF_CLOSED.atLogin);
    }
  }

  /** Resolves with a connection to the first of the name's addresses that responds to ApiVersions. */
  async #connect(address: HostPort, signal: AbortSignal): Promise<KafkaConnection> {
    const { tls } = this.#options;
    let ifClosed: Suspect = tls.enabled ? IF_CLOSED.duringTls : IF_CLOSED.withoutTls;
    try {
      const connection = await dialAndGreet(address, await dialOptions(address, tls, signal), (socket) => {
        if (tls.enabled) ifClosed = IF_CLOSED.afterTls;
        return this.#negotiate(socket, signal);
      });
      this.#reached.add(hostPortText(address));
      for (const oldest of this.#reached) if (this.#reached.size > REACHED_MAX) this.#reached.delete(oldest);
      return connection;
    } catch (error) {
      // A client certificate can expire, but a port rarely changes its protocol.
      const isProven = ifClosed !== IF_CLOSED.afterTls && this.#reached.has(hostPortText(address));
      throw explainReset(error, isProven ? IF_CLOSED.reachedBefore : ifClosed);
    }
  }

  async #negotiate(socket: Socket, signal: AbortSignal): Promise<KafkaConnection> {
    const { clock, observer } = this.#deps;
    const connection = new KafkaConnection(socket.setKeepAlive(true, KEEP_ALIVE_MS), {
      clock,
      requestTimeoutMs: this.requestTimeoutMs,
      clientId: Buffer.from(this.clientId),
      onThrottle: (ms) => observer?.onThrottle?.(ms),
    });
    const onAbort = () => connection.close(signal.reason);
    if (signal.aborted) onAbort();
    signal.addEventListener("abort", onAbort);
    socket.once("close", () => signal.removeEventListener("abort", onAbort));
    await connection.negotiate();
    return connection;
  }
}

/** Opens a TCP or TLS socket to a broker, for kafkajs. */
export async function dialBroker(
  address: HostPort,
  options: KafkaOptions["tls"],
  { signal }: { readonly signal: AbortSignal },
): Promise<Socket> {
  try {
    const socket = await dial(address, await dialOptions(address, options, signal));
    return socket.setKeepAlive(true, KEEP_ALIVE_MS);
  } catch (error) {
    throw options.enabled ? explainReset(error, IF_CLOSED.duringTls) : error;
  }
}

async function dialOptions(
  address: HostPort,
  options: KafkaOptions["tls"],
  signal: AbortSignal,
): Promise<DialOptions> {
  // Java brokers abort the handshake if the SNI name has an underscore, as Docker Compose service names often do.
  const omitsServerName = address.host.includes("_");
  const tls = options.enabled
    ? {
        secureContext: clientContext(await readTlsFiles(options, tlsFileError)),
        omitsServerName,
        ...VERIFICATION[options.verify ?? "full"],
      }
    : undefined;
  return { tls, timeoutMs: CONNECT_TIMEOUT_MS, signal };
}

function explainReset(error: unknown, { hint, option }: Suspect): unknown {
  return isConnectionReset(error)
    ? new CodedError("ECONNRESET", `it closed the connection: ${hint}`, { option })
    : error;
}
