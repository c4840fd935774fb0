import { mkdtempSync, realpathSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { pino } from "pino";
import type { Disk } from "../../base/fs/disk.ts";
import { nodeDisk } from "../../base/fs/node-disk.ts";
import type { Logger } from "../../base/log/logger.ts";
import type { Random } from "../../base/random.ts";
import { OPEN_FILES_DEFAULT_MAX } from "../../conf/agent/config.ts";
import { entrySchema, type FileEntry } from "../../conf/collect/entry.ts";
import { SourceContext } from "../../logagent/inputs/file/context/source-context.ts";
import type { TailDeps } from "../../logagent/inputs/file/context/tail-deps.ts";
import { compileAllowList } from "../../logagent/inputs/file/disk/allow-list.ts";
import type { MountTable } from "../../logagent/inputs/file/disk/mount-table.ts";
import { ChunkPool } from "../../logagent/inputs/file/shared/chunk-pool.ts";
import { DeletedFiles } from "../../logagent/inputs/file/shared/deleted-files.ts";
import { FileClaims } from "../../logagent/inputs/file/shared/file-claims.ts";
import { LeftFiles } from "../../logagent/inputs/file/shared/left-files.ts";
import { OpenFiles } from "../../logagent/inputs/file/shared/open-files.ts";
import { ScanQueue } from "../../logagent/inputs/file/shared/scan-queue.ts";
import { TailSource } from "../../logagent/inputs/file/tail-source.ts";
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
  readonly claims = new FileClaims();
  readonly openFiles: OpenFiles;
  readonly chunks: ChunkPool;
  readonly deletedFiles: DeletedFiles;
  readonly scans: ScanQueue;
  readonly logged: Logged[] = [];
  readonly logger: Logger;
  disk: Disk;
  checkpoints: CheckpointStore;
  leftFiles: LeftFiles;
  readonly #random: Random;
  readonly #allow: readonly string[];

  private constructor(options: FixtureOptions, folder: string) {
    this.folder = folder;
    this.sink = new MemorySink({ autoAck: options.autoAck ?? true });
    this.openFiles = new OpenFiles(options.openFilesMax ?? OPEN_FILES_DEFAULT_MAX);
    this.chunks = new ChunkPool(options.chunkPoolBytes);
    this.scans = new ScanQueue(options.mounts);
    this.disk = options.disk ?? nodeDisk;
    this.#random = seededRandom(options.seed ?? 1);
    this.#allow = options.allow ?? [`${folder}/logs/**`];
    this.logger = pino(
      { base: null },
      { write: (line) => void this.logged.push(JSON.parse(line) as Logged) },
    );
    this.deletedFiles = new DeletedFiles({ bytesMax: options.heldDeletedBytesMax, logger: this.logger });
    this.checkpoints = undefined as unknown as CheckpointStore;
    this.leftFiles = undefined as unknown as LeftFiles;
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
      claims: this.claims,
      openFiles: this.openFiles,
      chunks: this.chunks,
      deletedFiles: this.deletedFiles,
      leftFiles: this.leftFiles,
      scans: this.scans,
      allow: compileAllowList(this.#allow),
      clock: this.clock,
      logger: this.logger,
    };
  }

  entry(fields: Partial<FileEntry> & { readonly path: string }): FileEntry {
    return entrySchema.parse({ topic: "t", ...fields });
  }

  start(fields: Partial<FileEntry> & { readonly path: string }): Running {
    const context = new SourceContext(this.entry(fields), this.deps);
    this.claims.add(context.entry.path);
    return { source: new TailSource(context), context };
  }

  /** Advances the clock, polls, and waits until the source is idle. */
  async step(running: Running, ms = 0): Promise<void> {
    this.clock.advance(ms);
    await running.source.poll();
    await running.source.idle();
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
    this.leftFiles?.close();
    this.checkpoints = await CheckpointStore.open({
      folder: join(this.folder, "checkpoints"),
      disk: this.disk,
      folders: this.scans.folders,
      clock: this.clock,
      random: this.#random,
      logger: this.logger,
    });
    this.leftFiles = new LeftFiles(this);
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.leftFiles.close();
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
  /** Defaults to the machine's mount table. */
  readonly mounts?: MountTable;
  readonly openFilesMax?: number;
  /** The disk for the checkpoints. */
  readonly disk?: Disk;
}
