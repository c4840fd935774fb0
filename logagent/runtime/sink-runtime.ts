import { systemClock as clock } from "../../base/async/clock.ts";
import { nodeDisk as disk } from "../../base/fs/node-disk.ts";
import type { Logger } from "../../base/log/logger.ts";
import { systemRandom as random } from "../../base/random.ts";
import { allowCompilers } from "../../base/runtime/v8.ts";
import { type AgentConfig, isStandalone } from "../../conf/agent/config.ts";
import { isFileEntry } from "../../conf/collect/entry.ts";
import { DEFAULT_SINK, shipsTo, sinksOfEntry } from "../../conf/collect/sink-names.ts";
import { LazyExactlyOnce, type LazyExactlyOnceDeps } from "../exactly-once/lazy-exactly-once.ts";
import type { Folders } from "../files/directory-cache.ts";
import { MountTable } from "../files/mounts.ts";
import { compileAllowList } from "../files/open.ts";
import { type MissingLines, missingLinesOf } from "../inputs/barrier.ts";
import {
  FileRegistry,
  followPaths,
  PathOwners,
  ScanQueue,
  Scheduler,
  type SourceContext,
  startPruning,
} from "../inputs/file/public.ts";
import type { InputDeps } from "../inputs/input.ts";
import { openInputs } from "../inputs/kinds.ts";
import { CHUNK_POOL_BYTES, ChunkPool } from "../inputs/shared/chunk-pool.ts";
import { VolumeMeter } from "../inputs/shared/volume-meter.ts";
import type { TailDeps } from "../inputs/task.ts";
import type { BatchedSink } from "../outputs/batching/batched-sink.ts";
import { FlushSchedule } from "../outputs/flush-schedule.ts";
import { openSink } from "../outputs/open-sink.ts";
import type { SinkDeps, SinkOptions } from "../outputs/options.ts";
import type { TopicStatus } from "../outputs/output.ts";
import { RuleWorkers } from "../pipeline/scheduling/rule-workers.ts";
import { startRuleWorker } from "../pipeline/scheduling/start-rule-worker.ts";
import { CheckpointStore } from "../state/checkpoints/checkpoint-store.ts";
import { dataPath } from "../state/data-files.ts";
import { DeliveryLog } from "../state/deliveries/delivery-log.ts";
import { descriptorsOfProcess, openFilesLimit } from "./open-files-limit.ts";
import type { WrittenFiles } from "./own-files/written-files.ts";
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
  readonly sink: BatchedSink;
  readonly exactlyOnce: LazyExactlyOnce;
  readonly supervisor: Supervisor;
  readonly checkpoints: CheckpointStore;
  readonly deliveries: DeliveryLog | undefined;
  readonly meter: VolumeMeter;
  readonly folders: Folders;
  /** See `TailDeps`. */
  readonly scanned: ReadonlyMap<string, SourceContext>;
  /** Transaction errors are shown only for topics of exactly-once tasks. */
  topic(name: string): TopicStatus;
  /** Changes the memory for lines that are read and not yet acknowledged. */
  limitInFlight(bytes: number): void;
  setDeletedFiles(options: AgentConfig["deletedFiles"]): void;
  /** The copies in the disk buffer whose entry was removed. They are in no task's backlog. */
  bufferedWithoutTask(): readonly {
    readonly path: string;
    readonly entry: string;
    readonly topic: string | undefined;
    readonly bytes: number;
  }[];
}

export interface SinkRuntimeDeps
  extends Pick<SinkDeps, "observer" | "variables">,
    Pick<TailDeps, "hashKey" | "stopGoal">,
    Pick<LazyExactlyOnceDeps, "isAlone"> {
  readonly name: string;
  readonly onMissing?: (sink: string, lines: MissingLines) => void;
  readonly taps: Taps;
  readonly own: WrittenFiles;
  readonly log: Logger;
}

/** `config` describes an agent with only this sink. Throws as {@link openSink} and {@link CheckpointStore.open} do. */
export async function openSinkRuntime(config: AgentConfig, deps: SinkRuntimeDeps): Promise<SinkRuntime> {
  const { name, observer, variables, isAlone, taps, own, hashKey, stopGoal, log } = deps;
  await using resources = new AsyncDisposableStack();
  const common = { clock, random, logger: log };
  const scans = new ScanQueue(new MountTable({ clock, allowsNetwork: config.networkMounts }));
  const folder = dataPath(config.dataDir, "checkpoints");
  const onMissing = (lines: MissingLines) => deps.onMissing?.(name, lines);
  const checkpoints = resources.use(
    await CheckpointStore.open({
      ...common,
      folder,
      disk,
      onLoss: (loss) => onMissing(missingLinesOf(loss)),
    }),
  );
  // Only requests through the store read the log.
  const deliveries = isStandalone(config) ? undefined : await DeliveryLog.beside(checkpoints, common);
  const scanned = new Map<string, SourceContext>();
  const meter = new VolumeMeter(clock);
  const options = sinkOptionsOf(config);
  const flush = new FlushSchedule(clock, config.flushIntervalMs);
  const sink = resources.use(openSink(options, { ...common, observer, variables, flush }));
  const chunks = new ChunkPool(Math.min(CHUNK_POOL_BYTES, config.memory.maxInFlightBytes));
  const owners = new PathOwners(name, dataPath(config.dataDir, "podVolumes"));
  // The transactional sink shares the memory budget and the dead letters of the at-least-once sink.
  const loadSink = async () => {
    const { openTransactions } = await import("../outputs/transactions/open-transactions.ts");
    return (identity: string) => openTransactions(options, { host: sink, identity });
  };
  const exactlyOnce = new LazyExactlyOnce({ ...common, checkpoints, owners, isAlone, disk, loadSink });
  const parts = { name, exactlyOnce, taps, owners, checkpoints, chunks, scans, own, hashKey, stopGoal, log };
  const registry = openRegistry(config, parts);
  registry.buffer.copies.load();
  const supervisor = openSupervisor(config, {
    ...parts,
    registry,
    sink,
    flush,
    deliveries,
    meter,
    scanned,
    onMissing,
  });
  const opened = resources.move();
  return {
    name,
    config,
    deliveries,
    meter,
    folders: scans.folders,
    scanned,
    sink,
    exactlyOnce,
    supervisor,
    checkpoints,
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
      const byInode = [...registry.buffer.copies.all].flatMap(([id, { size, stats }]) => {
        const { path = id, entry = "", topic, offset = 0 } = checkpoints.everNamed(id) ?? {};
        return running.has(entry) || size <= offset
          ? []
          : [[stats.ino, { path, entry, topic, bytes: size - offset }] as const];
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
    readonly sink: TailDeps["sink"];
    readonly exactlyOnce: LazyExactlyOnce;
    readonly taps: Taps;
    readonly owners: PathOwners;
    readonly checkpoints: CheckpointStore;
    readonly chunks: ChunkPool;
    readonly scans: ScanQueue;
    readonly own: WrittenFiles;
    readonly log: Logger;
  } & Pick<TailDeps, "flush" | "deliveries" | "meter" | "scanned" | "hashKey" | "stopGoal" | "onMissing">,
): Supervisor {
  const { name = DEFAULT_SINK, log: logger, taps, exactlyOnce, ...rest } = parts;
  const { checkpoints, scans } = parts;
  // A live tail shows the lines of an entry's first sink, so that it shows each line once.
  let untapped: ReadonlySet<string> = new Set();
  const tapped = (sink: TailDeps["sink"]) => taps.wrap(sink, (path) => !untapped.has(path));
  const descriptors = descriptorsOfProcess();
  const registry = parts.registry ?? openRegistry(config, parts);
  startPruning({ checkpoints, folders: scans.folders, clock, logger });
  const workers = new RuleWorkers({
    startWorker: startRuleWorker,
    startCompilers: () => allowCompilers(true),
  });
  const deps = {
    ...rest,
    sink: tapped(parts.sink),
    workers,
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
  const scheduler = new Scheduler(deps);
  const supervisor: Supervisor = new Supervisor({
    ...openInputs({ ...deps, config, scheduler, descriptors, loadExactlyOnce }),
    select: (entries) => entries.filter((entry) => shipsTo(entry, name)),
    onConfig: (entries, selected) => {
      untapped = new Set(selected.filter((one) => sinksOfEntry(one)[0] !== name).map(({ path }) => path));
      registry.buffer.start();
      parts.own.setEntries(entries);
      exactlyOnce.setEntries(selected, () => supervisor.settled());
      void followPaths(entries.filter(isFileEntry), deps);
    },
    onClosed: () => registry.shutDown(),
    drainMs: config.shutdown.drainMs,
    clock,
    log: logger,
  });
  return supervisor;
}

function openRegistry(
  config: AgentConfig,
  parts: Pick<TailDeps, "checkpoints" | "owners" | "scans"> & { readonly log: Logger },
): FileRegistry {
  const { checkpoints, owners, scans, log: logger } = parts;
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
    clock,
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
