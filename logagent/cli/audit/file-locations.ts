import { statSync } from "node:fs";
import type { Folders } from "../../files/directory-cache.ts";
import { type StreamLocation, streamLocator } from "../../files/locate.ts";
import { BufferFolder } from "../../inputs/file/public.ts";
import type { Checkpoint } from "../../state/checkpoints/checkpoint.ts";

/** Where a checkpoint's content is now. A plain file has its size. */
export type FileLocation =
  | { readonly kind: "file"; readonly path: string; readonly size: number }
  /** In the disk buffer, up to the offset `size`. */
  | { readonly kind: "buffered"; readonly size: number }
  | { readonly kind: Exclude<StreamLocation["kind"], "file"> };

/** `rotatedFoldersOf` returns the directories of the `rotated` glob of a checkpoint's entry. */
export async function locateFiles(
  checkpoints: readonly Checkpoint[],
  folders: Folders,
  rotatedFoldersOf?: (checkpoint: Checkpoint) => Promise<Iterable<string>>,
): Promise<ReadonlyMap<Checkpoint, FileLocation>> {
  const locate = streamLocator(folders);
  const locations = new Map<Checkpoint, FileLocation>();
  for (const checkpoint of checkpoints) {
    const location = await locate(checkpoint, await rotatedFoldersOf?.(checkpoint));
    locations.set(
      checkpoint,
      location.kind === "file" ? withSize(location.path, checkpoint) : { kind: location.kind },
    );
  }
  return locations;
}

/** Adds the copies in the disk buffer, for the streams that have no other file. */
export function withBuffered(
  locations: ReadonlyMap<Checkpoint, FileLocation>,
  bufferFolder: string,
): ReadonlyMap<Checkpoint, FileLocation> {
  const copies = new BufferFolder(bufferFolder);
  return new Map(
    locations.entries().map(([checkpoint, location]) => {
      const size = location.kind === "gone" ? copies.endOf(checkpoint) : 0;
      return [checkpoint, size === 0 ? location : { kind: "buffered", size }];
    }),
  );
}

/** The file may have moved since its folder was listed. */
function withSize(path: string, { ino }: Checkpoint): FileLocation {
  const stats = statSync(path, { bigint: true, throwIfNoEntry: false });
  return stats?.ino === ino ? { kind: "file", path, size: Number(stats.size) } : { kind: "gone" };
}
