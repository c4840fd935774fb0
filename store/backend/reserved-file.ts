import { statfs } from "node:fs/promises";
import { dirname } from "node:path";
import { CodedError } from "../../base/errors.ts";
import type { DiskFile } from "../../base/fs/disk.ts";
import { nodeDisk } from "../../base/fs/node-disk.ts";

const MIB = 1024 * 1024;
/** The file grows by so much at a time. */
const GROWTH_BYTES = MIB;
/** Growth between two syncs: a sync of the WAL must not wait behind all of the file. */
const SYNC_EVERY_BYTES = 8 * MIB;
/** Free space that is left to the WAL's next segment and to the backend. Of a disk with less than twice that, half is left. */
const SPARED_BYTES = 128 * MIB;

/** Bytes that this user can still write into a folder. */
export type FreeBytes = (folder: string) => Promise<number>;

export const diskFreeBytes: FreeBytes = async (folder) => {
  const { bavail, bsize } = await statfs(folder);
  return bavail * bsize;
};

/**
 * Takes the disk space of a file before LMDB writes to it. A full disk is then an error here, and not inside LMDB, which does
 * not survive every failed write. Nor does the file take the last of the space, for want of which the member would end.
 */
export class ReservedFile {
  readonly #file: DiskFile;
  readonly #freeBytes: () => Promise<number>;
  readonly #sparedBytes: number;
  readonly #zeros = Buffer.alloc(GROWTH_BYTES);
  #unsyncedBytes = 0;

  private constructor(file: DiskFile, freeBytes: () => Promise<number>, sparedBytes: number) {
    this.#file = file;
    this.#freeBytes = freeBytes;
    this.#sparedBytes = sparedBytes;
  }

  /** Makes an empty file, on a disk that has room for a beginning. Rejects with ENOSPC, or another error of the disk. */
  static async create(path: string, freeBytes: FreeBytes): Promise<ReservedFile> {
    const freeHere = () => freeBytes(dirname(path));
    const sparedBytes = Math.min(SPARED_BYTES, Math.floor((await freeHere()) / 2));
    const file = await nodeDisk.open(path, { create: true });
    try {
      const reserved = new ReservedFile(file, freeHere, sparedBytes);
      await reserved.reserve(GROWTH_BYTES);
      await file.truncate(0);
      return reserved;
    } catch (error) {
      await file.close();
      throw error;
    }
  }

  /** Adds zeros until the file has so many bytes. Nobody else may write to it meanwhile. Rejects as {@link create} does. */
  async reserve(bytes: number): Promise<void> {
    for (let size = await this.#file.size(); size < bytes; size += GROWTH_BYTES) {
      const free = await this.#freeBytes();
      if (free - GROWTH_BYTES < this.#sparedBytes) {
        throw new CodedError(
          "ENOSPC",
          `no space left on device: the new file has ${size} bytes and needs more, ` +
            `${free} are free, and ${this.#sparedBytes} are left to the running member`,
        );
      }
      if (this.#unsyncedBytes >= SYNC_EVERY_BYTES) await this.sync();
      await this.#file.write([this.#zeros], size);
      this.#unsyncedBytes += GROWTH_BYTES;
    }
  }

  /** Gives back what lies behind so many bytes, and syncs. */
  async finish(bytes: number): Promise<void> {
    await this.#file.truncate(bytes);
    await this.sync();
  }

  sync(): Promise<void> {
    this.#unsyncedBytes = 0;
    return this.#file.sync();
  }

  /** Idempotent. */
  close(): Promise<void> {
    return this.#file.close();
  }
}
