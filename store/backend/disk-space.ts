// LMDB doesn't survive a full disk: touching its lock file raises SIGBUS, and after a failed page write lmdb 3.5.6
// overflows its error message buffer. So disk space is checked or reserved before LMDB needs it.
import { rmSync, statSync, writeFileSync } from "node:fs";
import { dirname } from "node:path";
import { CodedError, errorCode } from "../../base/errors.ts";
import { nodeDisk } from "../../base/fs/node-disk.ts";
import { diskFreeBytes } from "./reserved-file.ts";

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
    `Cannot make ${path}: no space left on device: it needs ${needed} bytes, and ${free} are free`,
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
