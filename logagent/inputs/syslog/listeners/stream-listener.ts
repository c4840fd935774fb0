import { createServer, type Server, type Socket } from "node:net";
import { setImmediate as nextTurn } from "node:timers/promises";
import { sleepUnlessAborted } from "../../../../base/async/clock.ts";
import { errorMessage } from "../../../../base/errors.ts";
import type { HostPort } from "../../../../base/net/address.ts";
import { listenOn } from "../../../../base/net/listen.ts";
import { problem } from "../../../../conf/diagnostics/problems.ts";
import { Connections } from "./connections.ts";
import { Handshakes, type SyslogTls } from "./handshakes.ts";
import type { Intake, Listener } from "./listener.ts";

/** TCP keepalive detects dead senders, and stops firewalls from dropping idle connections. */
const KEEP_ALIVE_MS = 60_000;
const CLOSING_TICK_MS = 50;
/** Above this share of the connection limit, each new connection evicts the longest idle one. */
const EVICT_ABOVE = 0.9;
/** A closing port still drains the kernel's accept queue, up to this multiple of the connection limit. */
const CLOSING_LIMIT_FACTOR = 2;
/** The time limit for draining the accept queue. A shutdown needs the remaining time to read the connections. */
const ACCEPTING_MS_MAX = 2_000;
/** A port closes once a poll interval passes without a new connection, or after this many polls. */
const CLOSING_POLLS_MAX = 10;
const CLOSING_POLL_MS = 20;

export interface StreamOptions {
  readonly address: HostPort;
  /** Undefined for plain TCP. */
  readonly tls: SyslogTls | undefined;
  readonly connectionsMax: number;
}

/** Receives syslog over TCP (RFC 6587) or TLS (RFC 5425). */
export class StreamListener implements Listener {
  readonly #options: StreamOptions;
  readonly #intake: Intake;
  readonly #connections: Connections;
  readonly #handshakes: Handshakes | undefined;
  #server: Server | undefined;
  /** Includes sockets that are still in the TLS handshake. */
  #sockets = 0;
  #accepted = 0;
  #closingPort: Promise<void> | undefined;

  constructor(options: StreamOptions, intake: Intake) {
    this.#options = options;
    this.#intake = intake;
    this.#connections = new Connections(intake);
    this.#handshakes =
      options.tls && new Handshakes(options.tls, intake, (socket) => this.#connections.add(socket));
  }

  async listen(): Promise<void> {
    await this.#handshakes?.readFiles();
    if (this.#server !== undefined || this.#closingPort !== undefined) return;
    if (this.#sockets >= this.#options.connectionsMax) return;
    const server = createServer({
      pauseOnConnect: true,
      keepAlive: true,
      keepAliveInitialDelay: KEEP_ALIVE_MS,
    });
    server.on("connection", (socket) => this.#accept(socket));
    await listenOn(server, this.#options.address);
    server.on("error", (error) =>
      this.#intake.problems.set(
        "connections",
        problem("syslog-socket-error", { action: "accept a connection", reason: errorMessage(error) }),
      ),
    );
    this.#server = server;
  }

  resume(): void {
    this.#connections.resume();
    this.#handshakes?.resume();
  }

  async tick(elapsedMs: number): Promise<void> {
    this.#connections.tick(elapsedMs);
    if (this.#sockets < this.#options.connectionsMax * EVICT_ABOVE)
      this.#intake.problems.clear("connections");
  }

  async close({ signal }: { readonly signal: AbortSignal }): Promise<void> {
    await this.#closePort([signal]);
    this.#handshakes?.dropWaiting();
    while (this.#sockets > 0 && !signal.aborted) {
      this.#connections.closeIdlest(Number.POSITIVE_INFINITY);
      await sleepUnlessAborted(this.#intake.clock, CLOSING_TICK_MS, { signal });
      this.#connections.tick(CLOSING_TICK_MS);
    }
    this.#handshakes?.close();
    const destroyed = this.#connections.destroyAll();
    if (destroyed > 0)
      this.#intake.reportLoss({ reason: `syslog: connections were closed before their end (${destroyed})` });
  }

  #accept(socket: Socket): void {
    const { connectionsMax } = this.#options;
    this.#sockets += 1;
    this.#accepted += 1;
    socket.once("close", () => {
      this.#sockets -= 1;
    });
    if (this.#sockets > connectionsMax * EVICT_ABOVE) {
      this.#intake.problems.set(
        "connections",
        problem("syslog-too-many-connections", { limit: connectionsMax }),
      );
      this.#connections.closeIdlest(1);
    }
    if (this.#handshakes === undefined) this.#connections.add(socket);
    else this.#handshakes.add(socket);
    // Stop listening: a refused sender keeps its messages, but one that is accepted and dropped loses them.
    if (this.#sockets >= connectionsMax) void this.#closePort();
    if (this.#sockets >= connectionsMax * CLOSING_LIMIT_FACTOR) this.#closeServer();
  }

  async #closePort(signals: readonly AbortSignal[] = []): Promise<void> {
    // A queued TLS connection has sent no messages yet, so closing loses nothing.
    if (this.#handshakes !== undefined) this.#closeServer();
    if (this.#server !== undefined)
      this.#closingPort ??= this.#closeWhenNoneIsQueued(signals).finally(() => {
        this.#closingPort = undefined;
      });
    await this.#closingPort;
  }

  /**
   * Closing a listening socket silently discards the connections in its accept queue, along with their data. So wait
   * for a pause in new connections first, and record a possible loss if none comes.
   */
  async #closeWhenNoneIsQueued(signals: readonly AbortSignal[]): Promise<void> {
    const signal = AbortSignal.any([...signals, AbortSignal.timeout(ACCEPTING_MS_MAX)]);
    let isQuiet = false;
    for (let polls = 0; !isQuiet && polls < CLOSING_POLLS_MAX; polls++) {
      const before = this.#accepted;
      await sleepUnlessAborted(this.#intake.clock, CLOSING_POLL_MS, { signal });
      if (!(await this.#acceptQueued(signal)) || this.#server === undefined) break;
      isQuiet = this.#accepted === before;
    }
    this.#closeServer();
    if (!isQuiet) this.#intake.reportLoss({ reason: "syslog: the port was closed while senders connected" });
  }

  /** Returns false if aborted. Node accepts at least once per event loop turn, so a turn without one means empty. */
  async #acceptQueued(signal: AbortSignal): Promise<boolean> {
    await nextTurn();
    do {
      const before = this.#accepted;
      await nextTurn();
      if (this.#accepted === before) return true;
    } while (!signal.aborted);
    return false;
  }

  #closeServer(): void {
    this.#server?.close();
    this.#server = undefined;
  }
}
