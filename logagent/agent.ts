import { hostname, totalmem } from "node:os";
import { systemClock as clock } from "../base/async/clock.ts";
import { errorCode } from "../base/errors.ts";
import { nodeDisk as disk } from "../base/fs/node-disk.ts";
import type { Logger } from "../base/log/logger.ts";
import { systemRandom as random } from "../base/random.ts";
import type { Notifier } from "../base/systemd/notifier.ts";
import { packageVersion } from "../base/version.ts";
import type { AgentConfig } from "../conf/agent/config.ts";
import { isFileEntry } from "../conf/collect/entry.ts";
import type { Variables } from "../conf/collect/variables.ts";
import { problem } from "../conf/diagnostics/problems.ts";
import { listRules, variablesOf } from "./control/config/entry-checks.ts";
import { lastGoodFile } from "./control/config/last-good.ts";
import { FleetMember } from "./control/identity/fleet-member.ts";
import { linuxMachine } from "./control/identity/linux-machine.ts";
import type { QueryDeps } from "./control/queries/handle-query.ts";
import type { QueryHandler } from "./control/queries/responder.ts";
import { Taps } from "./control/queries/taps.ts";
import type { AgentView, Condition } from "./control/status/agent-view.ts";
import { buildStatus } from "./control/status/build-status.ts";
import { NO_CONFIG } from "./control/status/config-state.ts";
import { RetryingStatusServer } from "./control/status/http-server.ts";
import { type AgentMetrics, createMetrics } from "./control/status/metrics.ts";
import { statusLine } from "./control/status/readiness.ts";
import { SilenceDetector } from "./control/status/silence-detector.ts";
import { Throttling } from "./control/status/throttling.ts";
import { openStoreClient } from "./control/store-client.ts";
import { PathOwners } from "./inputs/file/discovery/owners.ts";
import { ScanQueue } from "./inputs/file/discovery/scan-schedule.ts";
import { followPaths } from "./inputs/file/follow-paths.ts";
import { MountTable } from "./inputs/file/fs/mounts.ts";
import { compileAllowList } from "./inputs/file/fs/open.ts";
import { startPruning } from "./inputs/file/registry/pruner.ts";
import { FileRegistry } from "./inputs/file/registry/registry.ts";
import { openInputs } from "./inputs/kinds.ts";
import { CHUNK_POOL_BYTES, ChunkPool } from "./inputs/shared/chunk-pool.ts";
import type { BatchedSink } from "./outputs/batching/batched-sink.ts";
import { clientIdOf } from "./outputs/kafka/producer-settings.ts";
import { openSink } from "./outputs/open-sink.ts";
import type { SinkDeps, SinkOptions } from "./outputs/options.ts";
import type { Sink } from "./outputs/output.ts";
import { fitSlotsTo } from "./pipeline/encode/slots.ts";
import { LazyExactlyOnce, type LazyExactlyOnceDeps } from "./runtime/lazy-exactly-once.ts";
import { allowCompilers, garbageCollector, processHeap } from "./runtime/memory/heap.ts";
import { tuneHeap } from "./runtime/memory/heap-tuner.ts";
import { fullBudgetBytes, MemoryLimit, memoryLimitBytes } from "./runtime/memory/memory-limit.ts";
import { descriptorsOfProcess, openFilesLimit } from "./runtime/open-files-limit.ts";
import { WrittenFiles } from "./runtime/own-files/written-files.ts";
import { RuleWorkers } from "./runtime/rules/rule-workers.ts";
import { Scheduler } from "./runtime/scheduler.ts";
import { Supervisor } from "./runtime/supervisor.ts";
import type { TailDeps } from "./runtime/task.ts";
import { startRuleWorker } from "./start-rule-worker.ts";
import { CheckpointStore } from "./state/checkpoints/checkpoint-store.ts";
import { dataPath } from "./state/data-files.ts";
import { DataFolder } from "./state/data-folder.ts";
import type { VersionedFile } from "./state/versioned-file.ts";

export interface AgentSignals {
  /** Graceful shutdown: stop reading, wait up to `shutdown.drainMs` for acks, then write the checkpoints. */
  readonly stop: AbortSignal;
  /** Forced shutdown: don't wait for acks. */
  readonly force: AbortSignal;
}

export interface AgentOptions {
  /** Other agents run in the same process, so this one must not limit the memory or tune the heap. */
  readonly sharesProcess?: boolean;
  readonly systemd?: Notifier;
}

/**
 * Runs an agent until `signals.stop` is aborted, and resolves once everything is written and closed.
 * At startup it throws CodedError "EDATADIR", "ELOCKED", "EVERSION" or "EUNREADABLE" (data folder), "EBADCONFIG",
 * "ENOSTDOUT" or "EMEMORY". Later it throws DeliveryError if the sink is stdout and its reader goes away.
 */
export async function runAgent(
  config: AgentConfig,
  log: Logger,
  signals: AgentSignals,
  { sharesProcess = false, systemd }: AgentOptions = {},
): Promise<void> {
  await using resources = new AsyncDisposableStack();
  const folder = resources.use(await DataFolder.take(config.dataDir));
  const { warning } = folder;
  if (warning !== undefined) log.warn({ warning }, "config warning");
  await refuseNewer(lastGoodFile(disk, dataPath(config.dataDir, "lastGood")));
  const store = resources.use(openStoreClient(config.store, (state) => member.connectionChanged(state)));
  const own = WrittenFiles.open(config, { isAgent: true });
  const scans = new ScanQueue(new MountTable({ clock, allowsNetwork: config.networkMounts }));
  const checkpoints = resources.use(
    await CheckpointStore.open({
      folder: dataPath(config.dataDir, "checkpoints"),
      disk,
      clock,
      random,
      logger: log,
    }),
  );
  const sinkGone = new AbortController();
  const variables = (): Variables => variablesOf(config, member.session?.ip);
  const throttling = new Throttling(clock);
  const sink: BatchedSink = resources.use(
    openAgentSink(config, {
      logger: log,
      variables,
      observer: {
        onThrottle: (throttleTimeMs) => throttling.record(throttleTimeMs),
        onError: (event) => metrics.countSinkError(event),
        onGone: (error) => sinkGone.abort(error),
        onOpenFile: (topic) => own.addTopics([topic]),
      },
    }),
  );
  const chunks = new ChunkPool(Math.min(CHUNK_POOL_BYTES, config.memory.maxInFlightBytes));
  const memory = sharesProcess ? undefined : resources.use(limitMemory(config, { chunks, sink, log }));
  const taps = new Taps();
  const owners = new PathOwners();
  const isAlone = (): boolean => member.session?.isAlone === true;
  const exactlyOnce = openExactlyOnce(config, sink, { checkpoints, owners, isAlone, logger: log });
  const shared = { exactlyOnce, taps, owners, checkpoints, chunks, scans, own, log };
  const supervisor = openSupervisor(config, { ...shared, sink: taps.wrap(sink) });
  const member: FleetMember = await FleetMember.open({
    config,
    store,
    machine: linuxMachine,
    supervisor,
    checkpoints,
    buildStatus: () => buildStatus(view),
    queryHandlerFor: (ip) => lazyQueryHandler(config, { ip, own, supervisor, sink, checkpoints, taps, log }),
    disk,
    clock,
    random,
    log,
  });
  const silence = new SilenceDetector();
  const conditions = (): readonly Condition[] => [
    ...[member, folder, http, exactlyOnce].flatMap((part) => part?.conditions ?? []),
    ...(throttling.isActive
      ? [problem("kafka-throttled", { clientId: clientIdOf(config.sink, { variables }) })]
      : []),
    ...silence.sample({
      linesAcked: supervisor.linesAcked,
      digest: view.config().applied?.digest,
      atMs: clock.monotonicMs(),
    }),
  ];
  const sinkErrors = (): number => metrics.sinkErrors;
  const view = viewOf(config, { ...shared, member, supervisor, sink, memory, conditions, sinkErrors });
  const metrics: AgentMetrics = createMetrics(view, supervisor, throttling);
  const http =
    config.http === "off"
      ? undefined
      : resources.use(await RetryingStatusServer.open({ address: config.http, view, metrics, clock, log }));
  void member.firstIp.then((ip = config.ip) =>
    log.info(
      { ip, version: view.version, sink: config.sink.type, endpoints: config.store.endpoints },
      "agent started",
    ),
  );

  const failed = new AbortController();
  const signal = AbortSignal.any([signals.stop, sinkGone.signal, failed.signal]);
  const loops = [
    member.run(signal),
    folder.guard(signal),
    http?.retry(signal),
    sharesProcess ||
      tuneHeap({ ...processHeap, clock, ...(memory !== undefined && { setBurstMode: undefined }) }, signal),
  ];
  systemd?.ready(() => statusLine(view));
  try {
    await Promise.all(loops);
    sinkGone.signal.throwIfAborted();
  } finally {
    systemd?.stopping();
    failed.abort(new Error("the agent is stopping"));
    const force = AbortSignal.any([signals.force, sinkGone.signal]);
    await drain([supervisor, exactlyOnce], { drainMs: config.shutdown.drainMs, force, log });
    await Promise.allSettled(loops);
    await member.close(signals.force);
  }
  log.info({ ip: view.ip }, "agent stopped");
}

function viewOf(
  config: AgentConfig,
  parts: {
    readonly member: FleetMember;
    readonly supervisor: Supervisor;
    readonly sink: BatchedSink;
    readonly exactlyOnce: LazyExactlyOnce;
    readonly checkpoints: CheckpointStore;
    readonly memory: MemoryLimit | undefined;
  } & Pick<AgentView, "conditions" | "sinkErrors">,
): AgentView {
  const { member, supervisor, sink, exactlyOnce, checkpoints, memory, conditions, sinkErrors } = parts;
  const ip = () => member.session?.ip ?? (config.ip === "auto" ? "" : config.ip);
  return {
    version: packageVersion(),
    get ip() {
      return ip();
    },
    get address() {
      return member.otherAddress;
    },
    instance: { id: random.uint64().toString(16).padStart(16, "0"), host: hostname(), pid: process.pid },
    startedAtMs: clock.wallMs(),
    nowMs: () => clock.wallMs(),
    config: () => member.session?.config.state ?? NO_CONFIG,
    listRules: () => listRules(config, { ip: ip() }),
    tasks: () => supervisor.statuses,
    ...combinedTopicStatus(sink, exactlyOnce),
    transactions: () => exactlyOnce.sink?.counts,
    sinkErrors,
    checkpointFailure: () => checkpoints.failure,
    hasLostCheckpoints: checkpoints.lostEverything,
    newestLosses: () => checkpoints.newestLosses,
    lossesWithoutTask: () => checkpoints.lossesWithoutTask,
    inFlight: () => sink,
    memory: () => memory?.state,
    hasIdentityConflict: () => member.session?.hasConflict === true,
    conditions,
  };
}

/** Most agents never receive a query, so the handler is loaded on the first one. */
function lazyQueryHandler(
  config: AgentConfig,
  {
    ip,
    ...parts
  }: { readonly ip: string } & Pick<
    QueryDeps,
    "own" | "supervisor" | "sink" | "checkpoints" | "taps" | "log"
  >,
): QueryHandler {
  return async (query, signal) => {
    const { handleQuery } = await import("./control/queries/handle-query.ts");
    return handleQuery(query, { ...parts, config, rules: listRules(config, { ip }), clock, signal });
  };
}

/** Refuses to overwrite a newer agent's file. Corruption is reported later, when the file is needed. */
async function refuseNewer(file: VersionedFile<object>): Promise<void> {
  try {
    await file.read();
  } catch (error) {
    if (errorCode(error) === "EVERSION") throw error;
  }
}

/** Returns undefined if there is no limit. */
function limitMemory(
  config: AgentConfig,
  parts: { readonly chunks: ChunkPool; readonly sink: BatchedSink; readonly log: Logger },
): MemoryLimit | undefined {
  const { chunks, sink, log: logger } = parts;
  const { max: configuredBytes, maxInFlightBytes } = config.memory;
  const constrainedBytes = process.constrainedMemory();
  const limitBytes = memoryLimitBytes({ configuredBytes, constrainedBytes, machineBytes: totalmem() });
  if (limitBytes === undefined) return undefined;
  fitSlotsTo(limitBytes);
  const rssBytes = () => process.memoryUsage.rss();
  const fullBytes = fullBudgetBytes({ limitBytes, rssBytes: rssBytes(), maxInFlightBytes });
  logger.info({ limitBytes, readingBytes: fullBytes }, "memory limit set");
  const onBudget = (bytes: number) => {
    chunks.resize(Math.min(CHUNK_POOL_BYTES, bytes));
    // At least 1, so that chunks already read when the budget drops to 0 can be delivered one at a time.
    sink.limitInFlight(Math.max(1, bytes));
  };
  const collect = garbageCollector();
  return MemoryLimit.start({ limitBytes, fullBytes, onBudget, rssBytes, collect, clock, logger });
}

async function drain(
  parts: readonly Pick<Supervisor, "close">[],
  options: { readonly drainMs: number; readonly force: AbortSignal; readonly log: Logger },
): Promise<void> {
  const { drainMs, force, log } = options;
  const timeout = AbortSignal.timeout(drainMs);
  for (const part of parts) await part.close({ signal: AbortSignal.any([timeout, force]) });
  if (timeout.aborted)
    log.warn({ drainMs }, "timed out waiting for acknowledgments; unacknowledged lines will be resent");
}

/** Creates the supervisor and the resources that its tasks share. */
export function openSupervisor(
  config: AgentConfig,
  parts: {
    readonly sink: TailDeps["sink"];
    readonly exactlyOnce: LazyExactlyOnce;
    readonly taps: Taps;
    readonly owners: PathOwners;
    readonly checkpoints: CheckpointStore;
    readonly chunks: ChunkPool;
    readonly scans: ScanQueue;
    readonly own: WrittenFiles;
    readonly log: Logger;
  },
): Supervisor {
  const { log: logger, owners, ...rest } = parts;
  const descriptors = descriptorsOfProcess();
  const { limit, warning } = openFilesLimit(config.openFilesMax, descriptors);
  if (warning !== undefined) logger.warn({ warning }, "config warning");
  const { checkpoints, scans } = parts;
  const deletedBytesMax = config.deletedFiles.maxHeldBytes;
  const registry = new FileRegistry({
    checkpoints,
    owners,
    openFilesMax: limit,
    deletedBytesMax,
    clock,
    logger,
  });
  startPruning({ checkpoints, folders: scans.folders, clock, logger });
  const allow = compileAllowList(config.allow);
  const { machineName } = config;
  const workers = new RuleWorkers({
    startWorker: startRuleWorker,
    startCompilers: () => allowCompilers(true),
  });
  const deps = {
    ...rest,
    workers,
    machineName,
    owners,
    registry,
    allow,
    clock,
    logger,
  };
  const scheduler = new Scheduler(deps);
  const supervisor: Supervisor = new Supervisor({
    ...openInputs({ ...deps, config, scheduler, descriptors }),
    onConfig: (entries) => {
      parts.own.setEntries(entries);
      parts.exactlyOnce.setEntries(entries, () => supervisor.settled());
      void followPaths(entries.filter(isFileEntry), deps);
    },
    onClose: () => registry.close(),
    onClosed: () => registry.logAbandoned(),
    drainMs: config.shutdown.drainMs,
    clock,
    log: logger,
  });
  return supervisor;
}

/** Opens the at-least-once sink. Throws as {@link openSink} does. */
function openAgentSink(
  config: AgentConfig,
  deps: Pick<SinkDeps, "logger" | "observer" | "variables">,
): BatchedSink {
  return openSink(sinkOptionsOf(config), { ...deps, clock, random });
}

/** The transactional sink shares the memory budget and the dead letters of `host`. */
function openExactlyOnce(
  config: AgentConfig,
  host: BatchedSink,
  deps: Pick<LazyExactlyOnceDeps, "checkpoints" | "owners" | "isAlone" | "logger">,
): LazyExactlyOnce {
  const loadSink = async () => {
    const { openTransactions } = await import("./outputs/transactions/open-transactions.ts");
    return (identity: string) => openTransactions(sinkOptionsOf(config), { host, identity });
  };
  return new LazyExactlyOnce({ ...deps, clock, random, disk, loadSink });
}

/** Topic status across both sinks. Transaction errors are shown only for topics of exactly-once tasks. */
function combinedTopicStatus(sink: BatchedSink, exactlyOnce: LazyExactlyOnce): Pick<Sink, "topic"> {
  return {
    topic(name) {
      const status = sink.topic(name);
      return status.kind === "unknown" && exactlyOnce.shipsTo(name)
        ? (exactlyOnce.sink?.topic(name) ?? status)
        : status;
    },
  };
}

function sinkOptionsOf({ sink, memory, dataDir }: AgentConfig): SinkOptions {
  return {
    ...sink,
    maxInFlightBytes: memory.maxInFlightBytes,
    deadLetterFolder: dataPath(dataDir, "deadLetters"),
    clusterFile: dataPath(dataDir, "kafkaCluster"),
  };
}
