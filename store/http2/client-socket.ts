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

/** Who is at the other end of a connection. */
export interface Client {
  /** Address and port, for logs. */
  readonly peer: string;
  /** The connection has TLS. */
  readonly isSecure: boolean;
  /** Of its certificate. */
  readonly commonName?: string | undefined;
}

/** What all sockets of a server share. */
export interface SocketOwner {
  readonly options: ConnectionOptions & {
    /** Is asked once for each connection. */
    readonly handlerFor: (client: Client) => RequestHandler;
    /** Takes over a connection whose first bytes are a request of HTTP/1. */
    readonly onHttp1: (socket: Duplex, client: Client, first: Buffer) => void;
    /** Hears why a connection was ended: a ConnectionError, or a bug. */
    readonly onFailure: (peer: string, error: unknown) => void;
  };
  /** Asks for a later call of `flush()`. */
  schedule(client: ClientSocket): void;
  /** Asks for a call of `wake()` within `pingAckMs`. */
  scheduleSoon(client: ClientSocket): void;
  /** Asks for each tick, until one finds the connection at rest. */
  keepAwake(client: ClientSocket): void;
  forget(client: ClientSocket): void;
}

const HTTP1_REQUEST = /^(?:GET|HEAD|POST|PUT|DELETE|OPTIONS|PATCH) /;
const HTTP1_METHOD_BYTES_MAX = 8;

/** Moves bytes between a socket and its {@link Connection}. */
export class ClientSocket implements ConnectionHost {
  readonly onRequest: RequestHandler;
  readonly #owner: SocketOwner;
  readonly #socket: Duplex;
  readonly #client: Client;
  readonly #connection: Connection;
  #hasSpoken = false;
  #isScheduled = false;
  #isResting = false;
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

  /** Writes once, unless the socket is full. */
  flush(writer: FrameWriter): void {
    this.#isScheduled = false;
    const socket = this.#socket;
    if (!socket.writable || socket.writableNeedDrain) {
      this.#stir();
      return;
    }
    this.#connection.writeTo(writer);
    if (writer.length > 0 && !socket.write(writer.take())) socket.once("drain", () => this.wake());
    // Reading goes on. A close with unread bytes would reset the connection, and the client could lose our last frames.
    if (this.#connection.isOver) socket.end();
    if (!this.#connection.isAtRest) this.#stir();
  }

  /** Returns true if nothing is under way that needs the next tick on time. */
  tick(ms: number): boolean {
    if (this.#connection.isOver) {
      this.#overMs += ms;
      if (this.#overMs > HTTP2_LIMITS.lingerMs) this.destroy();
      return false;
    }
    // An answer that is about to leave has not waited for all the time of the rest.
    if (this.#isResting && this.#isScheduled) {
      this.#isResting = false;
      return false;
    }
    try {
      this.#isResting = this.#connection.tick(ms);
    } catch (error) {
      this.#isResting = false;
      this.#fail(error);
    }
    return this.#isResting;
  }

  drain(): void {
    if (this.#hasSpoken) this.#connection.drain();
    else this.destroy();
  }

  /** Idempotent. */
  destroy(): void {
    this.#socket.destroy();
    this.#connection.close();
    this.#owner.forget(this);
  }

  #stir(): void {
    if (this.#isResting) this.#owner.keepAwake(this);
    this.#isResting = false;
  }

  #receive(chunk: Buffer): void {
    if (!this.#hasSpoken) this.#chooseProtocol(chunk);
    try {
      const frames = this.#connection.receive(chunk);
      if (!this.#connection.isAtRest) this.#stir();
      if (frames <= HTTP2_LIMITS.framesPerTurn) return;
      this.#socket.pause();
      setImmediate(() => this.#socket.resume());
    } catch (error) {
      this.#fail(error);
    }
  }

  /** The server is silent until here, so the first bytes can choose another protocol. */
  #chooseProtocol(first: Buffer): void {
    this.#hasSpoken = true;
    if (HTTP1_REQUEST.test(first.toString("latin1", 0, HTTP1_METHOD_BYTES_MAX))) {
      this.#connection.close();
      this.#owner.forget(this);
      this.#socket.removeAllListeners("data");
      this.#owner.options.onHttp1(this.#socket, this.#client, first);
    } else this.#connection.greet();
  }

  #fail(error: unknown): void {
    this.#stir();
    this.#owner.options.onFailure(this.#client.peer, error);
    this.#connection.close(
      error instanceof ConnectionError ? error : new ConnectionError(ERROR.internal, "Internal error"),
    );
  }
}
