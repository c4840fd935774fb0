import { join } from "node:path";
import { errorCode } from "../../base/errors.ts";
import type { Disk, DiskFile } from "../../base/fs/disk.ts";
import type { Logger } from "../../base/log/logger.ts";
import { NEXT_SEGMENT } from "./segment.ts";

const CHUNK_BYTES = 1024 * 1024;
/** Sync the zeros in small batches, so that a WAL sync never queues behind a whole segment. */
const SYNC_EVERY_BYTES = 4 * CHUNK_BYTES;

/**
 * Zero-fills the next segment file in the background (like etcd's filePipeline; Node has no fallocate). Overwriting
 * zeros changes no file size and allocates no blocks, which halves the cost of a sync.
 */
export class SegmentPreallocator {
  readonly #disk: Disk;
  readonly #path: string;
  readonly #segmentBytes: number;
  readonly #logger: Logger;
  #stop = false;
  #filling: Promise<DiskFile> | undefined;
  #isReady = false;

  constructor(options: {
    readonly disk: Disk;
    readonly folder: string;
    readonly segmentBytes: number;
    readonly logger: Logger;
  }) {
    this.#disk = options.disk;
    this.#path = join(options.folder, NEXT_SEGMENT);
    this.#segmentBytes = options.segmentBytes;
    this.#logger = options.logger;
  }

  get path(): string {
    return this.#path;
  }

  /** Whether preallocation has finished, so that `take()` won't wait. */
  get isReady(): boolean {
    return this.#isReady;
  }

  /** Starts preallocating. Idempotent. */
  prepare(): void {
    if (this.#filling !== undefined) return;
    this.#stop = false;
    this.#filling = this.#fill();
    // Avoid an unhandled rejection. take() reports the error.
    this.#filling.catch(() => undefined);
  }

  /**
   * Stops preallocating and returns the file, which may be only partly filled. The caller owns it. Rejects if
   * preallocation failed.
   */
  async take(): Promise<DiskFile> {
    this.prepare();
    this.#stop = true;
    const filling = this.#filling;
    try {
      return await (filling as Promise<DiskFile>);
    } finally {
      this.#filling = undefined;
      this.#isReady = false;
    }
  }

  /** Stops preallocating. The file is removed when the WAL is next opened. */
  async close(): Promise<void> {
    if (this.#filling === undefined) return;
    await (await this.take()).close();
  }

  async #fill(): Promise<DiskFile> {
    const file = await this.#disk.open(this.#path, { create: true });
    try {
      await file.truncate(0);
      await this.#writeZeros(file);
      await file.sync();
      this.#isReady = !this.#stop;
    } catch (error) {
      if (errorCode(error) !== "ENOSPC") {
        await file.close();
        throw error;
      }
      this.#logger.warn({ path: this.#path }, "no space to prepare the next WAL segment");
      await file.truncate(0);
    }
    return file;
  }

  async #writeZeros(file: DiskFile): Promise<void> {
    const zeros = Buffer.alloc(Math.min(CHUNK_BYTES, this.#segmentBytes));
    for (let at = 0; at < this.#segmentBytes && !this.#stop; at += zeros.length) {
      await file.write([zeros.subarray(0, this.#segmentBytes - at)], at);
      if ((at + zeros.length) % SYNC_EVERY_BYTES === 0) await file.sync();
    }
  }
}
