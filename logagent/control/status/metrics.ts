import type { Registry } from "prom-client";
import type { AgentView } from "./agent-view.ts";
import { hostMetricsText } from "./host-metrics.ts";
import { namespaceMetricsText } from "./namespace-metrics.ts";
import type { SinkStats } from "./sink-stats.ts";
import { taskMetricsText } from "./task-metrics.ts";

/** What `/metrics` serves. Metric names are stable. */
export interface AgentMetrics {
  readonly contentType: string;
  /** The current values, in the Prometheus text format. */
  text(): Promise<string>;
}

/** prom-client is loaded at the first scrape, so it costs nothing if there is none. */
export function createMetrics(view: AgentView, stats: SinkStats): AgentMetrics {
  let registry: Registry | undefined;
  return {
    contentType: "text/plain; version=0.0.4; charset=utf-8",
    text: async () => {
      const { createRegistry } = await import("./metrics-registry.ts");
      registry ??= createRegistry(view, stats);
      const ofRegistry = await registry.metrics();
      // Nothing may be awaited from here on: a task that ended meanwhile would count twice.
      const tasks = view.tasks();
      const ofNamespaces = namespaceMetricsText(view.namespaces());
      return [ofRegistry, hostMetricsText({ view, tasks }), taskMetricsText(tasks) + ofNamespaces].join("\n");
    },
  };
}
