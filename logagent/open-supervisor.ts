import { systemClock as clock } from "../base/async/clock.ts";
import { nodeDisk as disk } from "../base/fs/node-disk.ts";
import type { Logger } from "../base/log/logger.ts";
import { systemRandom as random } from "../base/random.ts";
import type { AgentConfig } from "../conf/agent/config.ts";
import { isFileEntry } from "../conf/collect/entry.ts";
import type { Taps } from "./control/queries/taps.ts";
import { compileAllowList } from "./inputs/file/disk/allow-list.ts";
import { followPaths } from "./inputs/file/follow-paths.ts";
import type { ChunkPool } from "./inputs/file/shared/chunk-pool.ts";
import { DeletedFiles } from "./inputs/file/shared/deleted-files.ts";
import type { FileClaims } from "./inputs/file/shared/file-claims.ts";
import { LeftFiles } from "./inputs/file/shared/left-files.ts";
import { OpenFiles } from "./inputs/file/shared/open-files.ts";
import { RuleWorkers } from "./inputs/file/shared/rule-workers.ts";
import type { ScanQueue } from "./inputs/file/shared/scan-queue.ts";
import { startTask } from "./inputs/start-task.ts";
import { LazySyslog } from "./inputs/syslog/lazy-syslog.ts";
import type { LazyExactlyOnce } from "./runtime/lazy-exactly-once.ts";
import { allowCompilers } from "./runtime/memory/heap.ts";
import { descriptorsOfProcess, openFilesLimit } from "./runtime/open-files-limit.ts";
import type { WrittenFiles } from "./runtime/own-files/written-files.ts";
import { Scheduler } from "./runtime/scheduler.ts";
import { Supervisor } from "./runtime/supervisor.ts";
import type { TailDeps } from "./runtime/task.ts";
import { startRuleWorker } from "./start-rule-worker.ts";
import type { CheckpointStore } from "./state/checkpoints/checkpoint-store.ts";
import { dataPath } from "./state/data-files.ts";

/** Creates the supervisor and the resources that its tasks share. */
export function openSupervisor(
  config: AgentConfig,
  parts: {
    readonly sink: TailDeps["sink"];
    readonly exactlyOnce: LazyExactlyOnce;
    readonly taps: Taps;
    readonly claims: FileClaims;
    readonly checkpoints: CheckpointStore;
    readonly chunks: ChunkPool;
    readonly scans: ScanQueue;
    readonly own: WrittenFiles;
    readonly log: Logger;
  },
): Supervisor {
  const { log: logger, claims, ...rest } = parts;
  const descriptors = descriptorsOfProcess();
  const { limit, warning } = openFilesLimit(config.openFilesMax, descriptors);
  if (warning !== undefined) logger.warn({ warning }, "config warning");
  const openFiles = new OpenFiles(limit);
  const deletedFiles = new DeletedFiles({ bytesMax: config.deletedFiles.maxHeldBytes, logger });
  const leftFiles = new LeftFiles({ checkpoints: parts.checkpoints, claims, openFiles, clock, logger });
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
    claims,
    openFiles,
    deletedFiles,
    leftFiles,
    allow,
    clock,
    logger,
  };
  const scheduler = new Scheduler(deps);
  const folder = dataPath(config.dataDir, "syslogBuffers");
  const syslog = new LazySyslog({ ...deps, ...config.syslog, folder, descriptors, disk, random });
  const supervisor: Supervisor = new Supervisor({
    startTask: (entry, sender) => startTask(entry, { ...deps, ...sender, sender, config, syslog }, scheduler),
    onConfig: (entries) => {
      parts.own.setEntries(entries);
      parts.exactlyOnce.setEntries(entries, () => supervisor.settled());
      void followPaths(entries.filter(isFileEntry), deps);
    },
    onClose: () => leftFiles.close(),
    onClosed: () => leftFiles.sayAbandoned(),
    detachedWork: syslog,
    drainMs: config.shutdown.drainMs,
    clock,
    log: logger,
  });
  return supervisor;
}
