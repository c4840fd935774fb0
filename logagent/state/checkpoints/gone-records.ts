import { dirname } from "node:path";
import type { Checkpoint } from "./checkpoint.ts";
import { isDetached } from "./checkpoint.ts";
import type { FolderInodes, Folders, FoundInode } from "./folder-inodes.ts";

/** The folders in which the checkpoint's file has been found. */
export function foldersOf({ path, folder }: Checkpoint): readonly string[] {
  return folder === undefined ? [dirname(path)] : [dirname(path), folder];
}

/**
 * The checkpoints whose inode is no longer in any of their folders, under any name. Files in a missing folder count as
 * gone; files in an unreadable one do not.
 */
export async function goneCheckpoints(
  checkpoints: readonly Checkpoint[],
  folders: Folders,
): Promise<readonly Checkpoint[]> {
  const gone = new Set(checkpoints);
  const byFolder = new Map<string, FolderInodes>();
  for (const checkpoint of checkpoints.filter((one) => !isDetached(one))) {
    for (const folder of foldersOf(checkpoint)) {
      const inodes = byFolder.get(folder) ?? (await folders.list(folder));
      byFolder.set(folder, inodes);
      const file = inodes.files.get(checkpoint.ino);
      if (!inodes.isComplete || (file !== undefined && btimeMatches(file, checkpoint)))
        gone.delete(checkpoint);
    }
  }
  return [...gone];
}

/** A btime of 0 matches any: its availability depends on the kernel and on a container's seccomp profile. */
function btimeMatches(file: FoundInode, { birthtimeNs }: Checkpoint): boolean {
  return file.birthtimeNs === birthtimeNs || file.birthtimeNs === 0n || birthtimeNs === 0n;
}
