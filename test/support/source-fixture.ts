import { mkdtempSync, realpathSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { setTimeout } from "node:timers/promises";
import { pino } from "pino";
import type { Disk } from "../../base/fs/disk.ts";
import { nodeDisk } from "../../base/fs/node-disk.ts";
import type { Logger } from "../../base/log/logger.ts";
import type { Random } from "../../base/random.ts";
import { OPEN_FILES_DEFAULT_MAX } from "../../conf/agent/config.ts";
import { entrySchema, type FileEntry } from "../../conf/collect/entry.ts";
import type { MountTable } from "../../logagent/files/mounts.ts";
import { compileAllowList } from "../../logagent/files/open.ts";
import { KERNEL_TICK_MS } from "../../logagent/files/times.ts";
import { PathOwners } from "../../logagent/inputs/file/discovery/owners.ts";
import { ScanQueue } from "../../logagent/inputs/file/discovery/scan-schedule.ts";
import { startPruning } from "../../logagent/inputs/file/registry/pruner.ts";
import { FileRegistry, type FileRegistryOptions } from "../../logagent/inputs/file/registry/registry.ts";
import { TailSource } from "../../logagent/inputs/file/tail-source.ts";
import { SourceContext, type TailDeps } from "../../logagent/inputs/file/task/context.ts";
import { ChunkPool } from "../../logagent/inputs/shared/chunk-pool.ts";
import { CheckpointStore } from "../../logagent/state/checkpoints/checkpoint-store.ts";
import { ManualClock } from "./fakes/manual-clock.ts";
import { MemorySink } from "./fakes/memory-sink.ts";
import { seededRandom } from "./simulation/seeded-random.ts";

/** A parsed log line of the agent. */
export interface Logged {
  readonly level: number;
  readonly msg: string;
  readonly [field: string]: unknown;
}

/** A running source and its counters. */
export interface Running {
  readonly source: TailSource;
  readonly context: SourceContext;
}

/** Runs the real file source on real files and checkpoints in a temporary folder, with a fake clock and sink. */
export class SourceFixture implements AsyncDisposable {
  readonly folder: string;
  readonly clock = new ManualClock();
  readonly sink: MemorySink;
  readonly owners = new PathOwners();
  readonly chunks: ChunkPool;
  readonly scans: ScanQueue;
  readonly logged: Logged[] = [];
  readonly logger: Logger;
  disk: Disk;
  checkpoints: CheckpointStore;
  registry: FileRegistry;
  readonly #options: FixtureOptions;
  readonly #random: Random;
  readonly #allow: readonly string[];

  private constructor(options: FixtureOptions, folder: string) {
    this.#options = options;
    this.folder = folder;
    this.sink = new MemorySink({ autoAck: options.autoAck ?? true });
    this.chunks = new ChunkPool(options.chunkPoolBytes);
    this.scans = new ScanQueue(options.mounts);
    this.disk = options.disk ?? nodeDisk;
    this.#random = seededRandom(options.seed ?? 1);
    this.#allow = options.allow ?? [`${folder}/logs/**`];
    this.logger = pino(
      { base: null },
      { write: (line) => void this.logged.push(JSON.parse(line) as Logged) },
    );
    this.checkpoints = undefined as unknown as CheckpointStore;
    this.registry = undefined as unknown as FileRegistry;
  }

  static async open(options: FixtureOptions = {}): Promise<SourceFixture> {
    const folder = realpathSync(mkdtempSync(join(tmpdir(), "logagent-source-")));
    const fixture = new SourceFixture(options, folder);
    await nodeDisk.makeFolder(join(folder, "logs"));
    await fixture.openCheckpoints();
    return fixture;
  }

  /** A path in the logs folder. */
  path(name: string): string {
    return join(this.folder, "logs", name);
  }

  get deps(): TailDeps {
    return {
      ip: "10.0.0.1",
      sink: this.sink,
      checkpoints: this.checkpoints,
      owners: this.owners,
      chunks: this.chunks,
      registry: this.registry,
      scans: this.scans,
      allow: compileAllowList(this.#allow),
      clock: this.clock,
      logger: this.logger,
    };
  }

  entry(fields: Partial<FileEntry> & { readonly path: string }): FileEntry {
    return entrySchema.parse({ topic: "t", ...fields });
  }

  start(fields: Partial<FileEntry> & { readonly path: string }, more: Partial<TailDeps> = {}): Running {
    const context = new SourceContext(this.entry(fields), { ...this.deps, ...more });
    this.owners.add(context.entry.path);
    return { source: new TailSource(context), context };
  }

  /** Advances the clock, polls, and waits until the source is idle. */
  async step(running: Running, ms = 0): Promise<void> {
    this.clock.advance(ms);
    await running.source.poll();
    await running.source.idle();
    await this.registry.buffer.pass();
  }

  /** The test's clock runs ahead of the kernel's. Waits until new timestamps are later than the discovery of each file. */
  async waitForKernelClock(): Promise<void> {
    const foundAtMs = Math.max(...[...this.checkpoints.all()].map((one) => one.foundAtMs ?? 0));
    await setTimeout(Math.max(0, foundAtMs + KERNEL_TICK_MS - Date.now()));
  }

  /** Runs for `ms`, in steps of 250 ms. */
  async run(running: Running, ms: number): Promise<void> {
    for (let passed = 0; passed < ms; passed += 250) await this.step(running, 250);
  }

  async stop(running: Running): Promise<void> {
    await running.source.stop();
    running.source.close();
  }

  /** Reloads the checkpoints, as after a restart. */
  async openCheckpoints(): Promise<void> {
    this.registry?.close();
    this.checkpoints = await CheckpointStore.open({
      folder: join(this.folder, "checkpoints"),
      disk: this.disk,
      clock: this.clock,
      random: this.#random,
      logger: this.logger,
    });
    const { openFilesMax = OPEN_FILES_DEFAULT_MAX, heldDeletedBytesMax: deletedBytesMax } = this.#options;
    const { bufferBytesMax: bytesMax = 0 } = this.#options;
    const buffer = { folder: join(this.folder, "disk-buffer"), bytesMax, folders: this.scans.folders };
    this.registry = new FileRegistry({
      ...this,
      openFilesMax,
      deletedBytesMax,
      buffer,
      openInotify: this.#options.openInotify,
      loadWriterCheck: this.#options.loadWriterCheck,
    });
    this.registry.buffer.copies.load();
    const { registry } = this;
    startPruning({ ...this, folders: this.scans.folders, isInUse: (one) => registry.isInUse(one) });
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.registry.close();
    await this.checkpoints.close();
    rmSync(this.folder, { recursive: true, force: true });
  }
}

export interface FixtureOptions {
  readonly autoAck?: boolean;
  readonly seed?: number;
  readonly allow?: readonly string[];
  readonly chunkPoolBytes?: number;
  readonly heldDeletedBytesMax?: number;
  /** By default the disk buffer is off. */
  readonly bufferBytesMax?: number;
  /** Defaults to the machine's mount table. */
  readonly mounts?: MountTable;
  readonly openFilesMax?: number;
  /** The disk for the checkpoints. */
  readonly disk?: Disk;
  /** For closed rotated files. The test must then call `registry.shutDown()`. */
  readonly openInotify?: FileRegistryOptions["openInotify"];
  readonly loadWriterCheck?: FileRegistryOptions["loadWriterCheck"];
}
