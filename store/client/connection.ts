import { isIP, type Socket } from "node:net";
import { checkServerIdentity } from "node:tls";
import {
  type ChannelCredentials,
  type ChannelOptions,
  Client,
  type ClientDuplexStream,
  connectivityState,
  credentials,
  type Metadata,
} from "@grpc/grpc-js";
import { untilAborted } from "../../base/async/abort.ts";
import { errorMessage } from "../../base/errors.ts";
import { invariant } from "../../base/invariant.ts";
import { splitHostPort } from "../../base/net/address.ts";
import { inDialOrder, lookupHost } from "../../base/net/lookup.ts";
import { clientContext, serverNameOf } from "../../base/net/tls-client.ts";
import type { Endpoint } from "./endpoint.ts";
import { TransportTrouble } from "./failure.ts";
import { resolvedTarget, withDialSockets } from "./grpc-hooks.ts";
import type { ClientLimits } from "./limits.ts";
import type { Method } from "./method.ts";

/** What a TLS connection is made with; PEM. */
export interface TlsOptions {
  /** Absent: only the authorities of Node. `readTlsFiles` adds those of the system. */
  readonly ca?: Buffer;
  /** The client's certificate and key, where the store asks for one. */
  readonly cert?: Buffer;
  readonly key?: Buffer;
  /** Take any certificate; for tests. */
  readonly skipVerify?: boolean;
}

/** Asked anew for each connection, so that files that were renewed or mended are used; may throw. */
export type TlsSource = (endpoint: Pick<Endpoint, "text">) => Promise<TlsOptions>;

/** The largest message in each direction. Absent or 0: the limit of etcd's own client. */
export interface MessageLimits {
  readonly sendBytesMax?: number;
  readonly receiveBytesMax?: number;
}

/** Messages to the store, in bytes; etcd takes no larger ones (`--max-request-bytes` and its allowance). */
const SEND_BYTES_MAX = 2 * 1024 * 1024;
/** Answers, in bytes: what etcd's own client takes. */
const RECEIVE_BYTES_MAX = 2 ** 31 - 1;
/** grpc-js closes a channel that had no call for a while; a client that is there is there to be used. */
const CHANNEL_IDLE_MS = 2 ** 31 - 1;

/**
 * One HTTP/2 connection to one endpoint, made when it is first used. When it breaks it is thrown away and another one is
 * made: when to try again is decided in one place, and not by the library's own back-off.
 */
export class Connection {
  readonly endpoint: Endpoint;
  readonly #options: ConnectionOptions;
  #opening: Promise<void> | undefined;
  #client: Client | undefined;
  readonly #closing = new AbortController();
  readonly #silent = new AbortController();
  #hasConnected = false;
  /** The current channel has been connected. */
  #isChannelUsed = false;
  /** Those that the current channel opened before it connected. */
  readonly #dialSockets = new Set<Socket>();

  constructor(endpoint: Endpoint, options: ConnectionOptions) {
    this.endpoint = endpoint;
    this.#options = options;
  }

  /** Closed by {@link close}, or never usable again. */
  get closed(): boolean {
    return this.#closing.signal.aborted;
  }

  /** Aborted by {@link close}. A stream that stands open without work would keep the socket. */
  get closing(): AbortSignal {
    return this.#closing.signal;
  }

  /** Aborted by {@link giveUp}. A stream that would wait for ever has to end then. */
  get silent(): AbortSignal {
    return this.#silent.signal;
  }

  /** The other side has greeted, and the connection still stands. */
  get isConnected(): boolean {
    return this.#client?.getChannel().getConnectivityState(false) === connectivityState.READY;
  }

  /** It was connected at some time. */
  get hasConnected(): boolean {
    return this.#hasConnected || this.isConnected;
  }

  /**
   * Resolves when it is connected, or has failed to connect: a call then leaves at once, or fails at once with the reason
   * and without leaving. The timeout starts after the DNS lookup. Throws TransportTrouble, or the signal's reason.
   */
  async settled(options: SettleOptions): Promise<void> {
    const { signal, timeoutMs } = options;
    await this.#prepare(options).finally(hasHostName(this.endpoint) ? options.onLookupEnd : undefined);
    return new Promise((resolve, reject) => {
      const finish = (act: () => void) => {
        clearTimeout(timer);
        signal.removeEventListener("abort", onAbort);
        act();
      };
      const onAbort = () => finish(() => reject(signal.reason));
      const timer = setTimeout(() => {
        const message = `no connection within ${Math.round(timeoutMs)} ms`;
        finish(() => reject(new TransportTrouble(message, { left: false })));
      }, timeoutMs);
      signal.addEventListener("abort", onAbort, { once: true });
      const look = () => {
        const state = this.closed ? connectivityState.SHUTDOWN : this.#dial();
        if (state === connectivityState.READY) this.#hasConnected = this.#isChannelUsed = true;
        if (state === connectivityState.IDLE || state === connectivityState.CONNECTING) {
          this.#settledClient.getChannel().watchConnectivityState(state, Number.POSITIVE_INFINITY, look);
        } else {
          finish(resolve);
        }
      };
      if (signal.aborted) onAbort();
      else look();
    });
  }

  /** Calls `listener` once, when a connection that stands breaks or is closed by the other side. */
  onBroken(listener: () => void): void {
    const channel = this.#settledClient.getChannel();
    if (this.closed || channel.getConnectivityState(false) !== connectivityState.READY) return;
    channel.watchConnectivityState(connectivityState.READY, Number.POSITIVE_INFINITY, () => {
      if (!this.closed) listener();
    });
  }

  /** One request, one answer. Rejects with a gRPC ServiceError, or the signal's reason. */
  unary<Request, Response>(
    method: Method<Request, Response>,
    request: Request,
    options: { readonly timeoutMs: number; readonly signal: AbortSignal; readonly metadata: Metadata },
  ): Promise<Response> {
    const { signal, metadata, timeoutMs } = options;
    return new Promise((resolve, reject) => {
      if (signal.aborted) return reject(signal.reason);
      const call = this.#settledClient.makeUnaryRequest(
        method.path,
        method.serialize,
        method.deserialize,
        request,
        metadata,
        { deadline: Date.now() + timeoutMs },
        (error, response) => {
          signal.removeEventListener("abort", onAbort);
          if (signal.aborted) reject(signal.reason);
          else if (error !== null) reject(error);
          else resolve(response as Response);
        },
      );
      const onAbort = () => call.cancel();
      signal.addEventListener("abort", onAbort, { once: true });
    });
  }

  /** Requests and answers as they come. The caller ends it or cancels it. */
  stream<Request, Response>(
    method: Method<Request, Response>,
    metadata: Metadata,
  ): ClientDuplexStream<Request, Response> {
    return this.#settledClient.makeBidiStreamRequest(
      method.path,
      method.serialize,
      method.deserialize,
      metadata,
    );
  }

  /** Calls under way go on to their end; new ones do not start. Idempotent. */
  close(): void {
    if (this.closed) return;
    this.#closing.abort("closed");
    if (!this.#isChannelUsed && !this.isConnected) for (const socket of this.#dialSockets) socket.destroy();
    this.#client?.close();
  }

  /** Closes it, because a call on it has got no answer. */
  giveUp(reason: string): void {
    this.close();
    this.#silent.abort(new TransportTrouble(reason, { left: true }));
  }

  /** Makes a channel for the endpoint's current addresses, unless there is a usable one. */
  async #prepare(options: { readonly signal: AbortSignal }): Promise<void> {
    // The name may point elsewhere by now, and the TLS files may have been renewed.
    if (this.#isChannelUsed && !this.closed && !this.isConnected) {
      this.#isChannelUsed = false;
      this.#dialSockets.clear();
      this.#opening = undefined;
    }
    this.#opening ??= this.#open();
    await untilAborted(this.#opening, options);
  }

  /** Starts to connect if it is idle. */
  #dial(): connectivityState {
    const onSocket = (socket: Socket) => {
      if (this.#isChannelUsed) return;
      // The library may dial after the close. Node tells of a socket before `connect`, which would revive a destroyed one.
      if (this.closed) process.nextTick(() => socket.destroy());
      this.#dialSockets.add(socket);
      socket.once("close", () => this.#dialSockets.delete(socket));
    };
    return withDialSockets(onSocket, () => this.#settledClient.getChannel().getConnectivityState(true));
  }

  get #settledClient(): Client {
    invariant(this.#client !== undefined, "a connection is settled before it is used");
    return this.#client;
  }

  async #open(): Promise<void> {
    try {
      const secure = await this.#credentials();
      const { target, options } = await this.#target();
      const client = new Client(target, secure, { ...channelOptions(this.#options), ...options });
      if (this.closed) client.close();
      // Calls that are under way on the previous channel still finish.
      this.#client?.close();
      this.#client = client;
    } catch (error) {
      this.#opening = undefined;
      throw new TransportTrouble(errorMessage(error), { left: false, cause: error });
    }
  }

  async #target(): Promise<ReturnType<typeof resolvedTarget>> {
    const { address, socket } = this.endpoint;
    if (socket !== undefined) return { target: address, options: {} };
    const { host, port } = splitHostPort(address);
    const found = await lookupHost(host, this.#closing).catch((error: unknown) => {
      // A closed channel needs no address.
      if (this.closed) return [];
      throw error;
    });
    return resolvedTarget(
      address,
      inDialOrder(host, found).map((ip) => ({ host: ip, port })),
    );
  }

  async #credentials(): Promise<ChannelCredentials> {
    const { socket } = this.endpoint;
    if (!this.endpoint.tls) return credentials.createInsecure();
    const { tls } = this.#options;
    const { skipVerify, ...files } = typeof tls === "function" ? await tls(this.endpoint) : tls;
    if ((files.cert === undefined) !== (files.key === undefined))
      throw new Error("TLS: a client certificate and its key must be given together");
    // gRPC's own variable. grpc-js ignores it when it is given a context.
    const ciphers = process.env.GRPC_SSL_CIPHER_SUITES;
    return withValidServerName(
      credentials.createFromSecureContext(clientContext({ ...files, ...(ciphers && { ciphers }) }), {
        rejectUnauthorized: skipVerify !== true,
        ...(socket && { checkServerIdentity: (_, shown) => checkServerIdentity(socket.serverName, shown) }),
      }),
    );
  }
}

export interface SettleOptions {
  readonly timeoutMs: number;
  readonly signal: AbortSignal;
  /** For an endpoint with a host name: called when its lookup has succeeded or failed, or at once if it is connected. */
  readonly onLookupEnd?: () => void;
}

interface ConnectionOptions {
  readonly limits: ClientLimits;
  readonly messageLimits?: MessageLimits;
  readonly tls: TlsOptions | TlsSource;
}

function hasHostName({ address, socket }: Endpoint): boolean {
  return socket === undefined && isIP(splitHostPort(address).host) === 0;
}

/**
 * grpc-js sends the host as SNI unchanged, even an IP address, and has no option for it. Without SNI, Node still checks the
 * certificate against the host.
 */
function withValidServerName(secure: ChannelCredentials): ChannelCredentials {
  const create = secure._createSecureConnector.bind(secure);
  secure._createSecureConnector = (...args) => {
    const connector = create(...args);
    const { connectionOptions } = connector as { connectionOptions?: { servername?: string | undefined } };
    if (connectionOptions?.servername !== undefined)
      connectionOptions.servername = serverNameOf(connectionOptions.servername);
    return connector;
  };
  return secure;
}

function channelOptions({ limits, messageLimits }: ConnectionOptions): ChannelOptions {
  return {
    "grpc.keepalive_time_ms": limits.keepAliveTimeMs,
    "grpc.keepalive_timeout_ms": limits.keepAliveTimeoutMs,
    "grpc.max_send_message_length": messageLimits?.sendBytesMax || SEND_BYTES_MAX,
    "grpc.max_receive_message_length": messageLimits?.receiveBytesMax || RECEIVE_BYTES_MAX,
    "grpc.client_idle_timeout_ms": CHANNEL_IDLE_MS,
    // A pool shared with other channels would carry one endpoint's back-off over to a new connection.
    "grpc.use_local_subchannel_pool": 1,
    // The store is on the machine's own network; etcd's client goes through no proxy either.
    "grpc.enable_http_proxy": 0,
    "grpc.enable_channelz": 0,
  };
}
