import type { NamespaceBytes } from "../../inputs/shared/volume-meter.ts";
import type { Metric } from "../../inputs/task.ts";
import type { SinksView } from "../../runtime/sink-runtimes.ts";
import { escapeLabel, metricHeader } from "./task-metrics.ts";

export const NAMESPACE_METRICS: readonly (Metric & { readonly field: keyof NamespaceBytes })[] = [
  {
    name: "logagent_namespace_bytes_read_total",
    help: "Bytes of the namespace's log files that have been through the rules.",
    kind: "counter",
    field: "readBytes",
  },
  {
    name: "logagent_namespace_bytes_withheld_total",
    help: "The part of the bytes read that filters, sampling or a limit kept back.",
    kind: "counter",
    field: "withheldBytes",
  },
  {
    name: "logagent_namespace_bytes_shipped_total",
    help: "Bytes of the record values that the output has acknowledged, before compression.",
    kind: "counter",
    field: "shippedBytes",
  },
];

/** In the Prometheus text format. Empty on a host without pods. */
export function namespaceMetricsText(namespaces: ReturnType<SinksView["namespaces"]>): string {
  if (namespaces.length === 0) return "";
  return NAMESPACE_METRICS.map((metric) => {
    const series = namespaces.map(
      ({ sink, namespace, bytes }) =>
        `${metric.name}{pod_namespace="${escapeLabel(namespace)}",sink="${sink}"} ${bytes[metric.field]}\n`,
    );
    return metricHeader(metric) + series.join("");
  }).join("\n");
}
