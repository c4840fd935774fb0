import { createServer, type RequestListener, type Server } from "node:http";
import { createServer as createSecureServer, Server as SecureServer } from "node:https";
import { hostname } from "node:os";
import { type Clock, sleepUnlessAborted } from "../../../base/async/clock.ts";
import { errorMessage } from "../../../base/errors.ts";
import type { Logger } from "../../../base/log/logger.ts";
import { type HostPort, hostPortText, isLoopback } from "../../../base/net/address.ts";
import { listenOn, whyNotListening } from "../../../base/net/listen.ts";
import { readNamedTlsFiles, type TlsFiles } from "../../../base/net/tls-files.ts";
import { CommandFailed, UsageError } from "../../../ctl/errors.ts";

const CONNECTIONS_MAX = 2_048;
const CERTIFICATE_READ_EVERY_MS = 10_000;
const TIMEOUTS = {
  headersTimeout: 20_000,
  handshakeTimeout: 10_000,
  // A live tail is one request from the agent that lasts as long as the page is open.
  requestTimeout: 0,
  // Longer than the idle timeout of proxies, which could otherwise reuse a connection while it closes.
  keepAliveTimeout: 120_000,
};
const ALL_ADDRESSES = ["0.0.0.0", "::"];

type ListenAddress = HostPort & { readonly isSecure: boolean };

export interface ListenOptions {
  /** Port 0 picks a free port. */
  readonly listen: readonly ListenAddress[];
  /** Paths of the PEM files for the TLS addresses. */
  readonly tls?: { readonly cert: string; readonly key: string } | undefined;
  readonly clock: Clock;
  readonly log: Logger;
}

export interface Listeners extends Disposable {
  /** For a browser on this machine. */
  readonly localUrl: string;
  /** For other machines. A loopback URL if the console listens on nothing else. */
  readonly externalUrl: string;
}

/** Throws UsageError or CommandFailed. */
export async function listen(options: ListenOptions, serve: RequestListener): Promise<Listeners> {
  const files = options.listen.some(({ isSecure }) => isSecure) ? await readCertificate(options) : undefined;
  using open = new DisposableStack();
  const closed = open.adopt(new AbortController(), (controller) => controller.abort());
  const [servers, addresses]: [Server[], ListenAddress[]] = [[], []];
  for (const address of options.listen) {
    const server = address.isSecure
      ? createSecureServer({ ...TIMEOUTS, ...files }, serve)
      : createServer(TIMEOUTS, serve);
    server.maxConnections = CONNECTIONS_MAX;
    servers.push(open.adopt(server, () => server.close().closeAllConnections()));
    const port = await listenOn(server, address).catch((error) => {
      throw new CommandFailed(`cannot listen on ${urlOf(address)}: ${whyNotListening(error, address)}`);
    });
    addresses.push({ ...address, port });
  }
  if (files !== undefined) void renewCertificate(servers, { ...options, files, signal: closed.signal });
  const [first] = addresses;
  if (first === undefined) throw new UsageError("--listen requires a URL, such as http://127.0.0.1:2382");
  const external = addresses.find(({ host }) => !isLoopback(host)) ?? first;
  const local = addresses.find(({ host }) => isLoopback(host)) ?? first;
  return Object.assign(open.move(), {
    localUrl: urlOf(local, "127.0.0.1"),
    externalUrl: urlOf(external, hostname()),
  });
}

/** `instead` replaces a wildcard address. */
function urlOf({ isSecure, host, port }: ListenAddress, instead = host): string {
  return `${isSecure ? "https" : "http"}://${hostPortText({ host: ALL_ADDRESSES.includes(host) ? instead : host, port })}`;
}

async function readCertificate({ tls }: ListenOptions): Promise<TlsFiles> {
  if (tls === undefined)
    throw new UsageError("an https:// URL in --listen requires --listen-cert and --listen-key");
  return readNamedTlsFiles(
    tls,
    ({ path, cause }) => new UsageError(`cannot use ${path}: ${errorMessage(cause)}`),
  );
}

/** Reloads a renewed certificate without a restart. If the new files are invalid, the old ones stay in use. */
async function renewCertificate(
  servers: readonly Server[],
  options: ListenOptions & { readonly files: TlsFiles; readonly signal: AbortSignal },
): Promise<void> {
  const { clock, log, signal } = options;
  let [inUse, lastError] = [String(options.files.cert), ""];
  for (;;) {
    await sleepUnlessAborted(clock, CERTIFICATE_READ_EVERY_MS, { signal });
    if (signal.aborted) return;
    try {
      const files = await readCertificate(options);
      if (String(files.cert) === inUse) continue;
      for (const server of servers) if (server instanceof SecureServer) server.setSecureContext(files);
      [inUse, lastError] = [String(files.cert), ""];
      log.info("reloaded the TLS certificate");
    } catch (error) {
      if (errorMessage(error) !== lastError)
        log.error(
          { reason: errorMessage(error) },
          "cannot reload the TLS certificate; keeping the previous one",
        );
      lastError = errorMessage(error);
    }
  }
}
