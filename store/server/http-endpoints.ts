import { errorMessage } from "../../base/errors.ts";
import { RangeRequest } from "../proto/gen/rpc.ts";
import { NONE } from "../raft/types.ts";
import type { Replica } from "../replica/replica.ts";
import { alarmName } from "./alarm-name.ts";
import type { AnswerHttp, HttpAnswer } from "./http/exchange.ts";
import type { StoreMetrics } from "./metrics.ts";
import { ETCD_API_VERSION, ETCD_MINOR_VERSION } from "./version.ts";

/** How long a health check may wait for a read. */
const CHECK_LIMIT_MS = 5_000;

/** etcd's endpoints for people, probes and scrapers: /health, /livez, /readyz, /version, /metrics. They know no transport. */
export class HttpEndpoints {
  readonly #replica: Replica;
  readonly #metrics: StoreMetrics;

  constructor(options: { readonly replica: Replica; readonly metrics: StoreMetrics }) {
    this.#replica = options.replica;
    this.#metrics = options.metrics;
  }

  readonly answer: AnswerHttp = async ({ method, url }) => {
    if (method !== "GET" && method !== "HEAD") return text(405, "Method Not Allowed");
    const target = URL.parse(url, "http://store");
    if (target === null) return text(400, "Bad Request");
    return await this.#get(target).catch((error: unknown) => text(500, errorMessage(error)));
  };

  async #get({ pathname, searchParams }: URL): Promise<HttpAnswer> {
    switch (pathname) {
      case "/health": {
        const reason = await this.#unhealthy(searchParams);
        return json(reason === "" ? 200 : 503, { health: String(reason === ""), reason });
      }
      case "/livez":
        return text(200, "ok");
      case "/readyz": {
        const reason = await this.#unhealthy(searchParams);
        return reason === "" ? text(200, "ok") : text(503, reason);
      }
      case "/version":
        return json(200, {
          etcdserver: ETCD_API_VERSION,
          etcdcluster: ETCD_MINOR_VERSION,
          storage: ETCD_MINOR_VERSION,
        });
      case "/metrics": {
        const { registry } = this.#metrics;
        return { status: 200, type: registry.contentType, body: await registry.metrics() };
      }
      default:
        return text(404, "404 page not found");
    }
  }

  /** Why the member is not healthy, in etcd's words; empty when it is. `exclude` names alarms that do not count. */
  async #unhealthy(query: URLSearchParams): Promise<string> {
    const excluded = new Set(query.getAll("exclude"));
    for (const { alarm } of this.#replica.state.alarms) {
      const name = alarmName(alarm) ?? "UNKNOWN";
      if (!excluded.has(name)) return `ALARM ${name}`;
    }
    const isSerializable = query.get("serializable") === "true";
    if (!isSerializable && this.#replica.status.leader === NONE) return "RAFT NO LEADER";
    try {
      if (!isSerializable) await this.#replica.readIndex({ signal: AbortSignal.timeout(CHECK_LIMIT_MS) });
      const read = this.#replica.state.range(
        RangeRequest.fromPartial({ key: Buffer.from("health"), limit: 1 }),
      );
      for (let step = read.next(); step.done !== true; ) step = read.next();
      return "";
    } catch (error) {
      return `RANGE ERROR:${errorMessage(error)}`;
    }
  }
}

function text(status: number, line: string): HttpAnswer {
  return { status, type: "text/plain", body: `${line}\n` };
}

function json(status: number, value: object): HttpAnswer {
  return { status, type: "application/json", body: JSON.stringify(value) };
}
