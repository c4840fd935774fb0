import { createServer, type Server, type Socket } from "node:net";
import { sleepUnlessAborted } from "../../../base/clock.ts";
import { errorMessage } from "../../../base/errors.ts";
import type { HostPort } from "../../../base/host-port.ts";
import { listenOn } from "../../../base/listen.ts";
import { Connections } from "./connections.ts";
import { Handshakes, type SyslogTls } from "./handshakes.ts";
import type { Intake, Listener } from "./intake.ts";

/** Finds senders that are gone without a word. Firewalls forget a connection that is silent for longer. */
const KEEP_ALIVE_MS = 60_000;
const CLOSING_TICK_MS = 50;
/** From this share of the limit on, each new connection makes the most silent one leave. */
const CROWDED = 0.9;

export interface StreamOptions {
  readonly address: HostPort;
  /** Undefined: plain TCP. */
  readonly tls: SyslogTls | undefined;
  readonly connectionsMax: number;
}

/** A port for TCP or TLS. */
export class StreamListener implements Listener {
  readonly #options: StreamOptions;
  readonly #intake: Intake;
  readonly #connections: Connections;
  readonly #handshakes: Handshakes | undefined;
  #server: Server | undefined;
  /** With those whose handshake is not over. */
  #sockets = 0;

  constructor(options: StreamOptions, intake: Intake) {
    this.#options = options;
    this.#intake = intake;
    this.#connections = new Connections(intake);
    this.#handshakes =
      options.tls && new Handshakes(options.tls, intake, (socket) => this.#connections.add(socket));
  }

  async listen(): Promise<void> {
    await this.#handshakes?.readFiles();
    if (this.#server !== undefined || this.#sockets >= this.#options.connectionsMax) return;
    const server = createServer({
      pauseOnConnect: true,
      keepAlive: true,
      keepAliveInitialDelay: KEEP_ALIVE_MS,
    });
    server.on("connection", (socket) => this.#accept(socket));
    await listenOn(server, this.#options.address);
    server.on("error", (error) =>
      this.#intake.problems.set("connections", `Cannot accept a connection: ${errorMessage(error)}`),
    );
    this.#server = server;
  }

  resume(): void {
    this.#connections.resume();
    this.#handshakes?.resume();
  }

  async tick(elapsedMs: number): Promise<void> {
    this.#connections.tick(elapsedMs);
    if (this.#sockets < this.#options.connectionsMax * CROWDED) this.#intake.problems.clear("connections");
  }

  async close({ signal }: { readonly signal: AbortSignal }): Promise<void> {
    this.#closePort();
    this.#handshakes?.dropWaiting();
    while (this.#sockets > 0 && !signal.aborted) {
      this.#connections.dismiss(Number.POSITIVE_INFINITY);
      await sleepUnlessAborted(this.#intake.clock, CLOSING_TICK_MS, { signal });
      this.#connections.tick(CLOSING_TICK_MS);
    }
    this.#handshakes?.close();
    const cut = this.#connections.cut();
    if (cut > 0) this.#intake.lose({ reason: `syslog: connections were closed before their end (${cut})` });
  }

  #accept(socket: Socket): void {
    const { connectionsMax } = this.#options;
    this.#sockets += 1;
    socket.once("close", () => {
      this.#sockets -= 1;
    });
    if (this.#sockets > connectionsMax * CROWDED) {
      const sentence = `Cannot hold more than ${connectionsMax} connections: silent ones are closed, and new ones may be refused. Spread the senders over more ports`;
      this.#intake.problems.set("connections", sentence);
      this.#connections.dismiss(1);
    }
    if (this.#handshakes === undefined) this.#connections.add(socket);
    else this.#handshakes.add(socket);
    // A sender that is refused keeps its messages. One that is accepted and thrown out believes that they have arrived.
    if (this.#sockets >= connectionsMax) this.#closePort();
  }

  #closePort(): void {
    this.#server?.close();
    this.#server = undefined;
  }
}
