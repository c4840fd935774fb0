import { hostname, totalmem } from "node:os";
import { systemClock as clock, untilGridMs } from "../base/async/clock.ts";
import { errorCode } from "../base/errors.ts";
import { nodeDisk as disk } from "../base/fs/node-disk.ts";
import type { VersionedFile } from "../base/fs/versioned-file.ts";
import type { Logger } from "../base/log/logger.ts";
import { systemRandom as random } from "../base/random.ts";
import { garbageCollector } from "../base/runtime/v8.ts";
import type { Notifier } from "../base/systemd/notifier.ts";
import { packageVersion } from "../base/version.ts";
import { type AgentConfig, isStandalone } from "../conf/agent/config.ts";
import { configOfSink, sinkNames } from "../conf/agent/sinks.ts";
import { qualifiedTopic } from "../conf/collect/sink-names.ts";
import type { Variables } from "../conf/collect/variables.ts";
import { problem } from "../conf/diagnostics/problems.ts";
import { readWatermarkQuery } from "../conf/fleet/watermark.ts";
import { clientIdOf } from "../kafka/options.ts";
import { Collector } from "./control/collector.ts";
import { listRules, variablesOf } from "./control/config/entry-checks.ts";
import { lastGoodFile } from "./control/config/last-good.ts";
import { ConfigWatcher } from "./control/config-watcher.ts";
import { linuxMachine } from "./control/identity/linux-machine.ts";
import type { QueryDeps } from "./control/queries/handle-query.ts";
import type { QueryHandler } from "./control/queries/responder.ts";
import type { RunOutcome } from "./control/run-outcome.ts";
import type { Progress } from "./control/shutdown.ts";
import type { AgentView } from "./control/status/agent-view.ts";
import { buildStatus } from "./control/status/build-status.ts";
import { NO_CONFIG } from "./control/status/config-state.ts";
import { RetryingStatusServer } from "./control/status/http-server.ts";
import { type AgentMetrics, createMetrics } from "./control/status/metrics.ts";
import { statusLine } from "./control/status/readiness.ts";
import { SilenceDetector } from "./control/status/silence-detector.ts";
import { SlowSink } from "./control/status/slow-sink.ts";
import { Throttling } from "./control/status/throttling.ts";
import { openStoreClient } from "./control/store-client.ts";
import type { WatermarkWriter } from "./control/watermark/watermark-writer.ts";
import type { EstimateDeps } from "./history/estimate/respond.ts";
import { fitSlotsTo } from "./pipeline/encode/slots.ts";
import { loadHashKey } from "./runtime/hash-key.ts";
import { cgroupLimits } from "./runtime/memory/cgroup.ts";
import { processHeap } from "./runtime/memory/heap.ts";
import { tuneHeap } from "./runtime/memory/heap-tuner.ts";
import { fullBudgetBytes, MemoryLimit, memoryLimitBytes } from "./runtime/memory/memory-limit.ts";
import { WrittenFiles } from "./runtime/own-files/written-files.ts";
import { systemPlatform } from "./runtime/platform.ts";
import type { SinkRuntimes } from "./runtime/sink-runtimes.ts";
import { Taps } from "./runtime/taps.ts";
import { dataPath } from "./state/data-files.ts";
import { DataFolder } from "./state/data-folder.ts";

const LOST_SKIPS_POLL_MS = 10_000;

export interface AgentSignals {
  /** Graceful shutdown: ship what is on disk within `shutdown.drainMs`, then write the checkpoints. */
  readonly stop: AbortSignal;
  /** Forced shutdown: don't wait for acks. */
  readonly force: AbortSignal;
}

export interface AgentOptions {
  /** Other agents run in the same process, so this one must not limit the memory or tune the heap. */
  readonly sharesProcess?: boolean;
  readonly systemd?: Notifier;
  /** Subscribes to new versions of the agent config. Only `deletedFiles` takes effect. */
  readonly onReload?: (listener: (config: AgentConfig) => void) => Disposable;
  /** Ship what is on disk, and then stop without a signal. */
  readonly once?: { readonly onProgress?: ((progress: Progress) => void) | undefined } | undefined;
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
  { sharesProcess = false, systemd, once, onReload }: AgentOptions = {},
): Promise<RunOutcome> {
  const hashKey = loadHashKey(config);
  await using resources = new AsyncDisposableStack();
  const folder = resources.use(await DataFolder.take(config.dataDir));
  const { warning } = folder;
  if (warning !== undefined) log.warn({ warning }, "config warning");
  await refuseNewer(lastGoodFile(disk, dataPath(config.dataDir, "lastGood")));
  const login = await openLogin(config, log);
  const store = resources.use(
    openStoreClient(config.store, (state) => watcher.connectionChanged(state), login),
  );
  const own = WrittenFiles.open(config, { isAgent: true, log });
  const variables = (): Variables => variablesOf(config, watcher.session?.ip);
  const throttling = new Throttling(clock);
  let throttled = config.sink;
  const taps = new Taps();
  const isAlone = (): boolean => watcher.session?.isAlone === true;
  const instance = { id: random.uint64().toString(16).padStart(16, "0"), host: hostname(), pid: process.pid };
  const collector: Collector = resources.use(
    await Collector.open(config, {
      observerOf: (sink) => ({
        onThrottle: (throttleTimeMs) => {
          throttled = configOfSink(config, sink).sink;
          throttling.record(throttleTimeMs);
        },
        onError: ({ topic, code }) =>
          metrics.countSinkError({ topic: qualifiedTopic({ sink, topic }), code }),
        onProduced: (event) => metrics.countProduced(event),
      }),
      isAlone,
      configState: () => view.config(),
      instance: instance.id,
      store,
      platform: systemPlatform,
      variables,
      taps,
      own,
      hashKey,
      log,
    }),
  );
  const { sinks, watermarkWriter } = collector;
  const { watermarks } = watermarkWriter;
  resources.use(onReload?.(({ deletedFiles }) => sinks.setDeletedFiles(deletedFiles)));
  const memory = sharesProcess ? undefined : resources.use(limitMemory(config, { sinks, log }));
  const watcher: ConfigWatcher = await ConfigWatcher.open({
    config,
    store,
    machine: linuxMachine,
    ...sinks.controls,
    buildStatus: () => buildStatus(view),
    onHostKeys: (host, keys) => watermarkWriter.observe(host, keys),
    queryHandlerFor: (ip) =>
      lazyQueryHandler(config, {
        ip,
        own,
        sinks,
        taps,
        store,
        hashKey,
        watermarkWriter,
        configState: () => view.config(),
        log,
      }),
    replaysFor: async (keys, closing) => {
      const { Replays } = await import("./history/replays.ts");
      const signal = AbortSignal.any([closing, signals.stop]);
      return new Replays({ keys, store, sinks: sinks.all, clock, signal, log });
    },
    disk,
    clock,
    random,
    log,
  });
  const silence = new SilenceDetector();
  const slowSink = new SlowSink(
    Math.max(
      config.flushIntervalMs,
      ...sinkNames(config).map((name) => configOfSink(config, name).sink.transactions.lingerMs ?? 0),
    ),
  );
  const conditions: AgentView["conditions"] = (tasks) => [
    ...[watcher, login, folder, http, sinks].flatMap((part) => part?.conditions ?? []),
    ...(throttling.isActive
      ? [problem("kafka-throttled", { clientId: clientIdOf(throttled, { variables }) })]
      : []),
    ...slowSink.sample(tasks, sinks),
    ...silence.sample({
      linesAcked: sinks.linesAcked,
      digest: view.config().applied?.digest,
      atMs: clock.monotonicMs(),
    }),
  ];
  const sinkErrors = (): number => metrics.sinkErrors;
  const view = viewOf(config, { watcher, sinks, memory, conditions, sinkErrors, instance, watermarks });
  const metrics: AgentMetrics = createMetrics(view, throttling);
  const http =
    config.http === "off"
      ? undefined
      : resources.use(await RetryingStatusServer.open({ address: config.http, view, metrics, clock, log }));
  const source = isStandalone(config)
    ? { collectFile: config.collectFile }
    : { endpoints: config.store.endpoints };
  void watcher.firstIp.then((ip = config.ip) =>
    log.info({ ip, version: view.version, sink: config.sink.type, ...source }, "agent started"),
  );

  const heap = {
    ...processHeap,
    clock,
    ...(memory !== undefined && { setBurstMode: undefined, setSteadyMode: undefined }),
  };
  const running = collector.run([
    (signal) => watcher.run(signal),
    (signal) => login?.run(store, signal),
    (signal) => folder.guard(signal),
    (signal) => http?.retry(signal),
    (signal) => watchSkippedLines(sinks, view, signal),
    (signal) => (sharesProcess ? undefined : tuneHeap(heap, signal)),
  ]);
  systemd?.ready(() => statusLine(view));
  let outcome: RunOutcome;
  try {
    await Promise.race([
      running,
      collector.untilCaughtUp(signals, { once, onStopping: () => systemd?.stopping() }),
    ]);
  } finally {
    outcome = await collector.drain(signals.force);
    await watcher.close(signals.force, watermarkWriter.expiry);
  }
  log.info({ ip: view.ip }, "agent stopped");
  return outcome;
}

function viewOf(
  config: AgentConfig,
  parts: {
    readonly watcher: ConfigWatcher;
    readonly sinks: SinkRuntimes;
    readonly memory: MemoryLimit | undefined;
  } & Pick<AgentView, "conditions" | "sinkErrors" | "instance" | "watermarks">,
): AgentView {
  const { watcher, sinks, memory, ...rest } = parts;
  const ip = () => watcher.session?.ip ?? (config.ip === "auto" ? "" : config.ip);
  return {
    version: packageVersion(),
    get ip() {
      return ip();
    },
    get address() {
      return watcher.otherAddress;
    },
    startedAtMs: clock.wallMs(),
    nowMs: () => clock.wallMs(),
    config: () => watcher.session?.config.state ?? NO_CONFIG,
    listRules: () => listRules(config, { ip: ip() }),
    ...sinks.view,
    ...rest,
    memory: () => memory?.state,
    hasIdentityConflict: () => watcher.session?.hasConflict === true,
  };
}

/** Undefined without `store.login`, whose code is then not loaded. */
async function openLogin(config: AgentConfig, log: Logger) {
  if (config.store.login.url === undefined) return undefined;
  const { StoreLogin } = await import("./control/login/store-login.ts");
  return StoreLogin.open({ config, disk, clock, random, log });
}

/** Most agents never skip a line, so the search is loaded on demand. It needs the entries to find rotated files. */
async function watchSkippedLines(sinks: SinkRuntimes, view: AgentView, signal: AbortSignal): Promise<void> {
  try {
    for (;;) {
      await clock.sleep(untilGridMs(clock, LOST_SKIPS_POLL_MS), { signal });
      if (view.config().applied === undefined) continue;
      for (const runtime of sinks.all.filter(({ checkpoints }) => checkpoints.skips.unsent().size > 0)) {
        const { pollLostSkips } = await import("./history/lost-skips.ts");
        await pollLostSkips(runtime, { signal });
      }
    }
  } catch (error) {
    if (!signal.aborted) throw error;
  }
}

/** Most agents never receive a query, so the handler is loaded on the first one. */
function lazyQueryHandler(
  config: AgentConfig,
  {
    ip,
    sinks,
    configState,
    watermarkWriter,
    store,
    hashKey,
    ...rest
  }: {
    readonly sinks: SinkRuntimes;
    readonly configState: AgentView["config"];
    readonly watermarkWriter: WatermarkWriter;
  } & Pick<QueryDeps, "taps"> &
    Pick<EstimateDeps, "ip" | "own" | "store" | "hashKey" | "log">,
): QueryHandler {
  const parts = { ...rest, supervisor: sinks, sink: sinks, checkpoints: sinks };
  return async (query, signal) => {
    const watermark = readWatermarkQuery(query);
    if (watermark !== undefined) {
      const { respondToWatermarkQuery } = await import("./control/watermark/respond.ts");
      return respondToWatermarkQuery(watermark, watermarkWriter, clock);
    }
    const { readTopQuery } = await import("../conf/fleet/top-query.ts");
    const top = readTopQuery(query);
    if (top !== undefined) {
      const { handleTopQuery } = await import("./control/queries/measure-volume.ts");
      return handleTopQuery(top, { sinks: sinks.all, flushIntervalMs: config.flushIntervalMs, clock });
    }
    const { readHistoryQuery } = await import("../conf/fleet/history-query.ts");
    const history = readHistoryQuery(query);
    if (history !== undefined) {
      const { respondToHistoryQuery } = await import("./history/respond.ts");
      const isConfigRejected = () => configState().failed !== undefined;
      return respondToHistoryQuery(history, {
        sinks: sinks.all,
        watermarks: watermarkWriter.watermarks,
        isConfigRejected,
        clock,
        log: rest.log,
      });
    }
    const { readEstimateQuery } = await import("../conf/fleet/estimate-query.ts");
    const draftId = readEstimateQuery(query);
    if (draftId !== undefined) {
      const { respondToEstimate } = await import("./history/estimate/respond.ts");
      return respondToEstimate(draftId, {
        ...rest,
        config,
        ip,
        store,
        hashKey,
        sinks: sinks.all,
        clock,
        signal,
      });
    }
    const { handleQuery } = await import("./control/queries/handle-query.ts");
    const { kubeletDir } = config.kubernetes;
    return handleQuery(query, {
      ...parts,
      config,
      kubeletDir,
      rules: listRules(config, { ip }),
      clock,
      signal,
    });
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
  parts: { readonly sinks: SinkRuntimes; readonly log: Logger },
): MemoryLimit | undefined {
  const { sinks, log: logger } = parts;
  const { max: configuredBytes, maxInFlightBytes } = config.memory;
  const host = { cgroup: cgroupLimits(), machineBytes: totalmem(), rssBytes: process.memoryUsage.rss() };
  const limitBytes = memoryLimitBytes({ configuredBytes, ...host });
  if (limitBytes === undefined) return undefined;
  fitSlotsTo(limitBytes);
  const rssBytes = () => process.memoryUsage.rss();
  const fullBytes = fullBudgetBytes({ limitBytes, rssBytes: host.rssBytes, maxInFlightBytes });
  logger.info({ limitBytes, readingBytes: fullBytes }, "memory limit set");
  const onBudget = (bytes: number) => sinks.limitInFlight(bytes);
  const collect = garbageCollector();
  return MemoryLimit.start({ limitBytes, fullBytes, onBudget, rssBytes, collect, clock, logger });
}
