import type { Duplex } from "node:stream";
import { type Client, ClientSocket, type SocketOwner } from "./client-socket.ts";
import { FrameWriter } from "./frame-writer.ts";
import { HTTP2_LIMITS } from "./http2-limits.ts";

const TICK_MS_MAX = 1_000;
const TICK_MS_MIN = 50;
/** An idle connection gets up to this many ticks as one. Ticking 10,000 every second would cost 1% of a core. */
const IDLE_TICKS_MAX = 60;
/** A keepalive ping may be late by this fraction of its interval. */
const PING_LATENESS = 0.05;

/** Serves HTTP/2 on sockets that were accepted elsewhere. All connections share the timers and one writer. */
export class Http2Server implements SocketOwner {
  readonly options: SocketOwner["options"];
  readonly #clients = new Set<ClientSocket>();
  /** The clients that get every tick. */
  readonly #active = new Set<ClientSocket>();
  readonly #writer = new FrameWriter();
  readonly #scheduled: ClientSocket[] = [];
  readonly #soon = new Set<ClientSocket>();
  #ticker: NodeJS.Timeout | undefined;

  constructor(options: SocketOwner["options"]) {
    this.options = options;
  }

  /** Takes over any byte stream: a TCP socket, or a TLS socket that negotiated "h2". */
  accept(socket: Duplex, client: Client): void {
    const accepted = new ClientSocket(socket, client, this);
    this.#clients.add(accepted);
    this.#active.add(accepted);
    this.#ticker ??= this.#startTicks();
  }

  /** Refuses new streams, and closes each connection after its last stream. */
  drain(): void {
    for (const client of this.#clients) client.drain();
  }

  /** Closes all connections immediately, discarding unsent data. */
  destroy(): void {
    for (const client of this.#clients) client.destroy();
  }

  /** Defers the write to the end of the event loop turn, to batch all of that turn's responses. */
  schedule(client: ClientSocket): void {
    if (this.#scheduled.push(client) === 1) setImmediate(this.#flush);
  }

  scheduleSoon(client: ClientSocket): void {
    if (this.#soon.size === 0) setTimeout(this.#wakeWaiting, HTTP2_LIMITS.pingAckMs).unref();
    this.#soon.add(client);
  }

  markActive(client: ClientSocket): void {
    if (this.#clients.has(client)) this.#active.add(client);
  }

  forget(client: ClientSocket): void {
    this.#active.delete(client);
    this.#clients.delete(client);
    if (this.#clients.size > 0) return;
    clearInterval(this.#ticker);
    this.#ticker = undefined;
  }

  readonly #wakeWaiting = (): void => {
    for (const client of this.#soon) client.wake();
    this.#soon.clear();
  };

  readonly #flush = (): void => {
    const clients = this.#scheduled.splice(0, HTTP2_LIMITS.writesPerTurn);
    if (this.#scheduled.length > 0) setImmediate(this.#flush);
    for (const client of clients) client.flush(this.#writer);
  };

  #startTicks(): NodeJS.Timeout {
    const { intervalMs, timeoutMs } = this.options.keepalive;
    const wantedMs = intervalMs > 0 ? Math.min(intervalMs, timeoutMs, TICK_MS_MAX) : TICK_MS_MAX;
    const ms = Math.max(TICK_MS_MIN, wantedMs);
    const latenessMs = intervalMs > 0 ? intervalMs * PING_LATENESS : Number.POSITIVE_INFINITY;
    const idleTicks = Math.min(IDLE_TICKS_MAX, Math.ceil(latenessMs / ms));
    let ticks = 0;
    return setInterval(() => {
      ticks += 1;
      const idle = ticks % idleTicks === 0 ? this.#clients.difference(this.#active) : [];
      for (const client of this.#active) if (client.tick(ms)) this.#active.delete(client);
      for (const client of idle) if (!client.tick(idleTicks * ms)) this.markActive(client);
    }, ms);
  }
}
