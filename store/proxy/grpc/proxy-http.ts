import type { Socket } from "node:net";
import type { Abortable } from "../../../base/async/abort.ts";
import { errorMessage } from "../../../base/errors.ts";
import type { Endpoint } from "../../client/endpoint.ts";
import { httpGet } from "../../client/http-get.ts";
import { StoreError } from "../../proto/errors.ts";
import { type HttpHandler, type HttpResponse, textResponse } from "../../server/transport/http/exchange.ts";
import { PROXY_LIMITS } from "../proxy-limits.ts";
import { internalCall, RANGE } from "./internal-calls.ts";
import type { MemberPool } from "./member-pool.ts";
import type { ProxyMetrics } from "./proxy-metrics.ts";

export interface ProxyHttpOptions {
  readonly members: MemberPool;
  readonly metrics: ProxyMetrics;
  /** Opens an HTTP/1 connection. */
  readonly dial: (endpoint: Endpoint, options: Abortable) => Promise<Socket>;
}

/** These errors only mean that auth is enabled, so the member counts as healthy. */
const AUTH_REQUIRED_ERRORS = [
  new StoreError("UserEmpty").message,
  new StoreError("PermissionDenied").message,
];

/** The HTTP endpoints of etcd's proxy. `/metrics` comes from the current member, `/proxy/metrics` from the proxy. */
export function proxyHttp(options: ProxyHttpOptions): HttpHandler {
  // Concurrent requests share one upstream request.
  const health = shared(() => checkHealth(options.members));
  const memberMetrics = shared(() => fetchMetrics(options));
  return async ({ method, url }) => {
    if (method !== "GET" && method !== "HEAD") return textResponse(405, "Method Not Allowed");
    const { registry } = options.metrics;
    switch (url.split("?")[0]) {
      case "/health":
      case "/proxy/health":
        return health();
      case "/metrics":
        return memberMetrics().catch((error: unknown) =>
          textResponse(502, `Cannot read the metrics of a member: ${errorMessage(error)}`),
        );
      case "/proxy/metrics":
        return { status: 200, type: registry.contentType, body: await registry.metrics() };
      default:
        return textResponse(404, "404 page not found");
    }
  };
}

async function checkHealth(members: MemberPool): Promise<HttpResponse> {
  const reason = await internalCall(
    RANGE,
    { key: Buffer.from("health"), countOnly: true },
    { members, login: undefined },
  ).then(
    () => "",
    (error: unknown) =>
      AUTH_REQUIRED_ERRORS.includes(errorMessage(error)) ? "" : `GET ERROR:${errorMessage(error)}`,
  );
  const body = JSON.stringify({ health: String(reason === ""), reason });
  return { status: reason === "" ? 200 : 503, type: "application/json", body };
}

async function fetchMetrics({ members, dial }: ProxyHttpOptions): Promise<HttpResponse> {
  const { endpoint } = await members.connection();
  const signal = AbortSignal.timeout(PROXY_LIMITS.ownCallMs);
  const socket = await dial(endpoint, { signal });
  try {
    const response = await httpGet(socket, endpoint, { path: "/metrics", signal });
    let body = "";
    for await (const piece of response.setEncoding("utf8")) {
      body += piece;
      if (body.length > PROXY_LIMITS.memberMetricsBytes)
        throw new Error(`the response is larger than ${PROXY_LIMITS.memberMetricsBytes} bytes`);
    }
    return {
      status: response.statusCode ?? 502,
      type: response.headers["content-type"] ?? "text/plain",
      body,
    };
  } finally {
    socket.destroy();
  }
}

function shared<Result>(run: () => Promise<Result>): () => Promise<Result> {
  let running: Promise<Result> | undefined;
  return () => {
    running ??= run().finally(() => {
      running = undefined;
    });
    return running;
  };
}
