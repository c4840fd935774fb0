import { closeSync, constants, fstatSync, fsync, openSync, writeSync } from "node:fs";
import { type FileHandle, mkdir, open, readdir, rename, rm, stat } from "node:fs/promises";
import { promisify } from "node:util";
import { errorCode } from "../errors.ts";
import type { SharedDisk, SharedFile } from "./disk.ts";
import { tryFlock } from "./flock.ts";

const fsyncInPool = promisify(fsync);

/** A call in the thread pool costs two wakeups, so calls that need only an inode that was just used are synchronous. */
export const nodeDisk: SharedDisk = {
  open: async (path, { create, isReadOnly, noFollow }) => {
    const access = isReadOnly ? constants.O_RDONLY : constants.O_RDWR;
    const flags = access | (create ? constants.O_CREAT : 0) | (noFollow ? constants.O_NOFOLLOW : 0);
    return nodeFile(await open(path, flags, 0o600), path);
  },
  list: async (folder) => (await readdir(folder)).sort(),
  makeFolder: async (folder) => {
    await mkdir(folder, { recursive: true, mode: 0o700 });
  },
  rename,
  remove: (path) => rm(path),
  syncFolder: async (folder) => {
    const fd = openSync(folder, constants.O_RDONLY | constants.O_DIRECTORY);
    await fsyncInPool(fd).finally(() => closeSync(fd));
  },
};

function nodeFile(handle: FileHandle, path: string): SharedFile {
  let closed = false;
  let hasSetMtime = false;
  return {
    size: async () => (await handle.stat()).size,
    read: async (target, position) => {
      let done = 0;
      while (done < target.byteLength) {
        const { bytesRead } = await handle.read(target, done, target.byteLength - done, position + done);
        if (bytesRead === 0) break;
        done += bytesRead;
      }
      return done;
    },
    write: (buffers, position) => writeAll(handle, buffers, position),
    writeNow: (bytes, position) => writeSync(handle.fd, bytes, 0, bytes.length, position),
    truncate: async (length) => {
      const staysEmpty = length === 0 && !closed && fstatSync(handle.fd).size === 0;
      if (!staysEmpty) await handle.truncate(length);
    },
    setMtime: (mtimeMs) => {
      hasSetMtime = true;
      return handle.utimes(mtimeMs / 1000, mtimeMs / 1000);
    },
    sync: () => (hasSetMtime ? handle.sync() : handle.datasync()),
    claim: async () => (await tryFlock(handle.fd, "exclusive")).kind !== "taken",
    isAtItsPath: async () => {
      const { dev, ino } = await handle.stat({ bigint: true });
      try {
        const there = await stat(path, { bigint: true });
        return there.dev === dev && there.ino === ino;
      } catch (error) {
        if (errorCode(error) === "ENOENT" || errorCode(error) === "ENOTDIR") return false;
        throw error;
      }
    },
    close: async () => {
      if (closed) return;
      closed = true;
      await handle.close();
    },
  };
}

/** Writes the buffers consecutively at `position`, continuing after short writes. */
export async function writeAll(
  handle: Pick<FileHandle, "writev">,
  buffers: readonly Uint8Array[],
  position: number,
): Promise<void> {
  let rest = buffers.filter((buffer) => buffer.byteLength > 0);
  let at = position;
  while (rest.length > 0) {
    const { bytesWritten } = await handle.writev(rest, at);
    at += bytesWritten;
    rest = skipBytes(rest, bytesWritten);
  }
}

/** The buffers without their first `bytes` bytes. */
function skipBytes(buffers: readonly Uint8Array[], bytes: number): Uint8Array[] {
  let left = bytes;
  let whole = 0;
  for (const buffer of buffers) {
    if (left < buffer.byteLength) break;
    left -= buffer.byteLength;
    whole += 1;
  }
  const rest = buffers.slice(whole);
  const partial = rest[0];
  if (partial !== undefined && left > 0) rest[0] = partial.subarray(left);
  return rest;
}
