import { setMaxListeners } from "node:events";
import type { Socket } from "node:net";
import { checkServerIdentity } from "node:tls";
import { errorMessage } from "../../../base/errors.ts";
import { LogRateLimiter } from "../../../base/log/rate-limiter.ts";
import { hostPortText } from "../../../base/net/address.ts";
import type { GatewaySettings } from "../../../conf/store/proxy-settings.ts";
import { bind } from "../../server/transport/client-listeners.ts";
import { ClientPorts } from "../../server/transport/client-ports.ts";
import { CredentialFiles } from "../../tls/credentials.ts";
import type { ProxyDeps } from "../deps.ts";
import { dial } from "../dial.ts";
import { findMembers, type Target } from "../find-members.ts";
import { PROXY_LIMITS } from "../proxy-limits.ts";
import { chooseTarget } from "./choose-target.ts";

/** `logstore gateway start`: a TCP proxy that pipes each client connection to a member. */
export class Gateway implements AsyncDisposable {
  readonly #settings: GatewaySettings;
  readonly #deps: ProxyDeps;
  readonly #targets: readonly Target[];
  readonly #ports: ClientPorts;
  readonly #logLimits: LogRateLimiter;
  readonly #failedAtMs = new Map<Target, number>();
  readonly #sockets = new Set<Socket>();
  readonly #closing = new AbortController();
  #sequence = 0;

  private constructor(settings: GatewaySettings, targets: readonly Target[], deps: ProxyDeps) {
    this.#settings = settings;
    this.#deps = deps;
    this.#targets = targets;
    this.#ports = new ClientPorts((socket) => void this.#serve(socket), deps.logger);
    this.#logLimits = new LogRateLimiter({ clock: deps.clock, intervalMs: PROXY_LIMITS.logEveryMs });
    // Every pending dial adds a listener.
    setMaxListeners(0, this.#closing.signal);
  }

  /** Throws CodedError. */
  static async open(settings: GatewaySettings, deps: ProxyDeps): Promise<Gateway> {
    const { memberTls, srv } = settings;
    const files = srv && memberTls && (await CredentialFiles.open(memberTls, deps));
    const check = files && ((target: Target) => checkCertificate(target, files, srv.domain));
    return new Gateway(settings, await findMembers(settings, { logger: deps.logger, check }), deps);
  }

  /** Resolves with log fields. Throws CodedError ELISTEN. */
  async listen(): Promise<object> {
    const wanted = this.#settings.address;
    const { address } = await bind(wanted, () => this.#ports.listen(hostPortText(wanted)));
    return { address, endpoints: this.#targets.map((target) => target.address) };
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#closing.abort();
    const closed = this.#ports.close();
    for (const socket of this.#sockets) socket.destroy();
    await closed;
  }

  async #serve(client: Socket): Promise<void> {
    this.#track(client);
    const member = await this.#connect(client);
    if (member !== undefined) this.#track(member);
    if (member === undefined || client.destroyed) {
      client.destroy();
      member?.destroy();
      return;
    }
    for (const [from, to] of [
      [client, member],
      [member, client],
    ] as const) {
      from.pipe(to);
      // On a clean close, flush the remaining data first.
      from.once("close", (hadError) => (hadError ? to.destroy() : to.destroySoon()));
    }
  }

  #track(socket: Socket): void {
    this.#sockets.add(socket);
    // A client may half-close and still wait for the response.
    socket.allowHalfOpen = true;
    socket.setKeepAlive(true, PROXY_LIMITS.tcpKeepaliveMs);
    socket.on("error", () => socket.destroy()).once("close", () => this.#sockets.delete(socket));
  }

  /** Tries each member once, with recently failed members as a last resort. */
  async #connect(client: Socket): Promise<Socket | undefined> {
    const { clock, random, logger } = this.#deps;
    const { signal } = this.#closing;
    const untried = new Set(this.#targets);
    while (!client.destroyed) {
      const sinceMs = clock.monotonicMs() - this.#settings.retryDelayMs;
      const available = [...untried].filter((one) => (this.#failedAtMs.get(one) ?? sinceMs) <= sinceMs);
      const choice = { sequence: this.#sequence++, random: random.next() };
      const target = chooseTarget(available.length > 0 ? available : [...untried], choice);
      if (target === undefined) break;
      untried.delete(target);
      // Let only one client probe a failed member. The others keep avoiding it.
      if (this.#failedAtMs.has(target)) this.#failedAtMs.set(target, clock.monotonicMs());
      try {
        const socket = await dial(target, { signal });
        if (this.#failedAtMs.delete(target))
          logger.info({ endpoint: target.text }, "member is reachable again");
        return socket;
      } catch (error) {
        this.#failedAtMs.set(target, clock.monotonicMs());
        if (!signal.aborted && this.#logLimits.admit(target.address) !== undefined)
          logger.warn({ endpoint: target.text, reason: errorMessage(error) }, "member is unavailable");
      }
    }
    return undefined;
  }
}

/** The certificate must be valid for the member's host or for the discovery domain. */
async function checkCertificate(target: Target, files: CredentialFiles, domain: string): Promise<void> {
  const socket = await dial(target, {
    signal: new AbortController().signal,
    tls: {
      secureContext: (await files.current()).dialing,
      checkServerIdentity: (host, certificate) =>
        checkServerIdentity(domain, certificate) && checkServerIdentity(host, certificate),
    },
  });
  socket.destroy();
}
