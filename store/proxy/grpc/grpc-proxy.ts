import { hostname } from "node:os";
import type { Abortable } from "../../../base/async/abort.ts";
import { hostPortText, isLoopback } from "../../../base/net/address.ts";
import type { GrpcProxySettings, ProxyAddress } from "../../../conf/store/proxy-settings.ts";
import type { Endpoint } from "../../client/endpoint.ts";
import { codeName } from "../../server/metrics/call-metrics.ts";
import type { Handler } from "../../server/rpc/service.ts";
import { bind } from "../../server/transport/client-listeners.ts";
import { OwnAdapter } from "../../server/transport/grpc/own-adapter.ts";
import type { GrpcAdapterOptions } from "../../server/transport/grpc-adapter.ts";
import { CredentialFiles } from "../../tls/credentials.ts";
import { openTlsProvider, type TlsProvider } from "../../tls/provider.ts";
import type { ProxyDeps } from "../deps.ts";
import { dial } from "../dial.ts";
import { findMembers } from "../find-members.ts";
import { PROXY_LIMITS } from "../proxy-limits.ts";
import { LeaseProxy } from "./lease-proxy.ts";
import { MemberPool } from "./member-pool.ts";
import { Namespace } from "./namespace.ts";
import { orderedReads } from "./ordered-reads.ts";
import { type PassOptions, passThrough } from "./pass-through.ts";
import { proxyHttp } from "./proxy-http.ts";
import { ProxyMetrics } from "./proxy-metrics.ts";
import { keepRegistered, listProxies, type RegistrationOptions } from "./registration.ts";
import { KEEP_ALIVE_PATH } from "./shared-renewals.ts";
import { WATCH_PATH } from "./shared-watches.ts";
import { syncEndpoints } from "./sync-endpoints.ts";
import { WatchProxy } from "./watch-proxy.ts";

interface Parts {
  readonly endpoints: readonly Endpoint[];
  readonly memberFiles: CredentialFiles;
  readonly clientTls: TlsProvider | undefined;
}

/** The defaults of etcd's client when a flag is 0. */
const REQUEST_BYTES_UNSET = 2 * 1024 * 1024;
const SILENCE_MS_UNSET = 20_000;
/** `/package.Service/Method`. Prevents calls from reaching a member's HTTP endpoints. */
const METHOD_PATH = /^\/\w+(?:\.\w+)+\/\w+$/;

/** `logstore grpc-proxy start`: wires up the gRPC proxy. */
export class GrpcProxy implements AsyncDisposable {
  readonly #settings: GrpcProxySettings;
  readonly #deps: ProxyDeps;
  readonly #parts: Parts;
  readonly #members: MemberPool;
  readonly #leases: LeaseProxy;
  readonly #metrics = new ProxyMetrics();
  readonly #clientPort: OwnAdapter;
  readonly #metricsPort: OwnAdapter;
  readonly #closing = new AbortController();
  readonly #backgroundTasks: Promise<void>[] = [];

  private constructor(settings: GrpcProxySettings, parts: Parts, deps: ProxyDeps) {
    const { flags } = settings;
    this.#settings = settings;
    this.#parts = parts;
    this.#deps = deps;
    this.#members = new MemberPool({
      ...deps,
      endpoints: parts.endpoints,
      dial: this.#dialer("h2"),
      namespace: flags.namespace === "" ? undefined : new Namespace(flags.namespace),
      checkEveryMs: flags["dial-keepalive-time"] || PROXY_LIMITS.checkEveryMs,
      silenceMs: flags["dial-keepalive-timeout"] || SILENCE_MS_UNSET,
    });
    this.#leases = new LeaseProxy({ ...deps, members: this.#members });
    const options = this.#adapterOptions();
    this.#clientPort = new OwnAdapter(options);
    this.#metricsPort = new OwnAdapter({ ...options, table: new Map() });
  }

  /** Succeeds even if no member is reachable. Throws CodedError. */
  static async open(settings: GrpcProxySettings, deps: ProxyDeps): Promise<GrpcProxy> {
    const found = await findMembers(settings, deps);
    const endpoints = found.map((endpoint) =>
      settings.prefersTls && !/^http:\/\//i.test(endpoint.text) ? { ...endpoint, tls: true } : endpoint,
    );
    const memberFiles = await CredentialFiles.open(settings.memberTls, deps);
    const clientTls = settings.clientTls && (await openTlsProvider(settings.clientTls, deps));
    return new GrpcProxy(settings, { endpoints, memberFiles, clientTls }, deps);
  }

  /** Resolves with log fields. Throws CodedError ELISTEN. */
  async listen(): Promise<object> {
    const { address, metricsAddress, flags } = this.#settings;
    const { signal } = this.#closing;
    const fields = {
      address: await this.#listenOn(this.#clientPort, address),
      metrics: metricsAddress && (await this.#listenOn(this.#metricsPort, metricsAddress)),
      endpoints: this.#members.endpoints.map(({ text }) => text),
    };
    this.#warnOfRisks();
    if (flags["resolver-prefix"] !== "")
      this.#backgroundTasks.push(keepRegistered(this.#registration(), { signal }));
    const everyMs = flags["endpoints-auto-sync-interval"];
    if (everyMs > 0)
      this.#backgroundTasks.push(syncEndpoints(this.#members, { ...this.#deps, everyMs, address, signal }));
    return fields;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#closing.abort();
    await Promise.all([this.#clientPort.stop(), this.#metricsPort.stop(), ...this.#backgroundTasks]);
    this.#leases.close();
    this.#members.close();
  }

  async #listenOn(adapter: OwnAdapter, address: ProxyAddress): Promise<string> {
    const tls = address.isSecure ? this.#parts.clientTls?.acceptor(["h2", "http/1.1"]) : undefined;
    return (await bind(address, () => adapter.listen(hostPortText(address), tls))).address;
  }

  #adapterOptions(): GrpcAdapterOptions {
    const { flags } = this.#settings;
    const { logger } = this.#deps;
    const [members, metrics] = [this.#members, this.#metrics];
    const pass = {
      members,
      requestBytesMax: flags["max-send-bytes"] || REQUEST_BYTES_UNSET,
      responseBytesMax: flags["max-recv-bytes"] || Number.POSITIVE_INFINITY,
    };
    return {
      table: this.#table(pass),
      httpHandler: proxyHttp({ members, metrics, dial: this.#dialer("http/1.1") }),
      logger,
      requestBytesMax: pass.requestBytesMax,
      concurrentStreamsMax: flags["max-concurrent-streams"] || 2 ** 32 - 1,
      keepaliveIntervalMs: flags["grpc-keepalive-interval"],
      keepaliveTimeoutMs: flags["grpc-keepalive-timeout"],
      onHandled: (path, _, code) => {
        metrics.handled(path, code);
        if (flags["experimental-enable-grpc-logging"])
          logger.info({ path, code: codeName(code) }, "request finished");
      },
    };
  }

  #table(pass: PassOptions): PassThroughTable {
    const { flags } = this.#settings;
    const metrics = this.#metrics;
    const watches = new WatchProxy({
      ...this.#deps,
      ...pass,
      onEventsShared: (count) => metrics.eventsShared.inc(count),
      onSlow: () => metrics.slowWatchers.inc(),
    });
    metrics.observe(() => ({ ...watches.counts(), renewalStreams: this.#leases.streams }));
    const table = new PassThroughTable(pass);
    table.set(WATCH_PATH, { kind: "stream", call: watches.serve });
    table.set(KEEP_ALIVE_PATH, { kind: "stream", call: this.#leases.serve });
    if (flags["advertise-client-url"] !== "")
      table.set("/etcdserverpb.Cluster/MemberList", {
        kind: "unary",
        call: listProxies(this.#registration()),
      });
    if (flags["experimental-serializable-ordering"])
      for (const [path, handler] of orderedReads(pass)) table.set(path, handler);
    return table;
  }

  #registration(): RegistrationOptions {
    const { flags } = this.#settings;
    return {
      ...this.#deps,
      members: this.#members,
      prefix: flags["resolver-prefix"],
      ttlSeconds: flags["resolver-ttl"],
      address: flags["advertise-client-url"],
      hostName: hostname(),
    };
  }

  /** Each new connection uses the current TLS files. */
  #dialer(protocol: string): (endpoint: Endpoint, options: Abortable) => ReturnType<typeof dial> {
    return async (endpoint, { signal }) => {
      if (!endpoint.tls) return dial(endpoint, { signal });
      const tls = {
        secureContext: (await this.#parts.memberFiles.current()).dialing,
        ALPNProtocols: [protocol],
        rejectUnauthorized: !this.#settings.flags["insecure-skip-tls-verify"],
      };
      return dial(endpoint, { tls, signal });
    };
  }

  #warnOfRisks(): void {
    const { address, memberTls, clientTls, flags } = this.#settings;
    const { logger } = this.#deps;
    if (flags["insecure-skip-tls-verify"])
      logger.warn("member certificates are not verified because --insecure-skip-tls-verify is set");
    if (isLoopback(address.host)) return;
    if (memberTls.dialing !== undefined && clientTls?.requiresCertificate !== true)
      logger.warn(
        { address: address.url },
        "remote clients can use the proxy's certificate to reach the members; set --trusted-ca-file to require client certificates",
      );
    else if (clientTls === undefined)
      logger.warn(
        { address: address.url },
        "the proxy accepts remote connections without TLS; set --cert-file and --key-file",
      );
  }
}

/** A service table that forwards any method without a handler to a member. */
class PassThroughTable extends Map<string, Handler> {
  readonly #options: PassOptions;

  constructor(options: PassOptions) {
    super();
    this.#options = options;
  }

  override get(path: string): Handler | undefined {
    const own = super.get(path);
    if (own !== undefined || path.length > PROXY_LIMITS.pathBytes || !METHOD_PATH.test(path)) return own;
    return { kind: "stream", call: passThrough(path, this.#options) };
  }
}
