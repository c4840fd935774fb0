import { statSync } from "node:fs";
import { foldersOf } from "../../state/checkpoints/gone-records.ts";
import type { FolderInodes, Folders } from "../../state/checkpoints/inodes-in.ts";
import type { Checkpoint } from "../../state/checkpoints/record.ts";

/** Where a checkpoint's file is now. */
export type FilePlace =
  | { readonly kind: "there"; readonly path: string; readonly size: number }
  /** Not in any folder where it was seen before. */
  | { readonly kind: "gone" }
  /** A folder is unreadable, or must not be accessed. */
  | { readonly kind: "unknown" };

/** Finds each checkpoint's file by inode, in the folders where it was seen before. */
export async function findPlaces(
  records: readonly Checkpoint[],
  folders: Folders,
): Promise<ReadonlyMap<Checkpoint, FilePlace>> {
  const byFolder = new Map<string, FolderInodes>();
  const places = new Map<Checkpoint, FilePlace>();
  for (const record of records) {
    let place: FilePlace = { kind: "gone" };
    for (const folder of foldersOf(record)) {
      const inodes = byFolder.get(folder) ?? (await folders.list(folder));
      byFolder.set(folder, inodes);
      const file = inodes.files.get(record.ino);
      if (file?.birthtimeNs === record.birthtimeNs) place = placeAt(file.path, record) ?? place;
      else if (!inodes.isComplete && place.kind === "gone") place = { kind: "unknown" };
    }
    places.set(record, place);
  }
  return places;
}

/** Returns undefined if the file has moved since the folder was listed. */
function placeAt(path: string, { ino }: Checkpoint): FilePlace | undefined {
  const stats = statSync(path, { bigint: true, throwIfNoEntry: false });
  return stats?.ino === ino ? { kind: "there", path, size: Number(stats.size) } : undefined;
}
