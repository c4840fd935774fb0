import { Counter, collectDefaultMetrics, Gauge, Registry } from "prom-client";
import type { AgentView } from "./agent-view.ts";
import type { SinkStats } from "./sink-stats.ts";

/** Event loop sampling interval. prom-client's default of 10 ms would dominate an idle agent's CPU time. */
const LOOP_SAMPLE_MS = 250;

/** The process and agent-wide metrics. Their values are collected at scrape time. */
export function createRegistry(view: AgentView, stats: SinkStats): Registry {
  const { throttling, producedBytes } = stats;
  const registry = new Registry();
  addProcessMetrics(registry);
  addGauge(registry, {
    name: "logagent_config_revision_applied",
    help: "Store revision of the applied collect config (the newest, if it has several keys), or 0 if there is none. It can decrease after a rollback or a deletion, and differs between hosts.",
    of: () => view.config().applied?.revision ?? 0,
  });
  addGauge(registry, {
    name: "logagent_config_revision_failed",
    help: "Newest revision of the collect config if the agent rejected it, otherwise 0.",
    of: () => view.config().failed?.revision ?? 0,
  });
  addGauge(registry, {
    name: "logagent_store_unreachable_seconds",
    help: "How long the store has been unreachable or has denied access to the collect config. 0 while it is reachable.",
    of: () => {
      const { storeAway } = view.config();
      return storeAway === undefined ? 0 : Math.max(0, view.nowMs() - storeAway.sinceMs) / 1000;
    },
  });
  addGauge(registry, {
    name: "logagent_in_flight_bytes",
    help: "Input bytes that have been read but not acknowledged.",
    of: () => view.inFlight().inFlightBytes,
  });
  addGauge(registry, {
    name: "logagent_in_flight_held_bytes",
    help: "Memory used by in-flight lines, including framing, headers and what rules add. Reading pauses at logagent_in_flight_limit_bytes. A single topic can use a fifth of the limit.",
    of: () => view.inFlight().heldBytes,
  });
  addGauge(registry, {
    name: "logagent_in_flight_limit_bytes",
    help: "Limit for logagent_in_flight_held_bytes: memory.maxInFlightBytes, or less while memory.max restricts reading.",
    of: () => view.inFlight().limitBytes,
  });
  addGauge(registry, {
    name: "logagent_memory_limit_bytes",
    help: "Limit for process_resident_memory_bytes, or 0 if there is none.",
    of: () => view.memory()?.limitBytes ?? 0,
  });
  addGauge(registry, {
    name: "logagent_reading_share",
    help: "Fraction of the memory budget that is available for reading, from 1 (all of it) to 0 (reading is paused).",
    of: () => view.memory()?.readingShare ?? 1,
  });
  new Counter({
    name: "logagent_sink_errors_total",
    help: "Failed delivery attempts, which are retried. The code is a Kafka error name or an errno. The topic is the actual topic, and is empty for errors that affect all transactions.",
    labelNames: ["topic", "code"],
    registers: [registry],
    collect() {
      this.reset();
      for (const { labels, count } of stats.errors) this.inc(labels, count);
    },
  });
  new Counter({
    name: "logagent_sink_throttled_seconds_total",
    help: "Time during which at least one Kafka broker throttled the agent because of a quota.",
    registers: [registry],
    collect() {
      this.reset();
      this.inc(throttling.totalMs / 1000);
    },
  });
  new Counter({
    name: "logagent_sink_produced_bytes_total",
    help: "Compressed bytes that the brokers of all sinks of type kafka have acknowledged. The locality is local if the broker that received them is in the agent's rack, remote if it is in another, and unknown if either has no rack.",
    labelNames: ["locality"],
    registers: [registry],
    collect() {
      this.reset();
      for (const [locality, bytes] of Object.entries(producedBytes)) this.inc({ locality }, bytes);
    },
  });
  return registry;
}

/** prom-client reports the whole time between two samples as lag, so this subtracts the sampling interval. */
function addProcessMetrics(registry: Registry): void {
  collectDefaultMetrics({ register: registry, eventLoopMonitoringPrecision: LOOP_SAMPLE_MS });
  // prom-client counts CPU time only from this point, so add the time used so far.
  const { user, system } = process.cpuUsage();
  for (const [kind, micros] of Object.entries({ cpu_user: user, cpu_system: system, cpu: user + system })) {
    const counter = registry.getSingleMetric(`process_${kind}_seconds_total`);
    if (counter instanceof Counter) counter.inc(micros / 1e6);
  }
  for (const { name, help } of registry.getMetricsAsArray()) {
    if (!/^nodejs_eventloop_lag_(min|max|mean|p\d+)_seconds$/.test(name)) continue;
    const between = registry.getSingleMetric(name);
    registry.removeSingleMetric(name);
    const of = async () => {
      const seconds = (await between?.get())?.values[0]?.value ?? 0;
      // Without a sample the mean is NaN, and the minimum is centuries.
      return seconds < process.uptime() ? Math.max(0, seconds - LOOP_SAMPLE_MS / 1000) : 0;
    };
    addGauge(registry, { name, help, of });
  }
}

function addGauge(
  registry: Registry,
  metric: { readonly name: string; readonly help: string; readonly of: () => number | Promise<number> },
): void {
  new Gauge({
    name: metric.name,
    help: metric.help,
    registers: [registry],
    async collect() {
      this.set(await metric.of());
    },
  });
}
