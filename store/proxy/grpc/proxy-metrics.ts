import { Counter, collectDefaultMetrics, Gauge, Registry } from "prom-client";
import { GRPC_CODE, type GrpcCode } from "../../proto/errors.ts";
import { codeName } from "../../server/metrics/call-metrics.ts";
import { PROXY_LIMITS } from "../proxy-limits.ts";
import type { WatchCounts } from "./watch-proxy.ts";

const BIDI_STREAMING = /\.Watch\/Watch$|\/LeaseKeepAlive$/;
const SERVER_STREAMING = /\/(?:RangeStream|Snapshot|Observe|Watch)$/;

/** The metrics of `/proxy/metrics`. Names that start with `etcd_` or `grpc_` match etcd's proxy. */
export class ProxyMetrics {
  readonly registry = new Registry();
  readonly eventsShared: Counter;
  readonly slowWatchers: Counter;
  readonly #handled: Counter;
  readonly #paths = new Set<string>();

  constructor() {
    const counter = (name: string, help: string, labelNames: string[] = []) =>
      new Counter({ name, help, labelNames, registers: [this.registry] });
    this.eventsShared = counter(
      "etcd_grpc_proxy_events_coalescing_total",
      "Watch events delivered from a shared watcher, which a member did not have to send separately.",
    );
    this.slowWatchers = counter(
      "logstore_proxy_slow_watchers_total",
      "Times that a watcher was suspended because its client read too slowly.",
    );
    const labels = ["grpc_type", "grpc_service", "grpc_method", "grpc_code"];
    this.#handled = counter("grpc_server_handled_total", "gRPC calls completed, by status code.", labels);
    collectDefaultMetrics({ register: this.registry });
  }

  /** Registers the gauges that are read at scrape time. */
  observe(read: () => WatchCounts & { readonly renewalStreams: number }): void {
    const gauge = (name: string, help: string, value: (counts: ReturnType<typeof read>) => number) =>
      new Gauge({
        name,
        help,
        registers: [this.registry],
        collect() {
          this.set(value(read()));
        },
      });
    gauge(
      "logstore_proxy_client_watch_streams",
      "Watch streams from clients to the proxy.",
      (all) => all.clientStreams,
    );
    gauge(
      "logstore_proxy_client_watchers",
      "Watchers that clients have created on the proxy.",
      (all) => all.clientWatchers,
    );
    gauge(
      "logstore_proxy_member_watch_streams",
      "Watch streams from the proxy to the store.",
      (all) => all.memberStreams,
    );
    gauge(
      "logstore_proxy_member_watchers",
      "Watchers that the proxy has created on the store.",
      (all) => all.memberWatchers,
    );
    gauge(
      "logstore_proxy_member_lease_streams",
      "Lease keep-alive streams from the proxy to the store.",
      (all) => all.renewalStreams,
    );
    gauge(
      "etcd_grpc_proxy_watchers_coalescing_total",
      "Watchers saved by sharing: client watchers minus watchers on the store.",
      (all) => Math.max(0, all.clientWatchers - all.memberWatchers),
    );
  }

  handled(path: string, code: GrpcCode): void {
    if (code !== GRPC_CODE.unimplemented && this.#paths.size < PROXY_LIMITS.countedMethods)
      this.#paths.add(path);
    const [, service = "other", method = "other"] = this.#paths.has(path) ? path.split("/") : [];
    this.#handled.inc({
      grpc_type: BIDI_STREAMING.test(path)
        ? "bidi_stream"
        : SERVER_STREAMING.test(path)
          ? "server_stream"
          : "unary",
      grpc_service: service,
      grpc_method: method,
      grpc_code: codeName(code),
    });
  }
}
