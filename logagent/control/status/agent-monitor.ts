import type { Clock } from "../../../base/async/clock.ts";
import type { Logger } from "../../../base/log/logger.ts";
import { packageVersion } from "../../../base/version.ts";
import type { AgentConfig } from "../../../conf/agent/config.ts";
import { configOfSink, sinkNames } from "../../../conf/agent/sinks.ts";
import type { AgentInstance } from "../../../conf/diagnostics/agent-status.ts";
import { type Condition, problem } from "../../../conf/diagnostics/problems.ts";
import { clientIdOf } from "../../../kafka/options.ts";
import { addCounts, type TaskStatus } from "../../inputs/task.ts";
import type { MemoryLimit } from "../../runtime/memory/memory-limit.ts";
import type { Collector } from "../collector.ts";
import { listRules, variablesOf } from "../config/entry-checks.ts";
import type { ConfigWatcher } from "../config-watcher.ts";
import type { AgentView } from "./agent-view.ts";
import { RetryingStatusServer } from "./http-server.ts";
import { createMetrics } from "./metrics.ts";
import { SilenceDetector } from "./silence-detector.ts";
import type { SinkStats } from "./sink-stats.ts";
import { SlowSink } from "./slow-sink.ts";

export interface MonitorDeps {
  readonly config: AgentConfig;
  readonly instance: AgentInstance;
  readonly watcher: ConfigWatcher;
  readonly collector: Collector;
  readonly sinkStats: SinkStats;
  readonly memory: MemoryLimit | undefined;
  /** The other parts of the agent that can have a problem. */
  readonly others: readonly ({ readonly conditions: readonly Condition[] } | undefined)[];
  readonly clock: Clock;
  readonly log: Logger;
}

/** Combines the state of the agent's parts into one view, and serves its probes and metrics over HTTP. */
export class AgentMonitor implements AsyncDisposable {
  readonly view: AgentView;
  /** Undefined with `http: off`. */
  readonly http: RetryingStatusServer | undefined;
  readonly #deps: MonitorDeps;
  readonly #silence = new SilenceDetector();
  readonly #slowSink: SlowSink;

  private constructor(deps: MonitorDeps) {
    const { config, sinkStats, clock, log } = deps;
    const lingersMs = sinkNames(config).map(
      (name) => configOfSink(config, name).sink.transactions.lingerMs ?? 0,
    );
    this.#deps = deps;
    this.#slowSink = new SlowSink(Math.max(config.flushIntervalMs, ...lingersMs));
    this.view = this.#newView();
    if (config.http === "off") return;
    const metrics = createMetrics(this.view, sinkStats);
    this.http = new RetryingStatusServer({ address: config.http, view: this.view, metrics, clock, log });
  }

  /** Makes the first attempt to listen. */
  static async open(deps: MonitorDeps): Promise<AgentMonitor> {
    const monitor = new AgentMonitor(deps);
    await monitor.http?.listen();
    return monitor;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.http?.[Symbol.asyncDispose]();
  }

  #newView(): AgentView {
    const { config, instance, watcher, collector, sinkStats, memory, clock } = this.#deps;
    const ip = () => watcher.session?.ip ?? (config.ip === "auto" ? "" : config.ip);
    return {
      ...collector.sinks.view,
      version: packageVersion(),
      instance,
      get ip() {
        return ip();
      },
      get address() {
        return watcher.otherAddress;
      },
      startedAtMs: clock.wallMs(),
      nowMs: () => clock.wallMs(),
      config: () => watcher.state,
      listRules: () => listRules(config, { ip: ip() }),
      watermarks: collector.watermarkWriter.watermarks,
      sinkErrors: () => sinkStats.errors.reduce((sum, { count }) => sum + count, 0),
      memory: () => memory?.state,
      hasIdentityConflict: () => watcher.session?.hasConflict === true,
      conditions: (tasks) => this.#conditions(tasks),
    };
  }

  #conditions(tasks: readonly TaskStatus[]): readonly Condition[] {
    const { watcher, collector, others, clock } = this.#deps;
    const { sinks } = collector;
    return [
      ...[watcher, ...others, this.http, sinks].flatMap((part) => part?.conditions ?? []),
      ...this.#throttled(),
      ...this.#slowSink.sample(tasks, sinks),
      ...this.#silence.sample({
        linesAcked: tasks.reduce(addCounts, this.view.countsWithoutTask()).linesAcked,
        digest: watcher.state.applied?.digest,
        atMs: clock.monotonicMs(),
      }),
    ];
  }

  #throttled(): readonly Condition[] {
    const { config, watcher, sinkStats } = this.#deps;
    const name = sinkStats.throttledSink;
    if (name === undefined) return [];
    const variables = () => variablesOf(config, watcher.session?.ip);
    return [
      problem("kafka-throttled", { clientId: clientIdOf(configOfSink(config, name).sink, { variables }) }),
    ];
  }
}
