// What the layers above may use of the file input, besides generations.ts and commands/: the state that the tasks of a sink
// share, the state machine for changing checkpoints without a task, and some limits. The import rules hide the rest.

export { EXCLUDED, PathOwners } from "./discovery/owners.ts";
export { ScanQueue } from "./discovery/scan-schedule.ts";
export {
  COPY_FOLDERS_MAX,
  OWN_FOLDERS_MAX,
  watchedFilesMax,
  watchedFoldersMax,
} from "./discovery/watch-limits.ts";
export { whyPolled } from "./discovery/watch-mode.ts";
export { followPaths } from "./follow-paths.ts";
export { deliveryOf } from "./reader/ship.ts";
export { BufferFolder } from "./registry/buffer-folder.ts";
export { commit, commitWithoutTask, reportLoss } from "./registry/commit.ts";
export { HeldFiles } from "./registry/held-files.ts";
export { startPruning } from "./registry/pruner.ts";
export { FileRegistry } from "./registry/registry.ts";
export { foreignStreamsOf } from "./rotation/other-entries.ts";
export { ambiguousProblem, howToShip } from "./scan/ambiguous-files.ts";
export { holdFiles } from "./scan/hold.ts";
export { LinkedPaths } from "./scan/linked-paths.ts";
export { Scheduler, type TaskScheduler } from "./scheduler.ts";
export { AckTracker } from "./stream/acks.ts";
export { byAge } from "./stream/age.ts";
export { neverAtPathMs, wasAtPath } from "./stream/blind-window.ts";
export { acknowledgedPart, continues } from "./stream/compare.ts";
export { SourceContext } from "./task/context.ts";
export type { ReadyFileSettings } from "./task/file-settings.ts";
export { abandonHeldFiles } from "./task/hold-open-file.ts";
export { podOfLog, volumeSourceOf } from "./task/volume-source.ts";
