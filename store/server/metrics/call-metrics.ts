import { Counter, Histogram, type Registry } from "prom-client";
import type { Clock } from "../../../base/async/clock.ts";
import { GRPC_CODE, type GrpcCode } from "../../proto/errors.ts";
import type { Handler, ServiceTable } from "../rpc/service.ts";

const METHOD_LABELS = ["grpc_type", "grpc_service", "grpc_method"] as const;
type MethodLabels = Record<(typeof METHOD_LABELS)[number], string>;

/** Label values by status code: `invalidArgument` becomes `InvalidArgument`, and `ok` becomes `OK`. */
const CODE_LABELS = new Map<GrpcCode, string>(
  Object.entries(GRPC_CODE).map(([name, code]) => [
    code,
    name === "ok" ? "OK" : `${name.charAt(0).toUpperCase()}${name.slice(1)}`,
  ]),
);

/** All other streams are server-streaming. */
const BIDI_STREAMS: ReadonlySet<string> = new Set(
  ["Watch/Watch", "Lease/LeaseKeepAlive"].map((name) => `/etcdserverpb.${name}`),
);

/** One method's calls since the last scrape. Incrementing a labelled counter would cost more than a small call. */
interface Tally {
  readonly labels: MethodLabels;
  started: number;
  /** By status code. */
  readonly handled: number[];
}

/** gRPC call counts by method, and client traffic. */
export class CallMetrics {
  /** Message bytes before framing and compression. The adapters add to these, and each scrape resets them. */
  readonly traffic = { sentBytes: 0, receivedBytes: 0 };
  readonly #tallies = new Map<string, Tally>();
  readonly #registry: Registry;

  constructor(registry: Registry) {
    this.#registry = registry;
    const registers = [registry];
    // Every series starts at 0. Otherwise `rate()` would miss the first failure of a kind, and the dashboard couldn't
    // compute active streams as started minus handled.
    const started = new Counter({
      name: "grpc_server_started_total",
      help: "gRPC calls started.",
      labelNames: METHOD_LABELS,
      registers,
      collect: () => {
        for (const tally of this.#tallies.values()) {
          started.inc(tally.labels, tally.started);
          tally.started = 0;
        }
      },
    });
    const shown = new Set<Tally>();
    const handled = new Counter({
      name: "grpc_server_handled_total",
      help: "gRPC calls completed, by status code.",
      labelNames: [...METHOD_LABELS, "grpc_code"],
      registers,
      collect: () => {
        for (const tally of this.#tallies.values()) {
          for (const [code, grpc_code] of CODE_LABELS) {
            const count = tally.handled[code] ?? 0;
            if (count > 0 || !shown.has(tally)) handled.inc({ ...tally.labels, grpc_code }, count);
          }
          tally.handled.length = 0;
          shown.add(tally);
        }
      },
    });
    this.#showTraffic(
      "etcd_network_client_grpc_sent_bytes_total",
      "Bytes of gRPC messages sent to clients.",
      "sentBytes",
    );
    this.#showTraffic(
      "etcd_network_client_grpc_received_bytes_total",
      "Bytes of gRPC messages received from clients.",
      "receivedBytes",
    );
  }

  /**
   * Interceptor that counts started calls without keeping per-call state. At level "extensive" (etcd `--metrics`) it
   * also records durations. Call it once.
   */
  measured(
    table: ServiceTable,
    { level, clock }: { readonly level: string; readonly clock: Pick<Clock, "monotonicMs"> },
  ): ServiceTable {
    const counted = new Map<string, Handler>();
    for (const [path, handler] of table)
      counted.set(path, counting(handler, this.#tallyOf(path, handler.kind)));
    return level === "extensive" ? this.#timed(counted, clock) : counted;
  }

  /** Counts a finished call. `path` is "/package.Service/Method". */
  handled(path: string, kind: Handler["kind"], code: GrpcCode): void {
    const { handled } = this.#tallyOf(path, kind);
    handled[code] = (handled[code] ?? 0) + 1;
  }

  #timed(table: ServiceTable, clock: Pick<Clock, "monotonicMs">): ServiceTable {
    // Prometheus's default buckets, as in etcd.
    const durations = new Histogram({
      name: "grpc_server_handling_seconds",
      help: "Duration of gRPC calls. Exported only with --metrics extensive.",
      labelNames: METHOD_LABELS,
      registers: [this.#registry],
    });
    const timed = new Map<string, Handler>();
    for (const [path, handler] of table) {
      const { labels } = this.#tallyOf(path, handler.kind);
      durations.zero(labels);
      const time = async <Result>(call: () => Promise<Result>): Promise<Result> => {
        const startMs = clock.monotonicMs();
        try {
          return await call();
        } finally {
          durations.observe(labels, (clock.monotonicMs() - startMs) / 1_000);
        }
      };
      timed.set(
        path,
        handler.kind === "unary"
          ? { kind: "unary", call: (...given) => time(() => handler.call(...given)) }
          : { kind: "stream", call: (...given) => time(() => handler.call(...given)) },
      );
    }
    return timed;
  }

  #tallyOf(path: string, kind: Handler["kind"]): Tally {
    const known = this.#tallies.get(path);
    if (known !== undefined) return known;
    const tally = { labels: labelsOf(path, kind), started: 0, handled: [] };
    this.#tallies.set(path, tally);
    return tally;
  }

  #showTraffic(name: string, help: string, sum: keyof CallMetrics["traffic"]): void {
    const { traffic } = this;
    new Counter({
      name,
      help,
      registers: [this.#registry],
      collect() {
        this.inc(traffic[sum]);
        traffic[sum] = 0;
      },
    });
  }
}

/** The status code's name in grpc-go, such as `OK` or `InvalidArgument`. */
export function codeName(code: GrpcCode): string {
  return CODE_LABELS.get(code) ?? String(code);
}

function counting(handler: Handler, tally: Tally): Handler {
  if (handler.kind === "unary") {
    return {
      kind: "unary",
      call: (request, context) => {
        tally.started += 1;
        return handler.call(request, context);
      },
    };
  }
  return {
    kind: "stream",
    call: (requests, respond, context) => {
      tally.started += 1;
      return handler.call(requests, respond, context);
    },
  };
}

function labelsOf(path: string, kind: Handler["kind"]): MethodLabels {
  const [, service = "", method = ""] = path.split("/");
  const streamType = BIDI_STREAMS.has(path) ? "bidi_stream" : "server_stream";
  return { grpc_type: kind === "unary" ? "unary" : streamType, grpc_service: service, grpc_method: method };
}
