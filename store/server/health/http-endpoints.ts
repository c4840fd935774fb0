import { errorMessage } from "../../../base/errors.ts";
import type { Replica } from "../../replica/replica.ts";
import type { StoreMetrics } from "../metrics/store-metrics.ts";
import type { HttpHandler, HttpResponse } from "../transport/http/exchange.ts";
import { ETCD_API_VERSION, ETCD_MINOR_VERSION } from "../version.ts";
import { CHECKS, type Check, readinessChecks, unhealthyReason } from "./health-checks.ts";

type Page = (query: URLSearchParams) => Promise<HttpResponse>;
type Probe = keyof typeof CHECKS;

/** etcd's /health, /livez, /readyz, /version and /metrics endpoints, independent of the HTTP version. */
export class HttpEndpoints {
  readonly #replica: Replica;
  readonly #metrics: StoreMetrics;
  readonly #pages: ReadonlyMap<string, Page>;

  constructor({ replica, metrics }: { readonly replica: Replica; readonly metrics: StoreMetrics }) {
    this.#replica = replica;
    this.#metrics = metrics;
    const { registry } = metrics;
    const versions = {
      etcdserver: ETCD_API_VERSION,
      etcdcluster: ETCD_MINOR_VERSION,
      storage: ETCD_MINOR_VERSION,
    };
    this.#pages = new Map<string, Page>([
      ["/health", (query) => this.#health(query)],
      ...this.#probePages("livez", () => CHECKS.livez),
      ...this.#probePages("readyz", (query) => readinessChecks(replica, query)),
      ["/version", async () => ({ status: 200, type: "application/json", body: JSON.stringify(versions) })],
      ["/metrics", async () => ({ status: 200, type: registry.contentType, body: await registry.metrics() })],
    ]);
  }

  readonly handle: HttpHandler = async ({ method, url }) => {
    const target = URL.parse(url, "http://store");
    if (target === null) return text(400, "Bad Request");
    const page = this.#pages.get(target.pathname);
    if (page === undefined) return text(404, "404 page not found");
    if (method !== "GET" && method !== "HEAD")
      return { ...text(405, "Method Not Allowed"), headers: { allow: "GET" } };
    return await page(target.searchParams).catch((error: unknown) => text(500, errorMessage(error)));
  };

  async #health(query: URLSearchParams): Promise<HttpResponse> {
    const reason = await unhealthyReason(this.#replica, query);
    const isHealthy = reason === "";
    this.#metrics.health.countHealthResponse(isHealthy);
    const body = JSON.stringify({ health: String(isHealthy), reason });
    // etcd appends a newline only on failure.
    return { status: isHealthy ? 200 : 503, type: "application/json", body: isHealthy ? body : `${body}\n` };
  }

  /** One page that runs all checks not listed in `exclude`, plus one page per check. */
  *#probePages(
    probe: Probe,
    checksOf: (query: URLSearchParams) => ReadonlyMap<string, Check>,
  ): Iterable<[string, Page]> {
    const wanted = (query: URLSearchParams) =>
      [...checksOf(query)].filter(([name]) => !query.getAll("exclude").includes(name));
    yield [`/${probe}`, (query) => this.#run(probe, wanted(query), query)];
    for (const check of CHECKS[probe])
      yield [`/${probe}/${check[0]}`, (query) => this.#run(probe, [check], query)];
  }

  async #run(type: Probe, checks: readonly [string, Check][], query: URLSearchParams): Promise<HttpResponse> {
    let lines = "";
    let hasFailed = false;
    for (const [name, check] of checks) {
      const failure = await check(this.#replica);
      this.#metrics.health.countCheck({ type, name }, failure === undefined);
      hasFailed ||= failure !== undefined;
      lines += failure === undefined ? `[+]${name} ok\n` : `[-]${name} failed: ${failure}\n`;
    }
    if (hasFailed) return text(503, lines);
    return text(200, query.has("verbose") ? `${lines}ok` : "ok");
  }
}

function text(status: number, line: string): HttpResponse {
  return { status, type: "text/plain; charset=utf-8", body: `${line}\n` };
}
