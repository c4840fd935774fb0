import { readdirSync } from "node:fs";
import { setImmediate as nextTurn } from "node:timers/promises";
import type { Clock } from "../../../base/async/clock.ts";
import type { Disk } from "../../../base/fs/disk.ts";
import { invariant } from "../../../base/invariant.ts";
import type { Logger } from "../../../base/log/logger.ts";
import type { Random } from "../../../base/random.ts";
import type { FileEntry } from "../../../conf/collect/entry.ts";
import { MountTable } from "../../../logagent/files/mounts.ts";
import { compileAllowList } from "../../../logagent/files/open.ts";
import { PathOwners } from "../../../logagent/inputs/file/discovery/owners.ts";
import { FileRegistry } from "../../../logagent/inputs/file/registry/registry.ts";
import { TailSource } from "../../../logagent/inputs/file/tail-source.ts";
import { SourceContext, type TailDeps } from "../../../logagent/inputs/file/task/context.ts";
import { ChunkPool } from "../../../logagent/inputs/shared/chunk-pool.ts";
import type { StopGoal } from "../../../logagent/inputs/stop-goal.ts";
import { FlushSchedule } from "../../../logagent/outputs/flush-schedule.ts";
import { CheckpointStore } from "../../../logagent/state/checkpoints/checkpoint-store.ts";
import { DeliveryLog } from "../../../logagent/state/deliveries/delivery-log.ts";
import { CountedScans } from "./counted-scans.ts";
import { DyingDisk } from "./dying-disk.ts";

/** The agent is idle after this many turns of the event loop without activity. */
const QUIET_TURNS = 6;
const TURNS_MAX = 100_000;
const BUFFER_BYTES_MAX = 1024 ** 3;

export interface LifeOptions {
  readonly disk: Disk;
  readonly clock: Clock;
  readonly random: Random;
  readonly logger: Logger;
  readonly sink: TailDeps["sink"];
  readonly logs: string;
  /** A real folder, because the agent reads its copies as it reads logs. */
  readonly bufferFolder: string;
  readonly chunkPoolBytes: number;
  readonly openFilesMax: number;
  readonly isWide: boolean;
  readonly flushIntervalMs: number;
  /** Open files are polled in this many turns of the event loop from the start of each scan. */
  readonly pollsDuringScan: number;
  /** The number of file system calls and deliveries so far. */
  readonly activity: () => number;
}

/** One agent process: the real checkpoint store and delivery log, and the real file input while there is an entry. */
export class AgentLife {
  readonly checkpoints: CheckpointStore;
  readonly deliveries: DeliveryLog;
  readonly disk: DyingDisk;
  source: TailSource | undefined;
  context: SourceContext | undefined;
  /** Whether the source has finished a poll. */
  hasPolled = false;
  stopGoal: StopGoal | undefined;
  readonly owners = new PathOwners();
  readonly #options: LifeOptions;
  readonly #scans: CountedScans;
  readonly #deps: TailDeps;
  #names: ReadonlySet<string> = new Set();
  #reports = 0;
  readonly registry: FileRegistry;

  private constructor(
    options: LifeOptions,
    { disk, checkpoints, deliveries }: Pick<AgentLife, "disk" | "checkpoints" | "deliveries">,
  ) {
    this.#options = options;
    this.disk = disk;
    this.checkpoints = checkpoints;
    this.deliveries = deliveries;
    const { sink, clock, logger, logs } = options;
    this.#scans = new CountedScans(
      new MountTable({ read: () => `1 0 0:1 / ${logs} rw - ${options.isWide ? "ext4" : "overlay"} disk rw` }),
    );
    const { owners } = this;
    this.registry = new FileRegistry({
      checkpoints,
      owners,
      openFilesMax: options.openFilesMax,
      buffer: { folder: options.bufferFolder, bytesMax: BUFFER_BYTES_MAX, folders: this.#scans.folders },
      clock,
      logger,
    });
    this.#deps = {
      ip: "10.0.0.1",
      ...(options.isWide && { wideFilesMin: 1 }),
      sink,
      flush: new FlushSchedule(clock, options.flushIntervalMs),
      checkpoints,
      deliveries,
      stopGoal: () => this.stopGoal,
      owners,
      chunks: new ChunkPool(options.chunkPoolBytes),
      registry: this.registry,
      scans: this.#scans,
      allow: compileAllowList([`${logs}/**`]),
      clock,
      logger,
    };
  }

  static async begin(options: LifeOptions): Promise<AgentLife> {
    const disk = new DyingDisk(options.disk);
    const { clock, random, logger } = options;
    const checkpoints = await CheckpointStore.open({
      folder: `${options.logs}.c`,
      disk,
      clock,
      random,
      logger,
    });
    const deliveries = await DeliveryLog.beside(checkpoints, { clock, logger });
    const life = new AgentLife(options, { disk, checkpoints, deliveries });
    life.registry.buffer.copies.load();
    return life;
  }

  addEntry(entry: FileEntry): void {
    if (this.source === undefined) this.startSource(entry, this.#deps.sink);
  }

  startSource(entry: FileEntry, sink: TailDeps["sink"]): TailSource {
    this.context = new SourceContext(entry, { ...this.#deps, sink });
    this.owners.setOrder([entry.path]);
    this.hasPolled = false;
    this.source = new TailSource(this.context);
    return this.source;
  }

  /** Stops the task without waiting for acknowledgments. */
  async removeEntry(): Promise<void> {
    const { source } = this;
    if (source === undefined) return;
    await this.finish(source.stop());
    source.close();
    await this.finish(this.checkpoints.persisted());
    this.source = undefined;
    this.context = undefined;
  }

  async poll(): Promise<void> {
    const { source } = this;
    if (source === undefined) await this.rest();
    else {
      // If the data disk is dead, the poll never finishes.
      await this.finish(Promise.all([source.poll(), this.#pollDuringScan(source)]));
      this.hasPolled = this.source === source;
    }
    if (!this.disk.isDead) await this.finish(this.registry.buffer.pass());
  }

  /** Reports one of the names that were added or removed since the last call, or else any name, and polls. */
  async reportName(): Promise<void> {
    const { logs } = this.#options;
    const names = new Set(readdirSync(logs));
    const changed = names.symmetricDifference(this.#names);
    const choices = [...(changed.size > 0 ? changed : names)].sort();
    const name = choices[this.#reports++ % choices.length];
    this.#names = names;
    if (name === undefined || !this.hasPolled || this.disk.isDead) return;
    this.source?.hint({ kind: "name", path: `${logs}/${name}` });
    await this.poll();
  }

  /** Polls only in the first turns. The length of a scan depends on the thread pool, and a seed must replay. */
  async #pollDuringScan(source: TailSource): Promise<void> {
    for (let turn = 0; turn < this.#options.pollsDuringScan; turn += 1) {
      await source.pollDuringScan();
      await nextTurn();
    }
  }

  /** A clean shutdown, which writes the checkpoints. */
  async stop(): Promise<void> {
    await this.removeEntry();
    await this.finish(this.registry.shutDown());
    await this.finish(this.checkpoints.close());
  }

  /** A crash: the agent writes, reads and logs nothing more. */
  async die(): Promise<void> {
    this.disk.dieAfter(0);
    const { source } = this;
    this.source = undefined;
    this.context = undefined;
    if (source !== undefined) await this.finish(source.stop());
    source?.close();
    this.registry.close();
    // A real crash would end the scans too.
    while (this.#scans.running > 0) await nextTurn();
    await this.rest();
  }

  async finish(work: Promise<unknown>): Promise<void> {
    let error: unknown;
    let isDone = false;
    work.then(
      () => {
        isDone = true;
      },
      (reason: unknown) => {
        isDone = true;
        error = reason;
      },
    );
    await this.rest();
    // Decompression runs in the thread pool.
    while (!isDone && !this.disk.isDead) await nextTurn();
    invariant(isDone || this.disk.isDead, "the work finishes");
    if (error !== undefined) throw error;
  }

  async rest(): Promise<void> {
    let quiet = 0;
    let before = -1;
    for (let turns = 0; quiet < QUIET_TURNS; turns += 1) {
      invariant(turns < TURNS_MAX, "the agent becomes idle");
      await nextTurn();
      const activity = this.#options.activity() + this.disk.operations;
      quiet = activity === before ? quiet + 1 : 0;
      before = activity;
    }
  }
}
