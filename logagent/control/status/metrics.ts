import type { Registry } from "prom-client";
import { NO_COUNTS } from "../../runtime/task-counts.ts";
import type { AgentView } from "./agent-view.ts";
import { hostMetricsText } from "./host-metrics.ts";
import type { SinkErrors } from "./metrics-registry.ts";
import { taskMetricsText } from "./task-metrics.ts";

/** What `/metrics` serves. The names are stable. */
export interface AgentMetrics {
  /** Content type of {@link AgentMetrics.text}. */
  readonly contentType: string;
  /** Prometheus text, as of now. */
  text(): Promise<string>;
  /** Of all topics and codes. */
  readonly sinkErrors: number;
  /** A failed attempt to deliver. */
  countSinkError(event: { readonly topic: string; readonly code: string }): void;
}

/** The first request loads prom-client. An agent that nobody scrapes never pays for it. */
export function createMetrics(
  view: AgentView,
  supervisor = { endedCounts: NO_COUNTS },
  throttling = { totalMs: 0 },
): AgentMetrics {
  const sinkErrors = new Map<string, SinkErrors>();
  let registry: Registry | undefined;
  return {
    contentType: "text/plain; version=0.0.4; charset=utf-8",
    text: async () => {
      const { createRegistry } = await import("./metrics-registry.ts");
      registry ??= createRegistry(view, () => sinkErrors.values(), throttling);
      const ofRegistry = await registry.metrics();
      // Both at one moment: a task that ended between them would count twice, or not at all.
      const [tasks, ended] = [view.tasks(), supervisor.endedCounts];
      return [ofRegistry, hostMetricsText({ view, tasks, ended }), taskMetricsText(tasks)].join("\n");
    },
    get sinkErrors() {
      return sinkErrors.values().reduce((sum, { count }) => sum + count, 0);
    },
    countSinkError: ({ topic, code }) => {
      const key = `${topic} ${code}`;
      sinkErrors.set(key, { labels: { topic, code }, count: (sinkErrors.get(key)?.count ?? 0) + 1 });
    },
  };
}
