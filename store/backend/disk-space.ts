// LMDB doesn't survive a full disk: touching its lock file raises SIGBUS, and after a failed page write lmdb 3.5.6
// overflows its error message buffer. So disk space is checked or reserved before LMDB needs it.

import { rmSync, statSync, writeFileSync } from "node:fs";
import { statfs } from "node:fs/promises";
import { dirname } from "node:path";
import { CodedError, errorCode } from "../../base/errors.ts";
import type { DiskFile } from "../../base/fs/disk.ts";
import { nodeDisk } from "../../base/fs/node-disk.ts";

const KIB = 1024;
const MIB = 1024 * KIB;
/** Larger than LMDB's reader table. */
const LOCK_FILE_BYTES = 12 * KIB;
/** The overhead of one transaction (root paths and free list), and enough for a new file with empty buckets. */
const TRANSACTION_BYTES = 256 * KIB;
/** With this much spare space, a commit needs no reservation. Preallocating a WAL segment takes 64 MiB. */
const AMPLE_BYTES = 256 * MIB;

export interface FileSize {
  readonly totalBytes: number;
  readonly inUseBytes: number;
}

/** Allocates the lock file's blocks, unless it has some. Throws I/O errors. */
export function makeLockFile(path: string): void {
  if ((statSync(path, { throwIfNoEntry: false })?.blocks ?? 0) > 0) return;
  try {
    writeFileSync(path, Buffer.alloc(LOCK_FILE_BYTES));
  } catch (error) {
    rmSync(path, { force: true });
    throw error;
  }
}

/** Throws CodedError ENOSPC unless a new LMDB file with `bytes` of content fits on the disk. */
export async function requireSpaceForFile(path: string, bytes: number): Promise<void> {
  const free = await diskFreeBytes(dirname(path));
  const needed = bytes + LOCK_FILE_BYTES + TRANSACTION_BYTES;
  if (free >= needed) return;
  throw new CodedError(
    "ENOSPC",
    `Cannot create ${path}: no space left on device: ${needed} bytes are needed, and ${free} are free`,
  );
}

/**
 * On a nearly full disk, extends the file with zeros for a commit of `bytes`. There must be no concurrent writer.
 * Ignores ENOSPC if the file's free pages may suffice, so that a compaction can still free space.
 */
export async function reserveForCommit(path: string, size: FileSize, bytes: number): Promise<void> {
  const growth = 2 * bytes + TRANSACTION_BYTES;
  if ((await diskFreeBytes(dirname(path))) > growth + AMPLE_BYTES) return;
  const file = await nodeDisk.open(path, { create: false });
  try {
    const zeros = Buffer.alloc(TRANSACTION_BYTES);
    for (let at = await file.size(); at < size.totalBytes + growth; at += zeros.length)
      await file.write([zeros], at);
  } catch (error) {
    if (errorCode(error) !== "ENOSPC" || (await file.size()) < size.inUseBytes + growth) throw error;
  } finally {
    await file.close();
  }
}

const GROWTH_BYTES = MIB;
/** Sync in small batches, so that a WAL sync never queues behind the whole file. */
const SYNC_EVERY_BYTES = 8 * MIB;
/** Free space to leave for the WAL and the backend, but at most half of what is free at the start. */
const HEADROOM_BYTES = 128 * MIB;

/** Returns the bytes available to this user on the folder's file system. */
export type FreeBytes = (folder: string) => Promise<number>;

export const diskFreeBytes: FreeBytes = async (folder) => {
  const { bavail, bsize } = await statfs(folder);
  return bavail * bsize;
};

/**
 * Preallocates a file before LMDB writes to it, so that a full disk fails here and not inside LMDB. Leaves headroom,
 * because the member would exit if its WAL or backend ran out of space.
 */
export class ReservedFile {
  readonly #file: DiskFile;
  readonly #freeBytes: () => Promise<number>;
  readonly #headroomBytes: number;
  readonly #zeros = Buffer.alloc(GROWTH_BYTES);
  #unsyncedBytes = 0;

  private constructor(file: DiskFile, freeBytes: () => Promise<number>, headroomBytes: number) {
    this.#file = file;
    this.#freeBytes = freeBytes;
    this.#headroomBytes = headroomBytes;
  }

  /** Creates an empty file, after checking that it can grow. Rejects with ENOSPC or another I/O error. */
  static async create(path: string, freeBytes: FreeBytes): Promise<ReservedFile> {
    const freeHere = () => freeBytes(dirname(path));
    const headroomBytes = Math.min(HEADROOM_BYTES, Math.floor((await freeHere()) / 2));
    const file = await nodeDisk.open(path, { create: true });
    try {
      const reserved = new ReservedFile(file, freeHere, headroomBytes);
      await reserved.reserve(GROWTH_BYTES);
      await file.truncate(0);
      return reserved;
    } catch (error) {
      await file.close();
      throw error;
    }
  }

  /** Extends the file with zeros to at least `bytes`. There must be no concurrent writer. Rejects like {@link create}. */
  async reserve(bytes: number): Promise<void> {
    for (let size = await this.#file.size(); size < bytes; size += GROWTH_BYTES) {
      const free = await this.#freeBytes();
      if (free - GROWTH_BYTES < this.#headroomBytes) {
        throw new CodedError(
          "ENOSPC",
          `no space left on device: the new file must grow beyond ${size} bytes, but only ` +
            `${free} bytes are free, and ${this.#headroomBytes} are reserved for the running member`,
        );
      }
      if (this.#unsyncedBytes >= SYNC_EVERY_BYTES) await this.sync();
      await this.#file.write([this.#zeros], size);
      this.#unsyncedBytes += GROWTH_BYTES;
    }
  }

  /** Truncates the file to `bytes` and syncs it. */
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
