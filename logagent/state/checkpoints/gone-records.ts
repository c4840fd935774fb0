import { dirname } from "node:path";
import type { FolderInodes, Folders, FoundInode } from "./inodes-in.ts";
import type { CheckpointRecord } from "./record.ts";
import { isParted } from "./record.ts";

/** The folders in which the checkpoint's file has been found. */
export function foldersOf({ path, folder }: CheckpointRecord): readonly string[] {
  return folder === undefined ? [dirname(path)] : [dirname(path), folder];
}

/**
 * The checkpoints whose inode is no longer in any of their folders, under any name. Files in a missing folder count as
 * gone; files in an unreadable one do not.
 */
export async function goneRecords(
  records: readonly CheckpointRecord[],
  folders: Folders,
): Promise<readonly CheckpointRecord[]> {
  const gone = new Set(records);
  const byFolder = new Map<string, FolderInodes>();
  for (const record of records.filter((one) => !isParted(one))) {
    for (const folder of foldersOf(record)) {
      const inodes = byFolder.get(folder) ?? (await folders.list(folder));
      byFolder.set(folder, inodes);
      const file = inodes.files.get(record.ino);
      if (!inodes.isComplete || (file !== undefined && mayBe(file, record))) gone.delete(record);
    }
  }
  return [...gone];
}

/** A btime of 0 matches any: its availability depends on the kernel and on a container's seccomp profile. */
function mayBe(file: FoundInode, { birthtimeNs }: CheckpointRecord): boolean {
  return file.birthtimeNs === birthtimeNs || file.birthtimeNs === 0n || birthtimeNs === 0n;
}
