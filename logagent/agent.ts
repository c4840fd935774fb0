// The agent does four things. docs/architecture.md lists the files to read for each.
//
// 1. Get this host's config: the `ConfigWatcher` determines the agent ID, and reads its keys.
// 2. Watch it: `ConfigWatcher.watch()` validates each new version.
// 3. Start and stop tail tasks: the `Collector` has a supervisor for each sink, which runs one task for each entry.
// 4. Send their lines: a task delivers them to its sink, and moves its checkpoints when they are acknowledged.

import { hostname } from "node:os";
import { errorCode } from "../base/errors.ts";
import type { VersionedFile } from "../base/fs/versioned-file.ts";
import type { Logger } from "../base/log/logger.ts";
import type { Notifier } from "../base/systemd/notifier.ts";
import { packageVersion } from "../base/version.ts";
import { type AgentConfig, isStandalone } from "../conf/agent/config.ts";
import type { Acknowledgment } from "../conf/fleet/watermark.ts";
import { Collector, type CollectorDeps, type StopOptions, type StopSignals } from "./control/collector.ts";
import { variablesOf } from "./control/config/entry-checks.ts";
import { lastGoodFile } from "./control/config/last-good.ts";
import { ConfigWatcher } from "./control/config-watcher.ts";
import { linuxMachine } from "./control/identity/linux-machine.ts";
import type { RunOutcome } from "./control/run-outcome.ts";
import type { SessionHandlers } from "./control/session-deps.ts";
import { AgentMonitor } from "./control/status/agent-monitor.ts";
import { buildStatus } from "./control/status/build-status.ts";
import { statusLine } from "./control/status/readiness.ts";
import { SinkStats } from "./control/status/sink-stats.ts";
import { type AgentStore, openStore } from "./control/store-client.ts";
import { type OnDemandDeps, requestHandlers, watchSkippedLines } from "./on-demand.ts";
import { loadHashKey } from "./runtime/hash-key.ts";
import type { MemoryLimit } from "./runtime/memory/memory-limit.ts";
import { limitMemory, tuneProcessHeap } from "./runtime/memory/process-memory.ts";
import { WrittenFiles } from "./runtime/own-files/written-files.ts";
import { systemPlatform } from "./runtime/platform.ts";
import { Taps } from "./runtime/taps.ts";
import { dataPath } from "./state/data-files.ts";
import { DataFolder } from "./state/data-folder.ts";

/** What a standby brings: the lock, and what it has kept of files and pods that are gone by now. */
export interface HandOver extends Pick<CollectorDeps, "heldOf" | "standbyPods"> {
  readonly folder: DataFolder;
}

export interface AgentOptions extends Pick<StopOptions, "once"> {
  /** Other agents run in the same process, so this one must not limit the memory or tune the heap. */
  readonly sharesProcess?: boolean;
  readonly systemd?: Notifier;
  readonly handOver?: HandOver | undefined;
  /** For what earlier runs have left open in the ledger. */
  readonly acknowledgment?: Acknowledgment | undefined;
  /** Subscribes to new versions of the agent config. Only `deletedFiles` takes effect. */
  readonly onReload?: (listener: (config: AgentConfig) => void) => Disposable;
}

/**
 * Runs an agent until `signals.stop` is aborted, and resolves once everything is written and closed.
 * At startup it throws CodedError "EDATADIR", "ELOCKED", "EVERSION" or "EUNREADABLE" (data folder), "EBADCONFIG",
 * "ENOSTDOUT" or "EMEMORY". Later it throws DeliveryError if the sink is stdout and its reader goes away.
 */
export async function runAgent(
  config: AgentConfig,
  log: Logger,
  signals: StopSignals,
  options: AgentOptions = {},
): Promise<RunOutcome> {
  const { sharesProcess, systemd, once } = options;
  await using agent = await openAgent(config, log, options);
  const { watcher, collector, monitor, folder, login, store } = agent;
  void logStart(config, watcher, log);

  const { supervisor, checkpoints } = collector.sinks.controls;
  const handlers: SessionHandlers = {
    supervisor,
    checkpoints,
    ...requestHandlers(agent, signals.stop),
    buildStatus: () => buildStatus(monitor.view),
    countsWithoutTask: () => monitor.view.countsWithoutTask(),
    onHostKeys: (host, keys) => collector.watermarkWriter.observe(host, keys),
  };
  const running = collector.run([
    // The main path: the watcher gives each version of the config to the supervisor, whose tasks send the lines.
    (signal) => watcher.watch(handlers, signal),
    (signal) => login?.run(store, signal),
    (signal) => folder.guard(signal),
    (signal) => monitor.http?.retry(signal),
    (signal) => watchSkippedLines(agent, signal),
    (signal) => (sharesProcess ? undefined : tuneProcessHeap(agent, signal)),
  ]);
  systemd?.ready(() => statusLine(monitor.view));

  let outcome: RunOutcome;
  try {
    const onStopping = () => systemd?.stopping();
    await Promise.race([running, collector.untilCaughtUp(signals, { once, onStopping })]);
  } finally {
    outcome = await collector.drain(signals.force);
    await watcher.close(signals.force, collector.watermarkWriter.expiry);
  }
  log.info({ ip: monitor.view.ip }, "agent stopped");
  return outcome;
}

interface Agent extends OnDemandDeps, AsyncDisposable {
  readonly login: AgentStore["login"];
  readonly watcher: ConfigWatcher;
  readonly monitor: AgentMonitor;
  readonly memory: MemoryLimit | undefined;
  readonly folder: DataFolder;
}

/** Builds each part from the parts before it. No task runs yet. */
async function openAgent(
  config: AgentConfig,
  log: Logger,
  { sharesProcess, onReload, acknowledgment, handOver }: AgentOptions,
): Promise<Agent> {
  const { disk, clock, random } = systemPlatform;
  const instance = { id: random.uint64().toString(16).padStart(16, "0"), host: hostname(), pid: process.pid };
  const common = { config, disk, clock, random, log };
  const hashKey = loadHashKey(config);
  await using resources = new AsyncDisposableStack();
  const folder = resources.use(handOver?.folder ?? (await DataFolder.take(config.dataDir)));
  if (folder.warning !== undefined) log.warn({ warning: folder.warning }, "config warning");
  await refuseNewer(lastGoodFile(disk, dataPath(config.dataDir, "lastGood")));

  // Steps 1 and 2: get this host's config, and watch it.
  const { store, connection, login } = resources.use(await openStore(common));
  const watcher = await ConfigWatcher.open({ ...common, store, connection, machine: linuxMachine });

  // Steps 3 and 4: start and stop tail tasks, and send their lines.
  const sinkStats = new SinkStats(clock);
  const shared = { store, hashKey, taps: new Taps(), own: WrittenFiles.open(config, { isAgent: true, log }) };
  const collector = resources.use(
    await Collector.open(config, {
      ...shared,
      ...handOver,
      platform: systemPlatform,
      instance: instance.id,
      configState: () => watcher.state,
      isAlone: () => watcher.session?.isAlone === true,
      variables: () => variablesOf(config, watcher.session?.ip),
      observerOf: (sink) => sinkStats.observerOf(sink),
      log,
    }),
  );
  collector.sinks.ledger.acknowledge(() => acknowledgment);
  resources.use(onReload?.(({ deletedFiles }) => collector.sinks.setDeletedFiles(deletedFiles)));

  // Beside them: the memory limit, the status and the metrics.
  const memory = sharesProcess
    ? undefined
    : resources.use(limitMemory(config, { sinks: collector.sinks, clock, log }));
  const parts = { ...common, watcher, collector, memory };
  const monitor = resources.use(
    await AgentMonitor.open({ ...parts, instance, sinkStats, others: [login, folder] }),
  );

  const opened = resources.move();
  return { ...parts, ...shared, monitor, folder, login, [Symbol.asyncDispose]: () => opened.disposeAsync() };
}

async function logStart(config: AgentConfig, watcher: ConfigWatcher, log: Logger): Promise<void> {
  const ip = (await watcher.firstIp) ?? config.ip;
  const source = isStandalone(config)
    ? { collectFile: config.collectFile }
    : { endpoints: config.store.endpoints };
  log.info({ ip, version: packageVersion(), sink: config.sink.type, ...source }, "agent started");
}

/** Refuses to overwrite a newer agent's file. Corruption is reported later, when the file is needed. */
async function refuseNewer(file: VersionedFile<object>): Promise<void> {
  try {
    await file.read();
  } catch (error) {
    if (errorCode(error) === "EVERSION") throw error;
  }
}
