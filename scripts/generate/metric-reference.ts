/** Generates docs/reference/metrics.md from the registries and metric tables that the programs serve. */

import type { Registry } from "prom-client";
import { systemClock } from "../../base/async/clock.ts";
import { HOST_METRICS, hostMetricKind } from "../../logagent/control/status/host-metrics.ts";
import { createRegistry } from "../../logagent/control/status/metrics-registry.ts";
import { NAMESPACE_METRICS } from "../../logagent/control/status/namespace-metrics.ts";
import { SinkStats } from "../../logagent/control/status/sink-stats.ts";
import { REDACTIONS_METRIC, TASK_METRICS } from "../../logagent/control/status/task-metrics.ts";
import { inputStatsOf } from "../../logagent/inputs/journal/journal-task.ts";
import {
  NAMESPACE_IDLE_MS,
  NAMESPACES_MAX,
  OTHER_NAMESPACES,
} from "../../logagent/inputs/shared/volume-meter.ts";
import { ProxyMetrics } from "../../store/proxy/grpc/proxy-metrics.ts";
import { StoreMetrics } from "../../store/server/metrics/store-metrics.ts";
import { code, page, prose, table } from "./markdown.ts";

interface Metric {
  readonly name: string;
  readonly kind: string;
  readonly help: string;
  readonly labelNames?: readonly string[];
}

const INTRODUCTION = `# Metrics reference

The agent and the store serve Prometheus metrics at \`/metrics\`: the agent on its \`http\` address, and the store on its client
URLs and \`--listen-metrics-urls\`. For scrape jobs, alerts and dashboards, see [Monitoring](../guides/monitoring.md).

\`\`\`sh
curl -s http://127.0.0.1:2381/metrics | grep ^logagent_bytes_behind
\`\`\`

All programs also export the standard Node.js metrics (\`process_*\` and \`nodejs_*\`), which are not listed here. The agent samples
event loop lag every 250 ms, and starts measuring lag and garbage collection at the first scrape.`;

const TASK_NOTE = `These metrics have one series per task, with the labels \`entry\` and \`topic\`. \`entry\` is the entry's path or glob, never an
individual file. If the topic varies by file, \`topic\` is the template, such as \`logs-\${namespace}\`. The \`logagent_journal_*\` metrics exist only for
journal entries.`;

const NAMESPACE_NOTE = `These metrics count the logs of pods, with the labels \`pod_namespace\` and \`sink\`. An agent has series for at most ${NAMESPACES_MAX} namespaces
per sink. A further namespace replaces one that has been idle for ${NAMESPACE_IDLE_MS / 60_000} minutes, or else counts as \`${OTHER_NAMESPACES}\`.`;

const HOST_NOTE = `These metrics have one series per agent, which keeps queries over a large fleet cheap. The counters start at 0 when the agent
starts, and include tasks that have since stopped.`;

const STORE_NOTE = `Names, labels and buckets follow etcd, and metrics that etcd does not have start with \`logstore_\`. Every metric that etcd's
dashboard and alert rules use is available. Other etcd metrics and the \`go_*\` metrics are not; instead of \`etcd_mvcc_put_total\` and
similar counters, use \`grpc_server_handled_total\`.

The labels \`To\`, \`From\`, \`Local\` and \`Remote\` hold member IDs as \`logctl member list\` prints them. A member's series disappear when
it is removed.`;

export async function metricReference(): Promise<string> {
  const ofJournal = inputStatsOf({ entriesBehind: 0, entriesLost: 0, losses: [] }).metrics ?? [];
  const ofHost = (metrics: readonly Omit<Metric, "kind">[]) =>
    metrics.map((metric) => ({ ...metric, kind: hostMetricKind(metric.name) }));
  const { sums, health, config, transactions } = HOST_METRICS;
  const ofAgent = metricsOf(createRegistry(stub({}), new SinkStats(systemClock)));
  return page("the metric definitions", [
    INTRODUCTION,
    "## Agent",
    ...[
      "### Per task",
      TASK_NOTE,
      metricTable([...TASK_METRICS, { ...REDACTIONS_METRIC, labelNames: ["rule"] }, ...ofJournal]),
    ],
    ...["### Per namespace", NAMESPACE_NOTE, metricTable(NAMESPACE_METRICS)],
    ...["### Host totals", HOST_NOTE, metricTable(ofHost(sums))],
    ...[
      "### Health, config and memory",
      metricTable(byName([...ofHost([...health, ...config]), ...ofAgent])),
    ],
    "### Transactions",
    "These series appear once an [exactly-once](../guides/exactly-once.md) entry has started.",
    metricTable(ofHost(transactions)),
    ...["## Store", STORE_NOTE, metricTable(byName(await storeMetrics()))],
    "## gRPC proxy",
    "The [gRPC proxy](etcd-compatibility.md#proxies) serves its own metrics at `/proxy/metrics`.",
    metricTable(byName(proxyMetrics())),
  ]);
}

/** Registers everything that a running member does, with `--metrics extensive`. */
async function storeMetrics(): Promise<Metric[]> {
  const metrics = new StoreMetrics();
  metrics.calls.measured(new Map(), { level: "extensive", clock: stub({}) });
  metrics.observe(stub({ replica: { memberId: 1n, status: {}, onLeadership: () => undefined } }));
  await metrics.measure(
    stub({ backend: { commit: () => undefined } }),
    stub({ signal: AbortSignal.abort() }),
  );
  return metricsOf(metrics.registry);
}

function proxyMetrics(): Metric[] {
  const metrics = new ProxyMetrics();
  metrics.observe(() => stub({}));
  return metricsOf(metrics.registry);
}

/** Values are read only during a scrape, so registering metrics needs just the given parts of a collaborator. */
function stub<Collaborator>(parts: object): Collaborator {
  return parts as Collaborator;
}

/** Without Node's own metrics, which vary by platform and version. */
function metricsOf(registry: Registry): Metric[] {
  return registry
    .getMetricsAsArray()
    .filter(({ name }) => !/^(?:process|nodejs)_/.test(name))
    .map((metric) => ({ ...metric, kind: String(metric.type) }));
}

function byName(metrics: readonly Metric[]): Metric[] {
  return metrics.toSorted((a, b) => (a.name < b.name ? -1 : 1));
}

function metricTable(metrics: readonly Metric[]): string {
  const rows = metrics.map(({ name, kind, labelNames = [], help }) => [
    code(name),
    kind,
    labelNames.map(code).join(", "),
    prose(help),
  ]);
  return table(["Metric", "Type", "Labels", "Description"], rows);
}
