import type { Clock } from "../../../base/async/clock.ts";
import type { Logger } from "../../../base/log/logger.ts";
import type { Random } from "../../../base/random.ts";
import type { StoreFlags } from "../../../conf/store/flags.ts";
import type { Replica } from "../../replica/replica.ts";
import type { TlsProvider } from "../../tls/provider.ts";
import { HttpEndpoints } from "../health/http-endpoints.ts";
import type { StoreMetrics } from "../metrics/store-metrics.ts";
import type { ServiceTable } from "../rpc/service.ts";
import type { V2Api, V2ApiOptions } from "../v2/v2-api.ts";
import { ClientListeners } from "./client-listeners.ts";
import type { GrpcAdapterClass } from "./grpc-adapter.ts";
import { withBrowserAccess } from "./http/browser-access.ts";
import { type HttpHandler, NOT_FOUND } from "./http/exchange.ts";
import { type Routes, routeHttp } from "./http/routes.ts";
import type { JsonGatewayOptions } from "./json/json-call.ts";

export interface FrontendOptions {
  readonly flags: StoreFlags;
  readonly services: ServiceTable;
  readonly replica: Replica;
  readonly metrics: StoreMetrics;
  readonly Adapter: GrpcAdapterClass;
  readonly tls: TlsProvider | undefined;
  readonly requestTimeoutMs: number;
  readonly clock: Clock;
  readonly random: Random;
  readonly logger: Logger;
  /** Aborted when the member shuts down. */
  readonly signal: AbortSignal;
  readonly onFatal: (error: unknown) => void;
}

export interface Frontend {
  readonly listeners: ClientListeners;
  /** Resolves when background work has ended after the signal aborts. */
  readonly stopped: Promise<void>;
}

/** Exposes the member's services over gRPC, the JSON gateway and the v2 API, along with health probes and metrics. */
export function createFrontend(options: FrontendOptions): Frontend {
  const { flags, replica, metrics, clock, logger } = options;
  const { calls } = metrics;
  const table = calls.measured(options.services, { level: flags.metrics, clock });
  const callOptions = {
    table,
    logger,
    requestBytesMax: flags["max-request-bytes"],
    onHandled: calls.handled.bind(calls),
    traffic: calls.traffic,
  };
  const gateway = jsonGateway({
    ...callOptions,
    isEnabled: flags["enable-grpc-gateway"],
    auth: replica.state.auth,
    clock,
  });
  const v2 = v2Route(flags, { ...options, table });
  const probes = { prefix: "", handle: new HttpEndpoints({ replica, metrics }).handle };
  const httpHandler = withBrowserAccess(routeHttp([...gateway, v2, probes], logger), flags);
  const grpc = new options.Adapter({
    ...callOptions,
    httpHandler,
    concurrentStreamsMax: flags["max-concurrent-streams"],
    keepaliveIntervalMs: flags["grpc-keepalive-interval"],
    keepaliveTimeoutMs: flags["grpc-keepalive-timeout"],
  });
  const metricsHandler = routeHttp([probes], logger);
  const listeners = new ClientListeners({ grpc, httpHandler, metricsHandler, tls: options.tls, logger });
  return { listeners, stopped: v2.stopped };
}

/** JSON over HTTP, compatible with etcd's grpc-gateway. The implementation is loaded on the first request. */
function jsonGateway(options: JsonGatewayOptions): Routes {
  let loading: Promise<HttpHandler> | undefined;
  const handle: HttpHandler = async (request) => {
    if (!options.isEnabled) return NOT_FOUND;
    loading ??= import("./json/json-handler.ts").then(({ jsonHandler }) => jsonHandler(options));
    return (await loading)(request);
  };
  return ["/v3/", "/v3beta/"].map((prefix) => ({ prefix, handle }));
}

const prefix = "/v2/";

/** The route for the v2 API. Without `--enable-v2` it returns 404, and the implementation isn't loaded. */
function v2Route(
  flags: {
    readonly "enable-v2": boolean;
    readonly "max-request-bytes": number;
    readonly "max-txn-ops": number;
  },
  options: Omit<V2ApiOptions, "requestBytesMax" | "txnOpsMax"> & {
    readonly onFatal: (error: unknown) => void;
  },
): V2Api & { readonly prefix: string } {
  if (!flags["enable-v2"]) return { prefix, handle: async () => NOT_FOUND, stopped: Promise.resolve() };
  const limits = { requestBytesMax: flags["max-request-bytes"], txnOpsMax: flags["max-txn-ops"] };
  const api = import("../v2/v2-api.ts").then(({ startV2Api }) => startV2Api({ ...options, ...limits }));
  return {
    prefix,
    handle: async (request) => (await api).handle(request),
    stopped: api.then(({ stopped }) => stopped).catch(options.onFatal),
  };
}
