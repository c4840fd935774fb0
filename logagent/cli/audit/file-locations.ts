import { statSync } from "node:fs";
import type { FolderInodes, Folders } from "../../inputs/file/fs/directory-cache.ts";
import { foldersOf } from "../../inputs/file/fs/directory-cache.ts";
import type { Checkpoint } from "../../state/checkpoints/checkpoint.ts";

/** Where a checkpoint's file is now. */
export type FileLocation =
  | { readonly kind: "there"; readonly path: string; readonly size: number }
  /** Not in any folder where it was seen before. */
  | { readonly kind: "gone" }
  /** A folder is unreadable, or must not be accessed. */
  | { readonly kind: "unknown" };

/** Finds each checkpoint's file by inode, in the folders where it was seen before. */
export async function locateFiles(
  records: readonly Checkpoint[],
  folders: Folders,
): Promise<ReadonlyMap<Checkpoint, FileLocation>> {
  const byFolder = new Map<string, FolderInodes>();
  const locations = new Map<Checkpoint, FileLocation>();
  for (const record of records) {
    let location: FileLocation = { kind: "gone" };
    for (const folder of foldersOf(record)) {
      const inodes = byFolder.get(folder) ?? (await folders.list(folder));
      byFolder.set(folder, inodes);
      const file = inodes.files.get(record.ino);
      if (file?.birthtimeNs === record.birthtimeNs) location = locationAt(file.path, record) ?? location;
      else if (!inodes.isComplete && location.kind === "gone") location = { kind: "unknown" };
    }
    locations.set(record, location);
  }
  return locations;
}

/** Returns undefined if the file has moved since the folder was listed. */
function locationAt(path: string, { ino }: Checkpoint): FileLocation | undefined {
  const stats = statSync(path, { bigint: true, throwIfNoEntry: false });
  return stats?.ino === ino ? { kind: "there", path, size: Number(stats.size) } : undefined;
}
