import { dirname } from "node:path";
import type { FileEntry } from "../../../conf/collect/entry.ts";
import { isExactlyOnce } from "../../../conf/collect/inputs/file.ts";
import { hasMetadata } from "../../../conf/collect/metadata-fields.ts";
import { readsVolumes } from "../../../conf/collect/pod-volumes.ts";
import type { FileProgress, RotatedFile } from "../../../conf/fleet/tasks-query.ts";
import type { Barrier, TaskWatermark } from "../barrier.ts";
import type { Input, InputDeps } from "../input.ts";
import { startLazyTask } from "../lazy-task.ts";
import type { Backlog } from "../stop-goal.ts";
import type { InputTask, Sender, TaskStatus } from "../task.ts";
import type { Hint, HintTarget } from "./discovery/hints.ts";
import type { Watcher } from "./discovery/watcher.ts";
import type { PodCache } from "./metadata/pod-cache.ts";
import { holdForNextTask } from "./scan/hand-over.ts";
import { type ScheduledTask, Scheduler, type TaskScheduler, TICK_MIN_MS } from "./scheduler.ts";
import { progressOf, rotatedOf, tailStatus } from "./status.ts";
import { TailSource } from "./tail-source.ts";
import { SourceContext, type TailDeps } from "./task/context.ts";
import type { TaskWatches } from "./task/watch-list.ts";
import type { PodVolumes, VolumeDeps } from "./volumes/pod-volumes.ts";

/** The code for exactly-once delivery and for container metadata is loaded on demand. */
export function openFileInput(shared: InputDeps): Input<FileEntry> {
  const { scheduler } = shared;
  let pods: Promise<PodCache> | undefined;
  let volumes: PodVolumes | undefined;

  /** Only the tail task gets `openMetadata`, because nothing else would close the source. */
  function startTask(
    entry: FileEntry,
    sender: Sender,
    metadata?: VolumeDeps | Pick<TailDeps, "openMetadata">,
  ): InputTask {
    const deps = { ...shared, ...sender };
    if (!isExactlyOnce(entry)) return startTailTask(entry, { ...deps, ...metadata }, scheduler);
    return startLazyTask(entry, deps, async () => {
      const start = await shared.loadExactlyOnce();
      return () =>
        start(entry, sender, (output) =>
          startTailTask(entry, { ...deps, ...metadata, ...output }, scheduler),
        );
    });
  }

  return {
    start(entry, sender) {
      if (!hasMetadata(entry)) return startTask(entry, sender);
      return startLazyTask(entry, shared, async (options) => {
        const { openMetadataSource, openPodCache } = await import("./metadata/sources.ts");
        if (entry.kubernetes !== undefined) pods ??= openPodCache(shared, shared.config);
        const cache = await pods;
        if (cache !== undefined && readsVolumes(entry)) {
          const { PodVolumes, volumeTask } = await import("./volumes/pod-volumes.ts");
          volumes ??= new PodVolumes(cache, shared);
          return await volumeTask(volumes, (deps) => startTask(entry, sender, deps), options);
        }
        return () =>
          startTask(entry, sender, { openMetadata: (context) => openMetadataSource(context, cache) });
      });
    },
  };
}

/** Starts tailing an entry's files. File errors are reported in the status and retried, never thrown. */
export function startTailTask(
  entry: FileEntry,
  deps: TailDeps & Partial<VolumeDeps>,
  /** Shared by all file tasks of an agent. */
  scheduler: TaskScheduler = new Scheduler(deps),
): InputTask {
  return new TailTask(entry, deps, scheduler);
}

/** Polls a {@link TailSource} whenever the scheduler ticks. */
export class TailTask implements InputTask, ScheduledTask, HintTarget {
  readonly entry: FileEntry;
  readonly source: TailSource;
  readonly #context: SourceContext;
  readonly #scheduler: TaskScheduler;
  readonly #leave: (() => void) | undefined;
  #lastTick: Promise<number> | undefined;
  #refresh: Promise<void> | undefined;
  #isStarting = true;
  #stopped: Promise<void> | undefined;

  constructor(entry: FileEntry, deps: TailDeps & Partial<VolumeDeps>, scheduler: TaskScheduler) {
    this.entry = entry;
    deps.owners.add(entry);
    this.#context = new SourceContext(entry, deps);
    this.source = new TailSource(this.#context, scheduler.watcher && this.#join(scheduler.watcher));
    this.#scheduler = scheduler;
    this.#leave = deps.join?.({
      streams: this.source.streams,
      wake: () => scheduler.requestTick(this),
      isStopping: () => this.#stopped !== undefined,
    });
    scheduler.add(this);
  }

  get status(): TaskStatus {
    const state = this.#stopped !== undefined ? "stopped" : this.#isStarting ? "starting" : "running";
    return tailStatus(state, this.#context, this.source);
  }

  files(): readonly FileProgress[] {
    return progressOf(this.source.streams);
  }

  rotatedFiles(): readonly RotatedFile[] {
    return rotatedOf(this.source.streams);
  }

  catchUp(): Backlog {
    const backlog = this.source.catchUp();
    if (backlog.isPending) this.#scheduler.requestTick(this);
    return backlog;
  }

  watermark(newest: Barrier): TaskWatermark {
    const watermark = this.source.watermark(newest);
    if (newest.isUrgent && watermark.scanned !== newest) this.#scheduler.requestTick(this);
    return watermark;
  }

  stop(options: { readonly drain: boolean; readonly signal: AbortSignal }): Promise<void> {
    this.#stopped ??= this.#stop(options);
    return this.#stopped;
  }

  /** The first scan may wait long for its turn, and a log may be rotated meanwhile. */
  startWatching(): void {
    const { startsAtEnd, patterns, deps } = this.#context;
    // Such an entry begins with its first scan.
    if (startsAtEnd) return;
    for (const { isLiteral, literalPrefix } of deps.owners.globsOf(patterns.path)) {
      const folder = isLiteral ? dirname(literalPrefix) : literalPrefix;
      if (deps.scans.mounts.refusalBehind(folder) === undefined) this.#scheduler.watcher?.enter(this, folder);
    }
  }

  tick(): Promise<number> {
    this.#lastTick = this.#poll();
    return this.#lastTick;
  }

  onSlowTick(): void {
    void this.source.pollDuringScan();
  }

  isIdle(): boolean {
    return this.source.isIdle;
  }

  hint(hint: Hint): void {
    if (this.source.hint(hint))
      this.#scheduler.requestTick(this, this.source.expectsMoreAfter(hint) ? TICK_MIN_MS : 0);
  }

  #join(watcher: Watcher): TaskWatches {
    const { clock, scans } = this.#context.deps;
    watcher.watch(this, []);
    return {
      files: watcher.files,
      inherited: watcher.relays.passTo(this, this.entry.path),
      onEnd: (file, cause) => {
        const { quiet } = this.source.streams;
        quiet.unwatch(file);
        if (cause === "changed") this.hint({ kind: "content", path: file.stream.logPath });
        this.#scheduler.requestTick(this, Math.max(0, quiet.dueMs - clock.monotonicMs()));
      },
      enter: (folder) => watcher.enter(this, folder),
      recheck: (folder) => watcher.recheck(this, folder),
      admits: (folders) => watcher.admits(this, folders),
      covers: (folders) => watcher.covers(this, folders, scans.mounts),
      drain: () => watcher.drain(),
    };
  }

  async #poll(): Promise<number> {
    try {
      await this.source.poll();
      this.#context.problems.clear("task");
    } catch (error) {
      this.#context.scanFailed("task", error);
    }
    this.#isStarting = false;
    if (this.#stopped === undefined) {
      this.#watchFolders();
      this.#context.deps.scanned?.set(this.entry.path, this.#context);
    }
    return this.source.dueMs;
  }

  #watchFolders(): void {
    const { watcher } = this.#scheduler;
    if (watcher === undefined) return;
    watcher.watch(this, this.source.folders);
    if (this.source.streams.watched.isRefreshDue(this.#context.deps.clock.monotonicMs()))
      this.#refresh ??= this.#watchCopyFolders();
  }

  async #watchCopyFolders(): Promise<void> {
    await this.source.refreshCopyFolders();
    this.#refresh = undefined;
    if (this.#stopped === undefined) this.#scheduler.watcher?.watch(this, this.source.folders);
  }

  /** Only a running agent has `held`, and replaces tasks. An entry with `from: end` owes nothing until its first scan. */
  get #hasSuccessor(): boolean {
    const { deps, startsAtEnd } = this.#context;
    const isKept = deps.owners.known(this.entry.path) !== undefined && deps.stopGoal?.() === undefined;
    return isKept && deps.held !== undefined && !startsAtEnd;
  }

  async #stop(options: { readonly drain: boolean; readonly signal: AbortSignal }): Promise<void> {
    this.source.beginStop();
    this.#scheduler.remove(this);
    const { logger, deps } = this.#context;
    const { watcher } = this.#scheduler;
    const { evidence } = this.source;
    const onDropped = () => {
      evidence.beforeStop();
      evidence.afterStop();
    };
    if (this.#hasSuccessor)
      watcher?.relays.keep(this.entry.path, { target: this, events: evidence.events, onDropped });
    else watcher?.forget(this);
    if (deps.scanned?.get(this.entry.path) === this.#context) deps.scanned.delete(this.entry.path);
    if (evidence.awaitsSearch) await this.source.searchBeforeStop(this.#lastTick);
    if (options.drain) await this.source.readWaitingLines(options);
    await this.source.stop();
    await this.#lastTick;
    await this.#refresh;
    await this.#context.metadata?.close?.();
    try {
      if (options.drain) await this.source.settled(options);
    } catch (error) {
      if (!options.signal.aborted) throw error;
      logger.warn("task stopped before everything was acknowledged; unacknowledged lines will be resent");
    }
    if (deps.held !== undefined) holdForNextTask(deps.held, this.source.streams);
    this.source.close();
    this.#leave?.();
    await deps.checkpoints.persisted();
  }
}
