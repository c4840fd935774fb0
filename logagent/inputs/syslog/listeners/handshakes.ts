import { constants } from "node:crypto";
import { statSync } from "node:fs";
import type { Socket } from "node:net";
import { createServer, type Server, type TLSSocket } from "node:tls";
import { errorCode, errorMessage, unlessSystemError } from "../../../../base/errors.ts";
import { LogLimits } from "../../../../base/log/rate-limiter.ts";
import { readNamedTlsFiles } from "../../../../base/net/tls-files.ts";
import type { AgentConfig } from "../../../../conf/agent/config.ts";
import { problem } from "../../../../conf/diagnostics/problems.ts";
import type { Intake } from "./intake.ts";
import { ListenError } from "./listen-problem.ts";
import { sendNoTickets } from "./no-tickets.ts";

export type SyslogTls = AgentConfig["syslog"]["tls"];

const HANDSHAKE_MS_MAX = 10_000;
/** At one time. Each may read a first piece of data, whatever the room. */
const HANDSHAKES_MAX = 256;
/** Each kind of refusal is logged once in this time. */
const REFUSAL_LOG_MS = 60_000;

/** Makes TLS connections of TCP connections (RFC 5425), with the newest certificate that can be used. */
export class Handshakes {
  readonly #files: SyslogTls;
  readonly #intake: Intake;
  readonly #onSecure: (socket: TLSSocket) => void;
  readonly #logLimits: LogLimits;
  readonly #waiting = new Set<Socket>();
  /** By {@link keyOf}: Node does not tell which TCP socket a TLS socket was made of. */
  readonly #underWay = new Map<string, Socket>();
  #serving: { readonly server: Server; readonly stamp: string } | undefined;

  constructor(files: SyslogTls, intake: Intake, onSecure: (socket: TLSSocket) => void) {
    this.#files = files;
    this.#intake = intake;
    this.#onSecure = onSecure;
    this.#logLimits = new LogLimits({ clock: intake.clock, intervalMs: REFUSAL_LOG_MS });
  }

  /** Reads the files if they have changed. Throws ListenError if they can't be used and no earlier ones are there. */
  async readFiles(): Promise<void> {
    const { problems, logger } = this.#intake;
    const stamp = stampOf(this.#files);
    if (stamp === this.#serving?.stamp) return problems.clear("tls");
    try {
      const server = await this.#newServer();
      if (this.#serving !== undefined)
        logger.info({ certificate: this.#files.cert }, "changed TLS files are in use");
      this.#serving = { server, stamp };
      problems.clear("tls");
    } catch (error) {
      // A certificate and its key are replaced one after the other.
      if (this.#serving === undefined) throw error;
      problems.set("tls", problem("syslog-tls-reload-failed", { reason: errorMessage(error) }));
    }
  }

  /** `socket` is not read yet. */
  add(socket: Socket): void {
    const key = keyOf(socket);
    socket.on("error", () => socket.destroy());
    socket.once("close", () => {
      this.#waiting.delete(socket);
      if (this.#underWay.get(key) === socket) this.#underWay.delete(key);
      this.resume();
    });
    // It was reset before it was accepted.
    if (socket.remotePort === undefined) socket.destroy();
    else this.#waiting.add(socket);
    this.resume();
  }

  /** A sender whose handshake waits has sent no message yet, so it loses none. */
  resume(): void {
    for (const socket of this.#waiting) {
      if (this.#intake.room !== "plenty" || this.#underWay.size >= HANDSHAKES_MAX) return;
      this.#waiting.delete(socket);
      this.#underWay.set(keyOf(socket), socket);
      this.#serving?.server.emit("connection", socket);
    }
  }

  dropWaiting(): void {
    for (const socket of this.#waiting) socket.destroy();
    this.#waiting.clear();
  }

  close(): void {
    for (const socket of this.#underWay.values()) socket.destroy();
  }

  async #newServer(): Promise<Server> {
    const { cert, key, ca } = this.#files;
    if (cert === undefined || key === undefined) throw new ListenError(problem("syslog-tls-missing", {}));
    const files = await readNamedTlsFiles(
      this.#files,
      ({ name, path, cause }) =>
        new ListenError(problem("syslog-tls-invalid", { option: name, path, reason: errorMessage(cause) })),
    );
    const server = createServer({
      ...files,
      requestCert: ca !== undefined,
      rejectUnauthorized: true,
      allowPartialTrustChain: true,
      handshakeTimeout: HANDSHAKE_MS_MAX,
      secureOptions: constants.SSL_OP_NO_RENEGOTIATION,
    });
    sendNoTickets(server);
    server.on("secureConnection", (socket) => {
      this.#underWay.delete(keyOf(socket));
      this.#onSecure(socket);
      this.resume();
    });
    server.on("tlsClientError", (error, socket) => this.#refuse(socket, error));
    return server;
  }

  #refuse(socket: TLSSocket & { readonly _parent?: Socket | null }, error: Error): void {
    // Node ends a connection with a bad certificate as if it were reset, and leaves the code on the socket.
    const reason = String(socket.authorizationError ?? errorCode(error) ?? "unknown");
    // A health check has only connected.
    const suppressed = reason === "ECONNRESET" ? undefined : this.#logLimits.admit(reason);
    const peer = socket.remoteAddress ?? socket._parent?.remoteAddress;
    if (suppressed !== undefined)
      this.#intake.logger.warn({ peer, reason, suppressed }, "TLS handshake of a sender failed");
    socket.destroy();
  }
}

/** A stat follows links. So this also changes when Kubernetes points the link of a secret elsewhere. */
function stampOf({ cert, key, ca }: SyslogTls): string {
  return [cert, key, ca]
    .map((path) => (path === undefined ? undefined : unlessSystemError(() => statSync(path))))
    .map((stats) => stats && `${stats.ino}:${stats.size}:${stats.ctimeMs}`)
    .join(" ");
}

function keyOf({ localAddress, remoteAddress, remotePort }: Socket): string {
  return `${localAddress} ${remoteAddress} ${remotePort}`;
}
