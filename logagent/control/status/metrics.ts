import type { Registry } from "prom-client";
import type { Locality } from "../../outputs/batching/agent-rack.ts";
import type { AgentView } from "./agent-view.ts";
import { hostMetricsText } from "./host-metrics.ts";
import type { SinkErrors } from "./metrics-registry.ts";
import { namespaceMetricsText } from "./namespace-metrics.ts";
import { taskMetricsText } from "./task-metrics.ts";

/** What `/metrics` serves. Metric names are stable. */
export interface AgentMetrics {
  readonly contentType: string;
  /** The current values, in the Prometheus text format. */
  text(): Promise<string>;
  /** The total over all topics and codes. */
  readonly sinkErrors: number;
  /** Counts a failed delivery attempt. */
  countSinkError(event: { readonly topic: string; readonly code: string }): void;
  countProduced(event: { readonly locality: Locality; readonly bytes: number }): void;
}

/** prom-client is loaded at the first scrape, so it costs nothing if there is none. */
export function createMetrics(view: AgentView, throttling = { totalMs: 0 }): AgentMetrics {
  const sinkErrors = new Map<string, SinkErrors>();
  const producedBytes = { local: 0, remote: 0, unknown: 0 };
  let registry: Registry | undefined;
  return {
    contentType: "text/plain; version=0.0.4; charset=utf-8",
    text: async () => {
      const { createRegistry } = await import("./metrics-registry.ts");
      registry ??= createRegistry(view, () => sinkErrors.values(), throttling, producedBytes);
      const ofRegistry = await registry.metrics();
      // Nothing may be awaited from here on: a task that ended meanwhile would count twice.
      const tasks = view.tasks();
      const ofNamespaces = namespaceMetricsText(view.namespaces());
      return [ofRegistry, hostMetricsText({ view, tasks }), taskMetricsText(tasks) + ofNamespaces].join("\n");
    },
    get sinkErrors() {
      return sinkErrors.values().reduce((sum, { count }) => sum + count, 0);
    },
    countProduced: ({ locality, bytes }) => {
      producedBytes[locality] += bytes;
    },
    countSinkError: ({ topic, code }) => {
      const key = `${topic} ${code}`;
      sinkErrors.set(key, { labels: { topic, code }, count: (sinkErrors.get(key)?.count ?? 0) + 1 });
    },
  };
}
