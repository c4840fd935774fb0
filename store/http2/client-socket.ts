import type { Duplex } from "node:stream";
import {
  Connection,
  type ConnectionHost,
  type ConnectionOptions,
  type RequestHandler,
} from "./connection.ts";
import type { FrameWriter } from "./frame-writer.ts";
import { HTTP2_LIMITS } from "./http2-limits.ts";
import { ConnectionError, ERROR } from "./protocol.ts";

/** The remote end of a connection. */
export interface Client {
  /** Address and port, for logs. */
  readonly peer: string;
  /** Whether the connection uses TLS. */
  readonly isSecure: boolean;
  /** From the client certificate. */
  readonly commonName?: string | undefined;
}

/** The server, as its sockets see it. */
export interface SocketOwner {
  readonly options: ConnectionOptions & {
    /** Called once per connection. */
    readonly handlerFor: (client: Client) => RequestHandler;
    /** Takes over a connection that starts with an HTTP/1 request. */
    readonly onHttp1: (socket: Duplex, client: Client, first: Buffer) => void;
    /** Called with the ConnectionError or bug that ended a connection. */
    readonly onFailure: (peer: string, error: unknown) => void;
  };
  /** Schedules a `flush()`. */
  schedule(client: ClientSocket): void;
  /** Schedules a `wake()` within `pingAckMs`. */
  scheduleSoon(client: ClientSocket): void;
  /** Ticks the connection at the full rate until it is idle again. */
  markActive(client: ClientSocket): void;
  forget(client: ClientSocket): void;
}

const HTTP1_REQUEST = /^(?:GET|HEAD|POST|PUT|DELETE|OPTIONS|PATCH) /;
const HTTP1_METHOD_BYTES_MAX = 8;

/** Connects a socket to its {@link Connection} state machine. */
export class ClientSocket implements ConnectionHost {
  readonly onRequest: RequestHandler;
  readonly #owner: SocketOwner;
  readonly #socket: Duplex;
  readonly #client: Client;
  readonly #connection: Connection;
  #hasReceivedData = false;
  #isScheduled = false;
  #isIdle = false;
  #overMs = 0;

  constructor(socket: Duplex, client: Client, owner: SocketOwner) {
    this.#owner = owner;
    this.#socket = socket;
    this.#client = client;
    this.onRequest = owner.options.handlerFor(client);
    this.#connection = new Connection(this, owner.options);
    const destroy = () => this.destroy();
    socket.on("data", (chunk: Buffer) => this.#receive(chunk));
    socket.on("end", destroy).on("error", destroy).on("close", destroy);
  }

  wake(): void {
    if (this.#isScheduled) return;
    this.#isScheduled = true;
    this.#owner.schedule(this);
  }

  wakeSoon(): void {
    this.#owner.scheduleSoon(this);
  }

  /** Writes once, unless the socket is waiting to drain. */
  flush(writer: FrameWriter): void {
    this.#isScheduled = false;
    const socket = this.#socket;
    if (!socket.writable || socket.writableNeedDrain) {
      this.#markActive();
      return;
    }
    this.#connection.writeTo(writer);
    if (writer.length > 0 && !socket.write(writer.take())) socket.once("drain", () => this.wake());
    // Half-close and keep reading. Closing with unread data sends a TCP RST, which could drop our last frames.
    if (this.#connection.isOver) socket.end();
    if (!this.#connection.isIdle) this.#markActive();
  }

  /** Returns true if the connection is idle, so that the next tick may be late. */
  tick(ms: number): boolean {
    if (this.#connection.isOver) {
      this.#overMs += ms;
      if (this.#overMs > HTTP2_LIMITS.lingerMs) this.destroy();
      return false;
    }
    // Don't charge a long idle tick to a response that was only just scheduled.
    if (this.#isIdle && this.#isScheduled) {
      this.#isIdle = false;
      return false;
    }
    try {
      this.#isIdle = this.#connection.tick(ms);
    } catch (error) {
      this.#isIdle = false;
      this.#fail(error);
    }
    return this.#isIdle;
  }

  drain(): void {
    if (this.#hasReceivedData) this.#connection.drain();
    else this.destroy();
  }

  /** Idempotent. */
  destroy(): void {
    this.#socket.destroy();
    this.#connection.close();
    this.#owner.forget(this);
  }

  #markActive(): void {
    if (this.#isIdle) this.#owner.markActive(this);
    this.#isIdle = false;
  }

  #receive(chunk: Buffer): void {
    if (!this.#hasReceivedData) this.#chooseProtocol(chunk);
    try {
      const frames = this.#connection.receive(chunk);
      if (!this.#connection.isIdle) this.#markActive();
      if (frames <= HTTP2_LIMITS.framesPerTurn) return;
      this.#socket.pause();
      setImmediate(() => this.#socket.resume());
    } catch (error) {
      this.#fail(error);
    }
  }

  /** Sniffs the protocol from the first bytes. The server sends nothing before this. */
  #chooseProtocol(first: Buffer): void {
    this.#hasReceivedData = true;
    if (HTTP1_REQUEST.test(first.toString("latin1", 0, HTTP1_METHOD_BYTES_MAX))) {
      this.#connection.close();
      this.#owner.forget(this);
      this.#socket.removeAllListeners("data");
      this.#owner.options.onHttp1(this.#socket, this.#client, first);
    } else this.#connection.sendPreface();
  }

  #fail(error: unknown): void {
    this.#markActive();
    this.#owner.options.onFailure(this.#client.peer, error);
    this.#connection.close(
      error instanceof ConnectionError ? error : new ConnectionError(ERROR.internal, "Internal error"),
    );
  }
}
