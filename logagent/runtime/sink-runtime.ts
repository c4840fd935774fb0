import { hasOffset } from "../../base/byte-ranges.ts";
import type { Logger } from "../../base/log/logger.ts";
import { type AgentConfig, isStandalone } from "../../conf/agent/config.ts";
import { isDerivedPath, isFileEntry } from "../../conf/collect/entry.ts";
import { DEFAULT_SINK, shipsTo, sinksOfEntry } from "../../conf/collect/sink-names.ts";
import { LazyExactlyOnce, type LazyExactlyOnceDeps } from "../exactly-once/lazy-exactly-once.ts";
import type { Folders } from "../files/directory-cache.ts";
import type { MountTable } from "../files/mounts.ts";
import { compileAllowList } from "../files/open.ts";
import {
  abandonHeldFiles,
  FileRegistry,
  followPaths,
  HeldFiles,
  PathOwners,
  type ScanQueue,
  type SourceContext,
  startPruning,
  type TaskScheduler,
} from "../inputs/file/public.ts";
import type { InputDeps } from "../inputs/input.ts";
import { openInputs } from "../inputs/kinds.ts";
import { type MissingLines, missingLinesOf } from "../inputs/missing-lines.ts";
import { CHUNK_POOL_BYTES, ChunkPool } from "../inputs/shared/chunk-pool.ts";
import { VolumeMeter } from "../inputs/shared/volume-meter.ts";
import type { StopGoal } from "../inputs/stop-goal.ts";
import type { TailDeps } from "../inputs/task.ts";
import { FlushSchedule } from "../outputs/flush-schedule.ts";
import type { SinkDeps, SinkOptions } from "../outputs/options.ts";
import type { TopicStatus } from "../outputs/output.ts";
import type { Checkpoint } from "../state/checkpoints/checkpoint.ts";
import { CheckpointStore } from "../state/checkpoints/checkpoint-store.ts";
import { streamIdOf } from "../state/checkpoints/stream-ids.ts";
import { dataPath } from "../state/data-files.ts";
import { DeliveryLog } from "../state/deliveries/delivery-log.ts";
import type { Ledger } from "../state/losses/ledger.ts";
import type { OwedSince } from "../state/owed-since.ts";
import { descriptorsOfProcess, openFilesLimit } from "./open-files-limit.ts";
import type { WrittenFiles } from "./own-files/written-files.ts";
import type { Output, Platform } from "./platform.ts";
import { Supervisor } from "./supervisor.ts";
import type { Taps } from "./taps.ts";

/**
 * A sink, and the tasks that ship to it. Sinks share no queue, checkpoint or memory budget, so one that is down can't
 * hold up another. The price is that a file is read once for each of its sinks.
 */
export interface SinkRuntime extends AsyncDisposable {
  readonly name: string;
  /** The config of an agent with only this sink. */
  readonly config: AgentConfig;
  readonly sink: Output["sink"];
  readonly exactlyOnce: LazyExactlyOnce;
  readonly supervisor: Supervisor;
  readonly scheduler: TaskScheduler;
  readonly checkpoints: CheckpointStore;
  readonly deliveries: DeliveryLog | undefined;
  readonly registry: FileRegistry;
  readonly meter: VolumeMeter;
  /** All sinks share it. */
  readonly ledger: Ledger;
  readonly shipperOf: PathOwners["shipperOf"];
  readonly folders: Folders;
  readonly mounts: MountTable;
  /** See `TailDeps`. */
  readonly scanned: ReadonlyMap<string, SourceContext>;
  /** Transaction errors are shown only for topics of exactly-once tasks. */
  topic(name: string): TopicStatus;
  /** Subscribes to the lines that are lost or rejected. */
  onMissing(listener: (lines: MissingLines) => void): void;
  /** From now on, `catchUp()` works toward this goal. */
  pursue(goal: StopGoal): void;
  /** Changes the memory for lines that are read and not yet acknowledged. */
  limitInFlight(bytes: number): void;
  setDeletedFiles(options: AgentConfig["deletedFiles"]): void;
  /** The copies in the disk buffer whose entry was removed. They are in no task's backlog. */
  bufferedWithoutTask(): readonly {
    readonly id: string;
    readonly path: string;
    readonly entry: string;
    readonly topic: string | undefined;
    readonly bytes: number;
  }[];
}

export interface SinkRuntimeDeps
  extends Pick<SinkDeps, "observer" | "variables">,
    Pick<InputDeps, "hashKey" | "standbyPods" | "otherSinks">,
    Pick<LazyExactlyOnceDeps, "isAlone"> {
  readonly name: string;
  readonly heldOf?: ((sink: string) => TailDeps["held"]) | undefined;
  readonly ledger: Ledger;
  readonly owedSince: OwedSince;
  readonly platform: Platform;
  readonly taps: Taps;
  readonly own: WrittenFiles;
  readonly log: Logger;
}

/** `config` describes an agent with only this sink. Throws as {@link Platform.openOutput} and {@link CheckpointStore.open} do. */
export async function openSinkRuntime(config: AgentConfig, deps: SinkRuntimeDeps): Promise<SinkRuntime> {
  const { name, observer, variables, isAlone, taps, own, hashKey, platform, log } = deps;
  const { disk, clock, random } = platform;
  await using resources = new AsyncDisposableStack();
  const common = { clock, random, logger: log };
  const scans = platform.newScanQueue(config);
  const folder = dataPath(config.dataDir, "checkpoints");
  const missingListeners: ((lines: MissingLines) => void)[] = [];
  const onMissing = (lines: MissingLines) => {
    for (const listener of missingListeners) listener(lines);
  };
  const checkpoints = resources.use(
    await CheckpointStore.open({
      ...common,
      folder,
      disk,
      onLoss: (loss, checkpoint) => onMissing(missingLinesOf(loss, checkpoint)),
    }),
  );
  // Only requests through the store read the log.
  const deliveries = isStandalone(config) ? undefined : await DeliveryLog.beside(checkpoints, common);
  const { type, path, brokers } = config.sink;
  if (type === "file") deliveries?.setDestination({ type, path });
  if (type === "stdout") deliveries?.setDestination({ type });
  const onCluster = (clusterId: string) => deliveries?.setDestination({ type: "kafka", clusterId, brokers });
  const scanned = new Map<string, SourceContext>();
  const meter = new VolumeMeter(clock);
  const flush = new FlushSchedule(clock, config.flushIntervalMs);
  const output = platform.openOutput(sinkOptionsOf(config), {
    ...common,
    observer,
    variables,
    flush,
    onCluster,
  });
  const sink = resources.use(output.sink);
  const chunks = new ChunkPool(Math.min(CHUNK_POOL_BYTES, config.memory.maxInFlightBytes));
  const owners = new PathOwners(name, dataPath(config.dataDir, "podVolumes"));
  const loadSink = () => output.loadTransactions();
  const exactlyOnce = new LazyExactlyOnce({ ...common, checkpoints, owners, isAlone, disk, loadSink });
  const parts = { name, exactlyOnce, taps, owners, checkpoints, chunks, scans, own, hashKey, platform, log };
  const registry = openRegistry(config, parts);
  registry.buffer.copies.load();
  let stopGoal: StopGoal | undefined;
  const inLedger = (one: Checkpoint) => ({ sink: name, path: one.path, stream: streamIdOf(one) });
  const scheduler = platform.newScheduler(log, scans.mounts);
  const supervisor = openSupervisor(config, {
    ...parts,
    scheduler,
    registry,
    sink,
    flush,
    deliveries,
    meter,
    scanned,
    onMissing,
    owedSinceMs: (entry) => deps.owedSince.of(name, entry),
    watchResent: (checkpoint) => deps.ledger.watchResent(inLedger(checkpoint), checkpoint.offset),
    isRestNotOwed: (checkpoint) =>
      deps.ledger
        .ofStream(inLedger(checkpoint))
        .some(
          ({ fate, source }) => fate === "unfinished" && hasOffset(source?.ranges ?? [], checkpoint.offset),
        ),
    held: resources.use(deps.heldOf?.(name) ?? new HeldFiles()),
    standbyPods: deps.standbyPods,
    otherSinks: deps.otherSinks,
    onFound: (checkpoint, goneAtMs) => deps.ledger.found(inLedger(checkpoint), goneAtMs),
    stopGoal: () => stopGoal,
  });
  const opened = resources.move();
  return {
    name,
    config,
    deliveries,
    meter,
    ledger: deps.ledger,
    shipperOf: (source) =>
      isDerivedPath(source.entry) ? supervisor.entryAt(source.entry)?.path : owners.shipperOf(source),
    folders: scans.folders,
    mounts: scans.mounts,
    scanned,
    sink,
    exactlyOnce,
    supervisor,
    scheduler,
    checkpoints,
    registry,
    onMissing: (listener) => missingListeners.push(listener),
    pursue(goal) {
      stopGoal = goal;
    },
    topic(topic) {
      const status = sink.topic(topic);
      return status.kind === "unknown" && exactlyOnce.shipsTo(topic)
        ? (exactlyOnce.sink?.topic(topic) ?? status)
        : status;
    },
    limitInFlight(bytes) {
      chunks.resize(Math.min(CHUNK_POOL_BYTES, bytes));
      // At least 1, so that chunks already read when the budget drops to 0 can be delivered one at a time.
      sink.limitInFlight(Math.max(1, bytes));
    },
    setDeletedFiles({ maxBufferBytes, maxHeldBytes }) {
      registry.buffer.setLimit(maxBufferBytes);
      registry.deleted.setLimit(maxHeldBytes);
    },
    bufferedWithoutTask() {
      const running = new Set(supervisor.tasks.map(({ entry }) => entry.path));
      const byInode = [...registry.buffer.copies.all].flatMap(([name, { size, stats }]) => {
        const { id = name, path = name, entry = "", topic, offset = 0 } = checkpoints.everNamed(name) ?? {};
        return running.has(entry) || size <= offset
          ? []
          : [[stats.ino, { id, path, entry, topic, bytes: size - offset }] as const];
      });
      // A copy can have several names.
      return [...new Map(byInode).values()];
    },
    [Symbol.asyncDispose]: () => opened.disposeAsync(),
  };
}

/** Creates the supervisor and the resources that its tasks share. */
export function openSupervisor(
  config: AgentConfig,
  parts: {
    readonly name?: string;
    readonly registry?: FileRegistry;
    readonly isRestNotOwed?: (checkpoint: Checkpoint) => boolean;
    readonly sink: TailDeps["sink"];
    readonly exactlyOnce: LazyExactlyOnce;
    readonly taps: Taps;
    readonly owners: PathOwners;
    readonly checkpoints: CheckpointStore;
    readonly chunks: ChunkPool;
    readonly scans: ScanQueue;
    readonly scheduler: TaskScheduler;
    readonly own: WrittenFiles;
    readonly platform: Platform;
    readonly log: Logger;
  } & Pick<
    InputDeps,
    | "held"
    | "standbyPods"
    | "otherSinks"
    | "onFound"
    | "flush"
    | "deliveries"
    | "meter"
    | "scanned"
    | "hashKey"
    | "stopGoal"
    | "onMissing"
    | "owedSinceMs"
    | "watchResent"
  >,
): Supervisor {
  const { name = DEFAULT_SINK, log: logger, taps, exactlyOnce, platform, isRestNotOwed, ...rest } = parts;
  const { clock, wideFilesMin } = platform;
  const { checkpoints, scans, scheduler } = parts;
  // A live tail shows the lines of an entry's first sink, so that it shows each line once.
  let untapped: ReadonlySet<string> = new Set();
  const tapped = (sink: TailDeps["sink"]) => taps.wrap(sink, (path) => !untapped.has(path));
  const descriptors = descriptorsOfProcess();
  const registry = parts.registry ?? openRegistry(config, parts);
  startPruning({
    checkpoints,
    folders: scans.folders,
    isInUse: (one) => registry.isInUse(one),
    isRestNotOwed,
    clock,
    logger,
  });
  const deps = {
    ...rest,
    sink: tapped(parts.sink),
    workers: platform.newRuleWorkers(),
    ...(wideFilesMin !== undefined && { wideFilesMin }),
    machineName: config.machineName,
    registry,
    allow: compileAllowList(config.allow, config.kubernetes.kubeletDir),
    clock,
    logger,
  };
  const loadExactlyOnce: InputDeps["loadExactlyOnce"] = async () => {
    const loaded = await exactlyOnce.load(registry);
    // Transactions with a linger of their own ignore the flush interval, so their lines don't wait in the file either.
    const flush = config.sink.transactions.lingerMs === undefined ? parts.flush : undefined;
    return (entry, sender, start) =>
      loaded.startTask(entry, sender, (sink) => start({ sink: tapped(sink), flush }));
  };
  return new Supervisor({
    ...openInputs({ ...deps, config, descriptors, loadExactlyOnce }),
    select: (entries) => entries.filter((entry) => shipsTo(entry, name)),
    onConfig: (entries, selected, supervisor) => {
      untapped = new Set(selected.filter((one) => sinksOfEntry(one)[0] !== name).map(({ path }) => path));
      platform.scheduleBufferPasses(registry.buffer);
      parts.own.setEntries(entries);
      exactlyOnce.setEntries(selected, () => supervisor.settled());
      // The queued events are about files that the old config has selected.
      scheduler.watcher?.drain();
      void followPaths(entries.filter(isFileEntry), deps);
      abandonHeldFiles(deps, ({ logPath }) => !parts.owners.selects(logPath));
      scheduler.watcher?.relays.drop((entry) => parts.owners.known(entry) === undefined);
      parts.held?.follow(parts.owners);
    },
    onClosed: () => {
      abandonHeldFiles(deps, () => true);
      scheduler.watcher?.relays.drop(() => true);
      scheduler.watcher?.close();
      return registry.shutDown();
    },
    drainMs: config.shutdown.drainMs,
    clock,
    log: logger,
  });
}

function openRegistry(
  config: AgentConfig,
  parts: Pick<TailDeps, "checkpoints" | "owners" | "scans"> & Pick<SinkRuntimeDeps, "platform" | "log">,
): FileRegistry {
  const { checkpoints, owners, scans, platform, log: logger } = parts;
  return new FileRegistry({
    checkpoints,
    owners,
    openFilesMax: openFilesLimit(config.openFilesMax).limit,
    deletedBytesMax: config.deletedFiles.maxHeldBytes,
    buffer: {
      folder: dataPath(config.dataDir, "diskBuffer"),
      bytesMax: config.deletedFiles.maxBufferBytes,
      folders: scans.folders,
    },
    openInotify: platform.openInotify,
    loadWriterCheck: platform.loadWriterCheck,
    clock: platform.clock,
    logger,
  });
}

function sinkOptionsOf({ sink, memory, dataDir }: AgentConfig): SinkOptions {
  return {
    ...sink,
    maxInFlightBytes: memory.maxInFlightBytes,
    deadLetterFolder: dataPath(dataDir, "deadLetters"),
    clusterFile: dataPath(dataDir, "kafkaCluster"),
  };
}
