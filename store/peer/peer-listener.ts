import type { Server, Socket } from "node:net";
import { errorMessage } from "../../base/errors.ts";
import { LogRateLimiter } from "../../base/log/rate-limiter.ts";
import { idText } from "../raft/id-text.ts";
import type { TlsAcceptor } from "../tls/types.ts";
import { FrameChannel } from "./frame-channel.ts";
import { decodeHello, encodeHelloResponse, type Hello, type Refusal } from "./handshake.ts";
import type { PeerContext } from "./peer-context.ts";
import { PeerError } from "./peer-error.ts";
import { listen, type PeerAddress } from "./peer-socket.ts";

/** Validates inbound connections and takes over the accepted ones. */
export interface ConnectionHandler {
  /** Returns undefined to accept the connection. */
  validate(hello: Hello): Refusal | undefined;
  /** Called after the handshake. Takes ownership of the channel. */
  admit(hello: Hello, channel: FrameChannel): void;
}

/** Listens on the peer ports and performs the listener's side of the handshake. */
export class PeerListener {
  readonly #context: PeerContext;
  readonly #handler: ConnectionHandler;
  readonly #servers: Server[] = [];
  readonly #acceptors: TlsAcceptor[] = [];
  /** Connections that haven't sent a hello yet, or were refused. */
  readonly #handshaking = new Set<FrameChannel>();
  readonly #logLimits: LogRateLimiter;
  #isClosed = false;

  constructor(context: PeerContext, handler: ConnectionHandler) {
    this.#context = context;
    this.#handler = handler;
    const { clock, limits } = context;
    this.#logLimits = new LogRateLimiter({ clock, intervalMs: limits.rejectLogMs });
  }

  /** Resolves with the bound port. Rejects with Node's error (EADDRINUSE, EACCES, …). */
  async listen(address: PeerAddress): Promise<number> {
    const { server, port } = await listen(address, (socket) => this.#accept(socket));
    // For example EMFILE. The server keeps listening.
    server.on("error", (error) =>
      this.#warn("cannot accept a peer connection", { reason: errorMessage(error) }),
    );
    this.#servers.push(server);
    if (address.tls !== undefined) this.#acceptors.push(address.tls);
    return port;
  }

  /** Idempotent. Doesn't close the connections that were handed over. */
  async close(): Promise<void> {
    this.#isClosed = true;
    const closed = this.#servers
      .splice(0)
      .map((server) => new Promise<void>((resolve) => server.close(() => resolve())));
    for (const acceptor of this.#acceptors) acceptor.close();
    for (const channel of this.#handshaking)
      channel.destroy(new PeerError("EPEERCLOSED", "The member is stopping"));
    await Promise.all(closed);
  }

  #accept(socket: Socket): void {
    const { later, limits } = this.#context;
    if (this.#isClosed) {
      socket.destroy();
      return;
    }
    // Evict the oldest. If the newest were refused instead, a few idle connections could lock out real members, which
    // send their hello at once.
    const oldest = this.#handshaking.values().next().value;
    if (oldest !== undefined && this.#handshaking.size >= limits.handshakesMax) {
      this.#handshaking.delete(oldest);
      oldest.destroy(
        new PeerError(
          "EPEERTIMEOUT",
          `more than ${limits.handshakesMax} connections have not completed the handshake`,
        ),
      );
    }
    const channel = new FrameChannel(socket, { later, limits });
    this.#handshaking.add(channel);
    const timer = setTimeout(() => {
      channel.destroy(new PeerError("EPEERTIMEOUT", `no handshake within ${limits.helloMs} ms`));
    }, limits.helloMs);
    channel
      .read()
      .then((frame) => this.#onHello(channel, decodeHello(frame)))
      .catch((error: unknown) => this.#reject(channel, error))
      .finally(() => clearTimeout(timer));
    void channel.closed.then(() => this.#handshaking.delete(channel));
  }

  #onHello(channel: FrameChannel, hello: Hello): void {
    const refusal = this.#handler.validate(hello);
    this.#respond(channel, refusal);
    if (refusal === undefined) {
      this.#handshaking.delete(channel);
      this.#handler.admit(hello, channel);
      return;
    }
    this.#logRefusal(channel, hello, refusal);
    channel.end();
  }

  /** Handles a failure before a valid hello. Anything but a PeerError is a bug and is rethrown. */
  #reject(channel: FrameChannel, error: unknown): void {
    if (!(error instanceof PeerError)) throw error;
    const { head, remote } = channel;
    if (error.code === "EPEERVERSION") this.#respond(channel, "version");
    else if (error.code === "EPEERMESSAGE") this.#respond(channel, "malformed");
    else if (isHttp(head)) channel.write(HTTP_REFUSAL);
    channel.end();
    if (this.#isClosed) return;
    if (error.code === "EPEERCLOSED" && head.length === 0) {
      // Usually a port probe.
      this.#context.logger.debug({ remote }, "connection on the peer port was closed before the handshake");
      return;
    }
    const sent = describeClient(head);
    this.#warn("rejected connection on the peer port", { remote, reason: error.message, sent });
  }

  #respond(channel: FrameChannel, refusal: Refusal | undefined): void {
    const { clusterId, id } = this.#context;
    channel.write(encodeHelloResponse({ refusal, clusterId, memberId: id }));
  }

  #logRefusal(channel: FrameChannel, hello: Hello, refusal: Refusal): void {
    const suppressed = this.#logLimits.admit(REFUSING[refusal]);
    if (suppressed === undefined) return;
    this.#context.logger.warn(
      {
        remote: channel.remote,
        peer: idText(hello.from),
        target: idText(hello.to),
        member: idText(this.#context.id),
        peerCluster: idText(hello.clusterId),
        cluster: idText(this.#context.clusterId),
        suppressed,
      },
      REFUSING[refusal],
    );
  }

  #warn(what: string, fields: object): void {
    const suppressed = this.#logLimits.admit(what);
    if (suppressed !== undefined) this.#context.logger.warn({ ...fields, suppressed }, what);
  }
}

/** Uses etcd's messages where they exist. */
const REFUSING: Readonly<Record<Refusal, string>> = {
  cluster: "request cluster ID mismatch",
  removed: "rejected connection from remote peer because it was removed",
  unknown: "failed to find remote peer in cluster",
  target: "ignored connection; ID mismatch",
  busy: "rejected a second snapshot from remote peer",
  unasked: "rejected a late reverse connection from remote peer",
  version: "failed version compatibility check",
  malformed: "could not read the handshake of remote peer",
};

/** Guesses from its first bytes what kind of client connected to the peer port. */
function describeClient(head: Buffer): string {
  const text = head.toString("latin1");
  if (text.startsWith("PRI * HTTP/2")) return "an HTTP/2 or gRPC client; clients must use the client port";
  if (isHttp(head)) return "an HTTP request";
  if (head[0] === 0x16 && head[1] === 0x03)
    return "a TLS client, but this URL in --listen-peer-urls starts with http://";
  return head.length === 0 ? "nothing" : `bytes 0x${head.toString("hex")}`;
}

function isHttp(head: Buffer): boolean {
  return /^(?:GET|POST|PUT|HEAD|DELETE|OPTIONS|PATCH|CONNECT|TRACE) /.test(head.toString("latin1"));
}

/** The response to a browser or `curl` on the peer port. */
const HTTP_REFUSAL = Buffer.from(
  [
    "HTTP/1.1 400 Bad Request",
    "content-type: text/plain",
    "connection: close",
    "",
    "This is the store's peer port. Clients must connect to one of its --listen-client-urls.",
    "",
  ].join("\r\n"),
);
