import { closeSync, constants, openSync, rmSync, unlinkSync } from "node:fs";
import { type FileHandle, open } from "node:fs/promises";
import { join } from "node:path";
import type { Abortable } from "../../../../base/async/abort.ts";
import type { LossReason } from "../../../state/checkpoints/checkpoint.ts";
import type { FileBytes } from "../disk/probe.ts";
import { beginsPacked, mayBecomePacked, packingOf } from "./packing.ts";
import { DamagedFile, isReadable, unpackedChunks } from "./unpacked-chunks.ts";

const NS_PER_SECOND = 1_000_000_000;

/** Is the content of an open file compressed, or will it be? Then its bytes are no lines. */
export function isCompressed(file: FileBytes): boolean {
  return packingOf(file) !== undefined || mayBecomePacked(file);
}

/** Why the content of a compressed file could not be unpacked. */
export function whyUnreadable(fd: number): LossReason {
  const packing = packingOf(fd);
  return packing === undefined || isReadable(packing)
    ? "compressed, and damaged"
    : `compressed as ${packing}, which is not read`;
}

/**
 * Unpacks a file into an unlinked file with the modification time `endedAtNs`. Returns its descriptor, which the caller closes.
 * Undefined: the compressed file is incomplete or damaged. Throws disk errors.
 */
export async function unpack(
  fd: number,
  options: Abortable & {
    /** The folder that stores the content while it is open, and its temporary name. */
    readonly folder: string;
    readonly name: string;
    readonly endedAtNs: bigint;
  },
): Promise<number | undefined> {
  const content = openNameless(join(options.folder, options.name));
  let isWhole = false;
  try {
    // A separate handle is used, because closing it waits for pending writes.
    const file = await open(`/proc/self/fd/${content}`, "r+");
    try {
      if (!(await eachChunk(fd, options, (chunk) => writeAll(file, chunk)))) return undefined;
      const endedAtSeconds = Number(options.endedAtNs) / NS_PER_SECOND;
      await file.utimes(endedAtSeconds, endedAtSeconds);
    } finally {
      await file.close();
    }
    isWhole = true;
  } finally {
    if (!isWhole) closeSync(content);
  }
  return content;
}

/** Creates a file that disappears when it is closed. It is unlinked in the same turn, so no other code can open it by name. */
function openNameless(path: string): number {
  rmSync(path, { force: true });
  const fd = openSync(path, constants.O_RDWR | constants.O_CREAT | constants.O_EXCL, 0o600);
  unlinkSync(path);
  return fd;
}

async function writeAll(file: FileHandle, chunk: Buffer): Promise<true> {
  await file.writeFile(chunk);
  return true;
}

/** Passes chunks of the content to `take` until `take` returns false. Returns false if the file is incomplete or damaged. */
export async function eachChunk(
  fd: number,
  { signal }: Abortable,
  take: (chunk: Buffer) => boolean | Promise<boolean>,
): Promise<boolean> {
  const packing = packingOf(fd);
  if (packing === undefined) return false;
  try {
    let isFirst = true;
    for await (const chunk of unpackedChunks(fd, packing)) {
      signal.throwIfAborted();
      // A file that was compressed twice has no lines either.
      if (isFirst && beginsPacked(chunk)) return false;
      isFirst = false;
      if (!(await take(chunk))) break;
    }
    return true;
  } catch (error) {
    if (error instanceof DamagedFile) return false;
    throw error;
  }
}
