// LMDB does not survive a full disk. It gets SIGBUS when it touches its lock file. After a failed write of pages, lmdb 3.5.6 writes its
// message beyond the end of a buffer. So the room is made sure of before LMDB needs it.
import { rmSync, statSync, writeFileSync } from "node:fs";
import { dirname } from "node:path";
import { CodedError, errorCode } from "../../base/errors.ts";
import { nodeDisk } from "../../base/fs/node-disk.ts";
import { diskFreeBytes } from "./reserved-file.ts";

const KIB = 1024;
const MIB = 1024 * KIB;
/** More than LMDB's table of readers takes. */
const LOCK_FILE_BYTES = 12 * KIB;
/** For the ways from the roots and the list of free pages in one transaction, or for a new file with its empty buckets. */
const TRANSACTION_BYTES = 256 * KIB;
/** With so much more free space than a commit needs, nobody takes it all meanwhile. The WAL's next segment has 64 MiB. */
const AMPLE_BYTES = 256 * MIB;

export interface FileSize {
  readonly totalBytes: number;
  readonly inUseBytes: number;
}

/** Gives a lock file its blocks, unless it has some. Throws the disk's error. */
export function makeLockFile(path: string): void {
  if ((statSync(path, { throwIfNoEntry: false })?.blocks ?? 0) > 0) return;
  try {
    writeFileSync(path, Buffer.alloc(LOCK_FILE_BYTES));
  } catch (error) {
    rmSync(path, { force: true });
    throw error;
  }
}

/** For a file that LMDB is about to make, with so many bytes of content. Throws CodedError ENOSPC. */
export async function requireRoomForFile(path: string, bytes: number): Promise<void> {
  const free = await diskFreeBytes(dirname(path));
  const needed = bytes + LOCK_FILE_BYTES + TRANSACTION_BYTES;
  if (free >= needed) return;
  throw new CodedError(
    "ENOSPC",
    `Cannot make ${path}: no space left on device: it needs ${needed} bytes, and ${free} are free`,
  );
}

/**
 * On a disk that is nearly full, adds zeros to the file for a commit of so many bytes. Nobody else may write to it meanwhile. If they
 * do not fit but the file's free pages may do, LMDB gets its try: so a compaction can still make room. Rejects with the disk's error.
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
