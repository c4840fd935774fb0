import { closeSync, statSync } from "node:fs";
import type { Abortable } from "../../../base/async/abort.ts";
import { isCompressed } from "../../files/decompress.ts";
import { digestOfArchive, digestOfFile } from "../../files/digest.ts";
import type { Folders } from "../../files/directory-cache.ts";
import { type StreamLocation, streamLocator } from "../../files/locate.ts";
import { openAgain } from "../../files/open.ts";
import { hasMtimeOf, msOf } from "../../files/times.ts";
import { type Candidate, listCandidates } from "../../history/stored-files.ts";
import { BufferFolder, continues, type SourceContext } from "../../inputs/file/public.ts";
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

/**
 * The copies and archives that a rotation has made since the agent's last checkpoint, for those streams of one entry whose own file
 * is gone or truncated.
 */
export async function locateCopies(
  checkpoints: readonly Checkpoint[],
  locations: ReadonlyMap<Checkpoint, FileLocation>,
  context: SourceContext,
  options: Abortable,
): Promise<ReadonlyMap<Checkpoint, FileLocation>> {
  const lacksBytes = ({ offset, seen }: Checkpoint, location: FileLocation | undefined) =>
    location?.kind === "file" ? location.size < offset : location?.kind === "gone" && seen > offset;
  const wanted = checkpoints.filter(
    (one) => one.fingerprint.length > 0 && lacksBytes(one, locations.get(one)),
  );
  const found = new Map<Checkpoint, FileLocation>();
  if (wanted.length === 0) return found;
  const byPath = Map.groupBy(wanted, ({ path }) => path);
  for (const copy of await listCandidates(context, (path) => byPath.has(path), options)) {
    const { stats } = copy;
    // An older file of the log may have the same lines.
    const earlier = (byPath.get(copy.logPath) ?? []).filter(
      (one) => msOf(stats.mtimeNs) >= (one.writtenAtMs ?? 0) || hasMtimeOf(stats, one),
    );
    if (copy.role === "live" || earlier.length === 0) continue;
    for (const [one, location] of await streamsIn(copy, earlier, options)) found.set(one, location);
  }
  return found;
}

/** The streams of which a file or an archive has all seen bytes. */
async function streamsIn(
  file: Candidate,
  checkpoints: readonly Checkpoint[],
  options: Abortable,
): Promise<readonly (readonly [Checkpoint, FileLocation])[]> {
  const opened = openAgain(file, file.context.openLimits);
  if (opened.kind !== "open") return [];
  const { fd, stats } = opened;
  try {
    const isArchive = isCompressed(fd);
    const size = Number(stats.size);
    const digest = isArchive ? await digestOfArchive(fd, checkpoints, options) : digestOfFile(fd, size);
    if (digest === undefined) return [];
    return checkpoints
      .filter((one) => digest.size >= one.seen && continues(one, digest))
      .map((one) => [one, isArchive ? { kind: "archive" } : { kind: "file", path: file.path, size }]);
  } finally {
    closeSync(fd);
  }
}

/** The file may have moved since its folder was listed. */
function withSize(path: string, { ino }: Checkpoint): FileLocation {
  const stats = statSync(path, { bigint: true, throwIfNoEntry: false });
  return stats?.ino === ino ? { kind: "file", path, size: Number(stats.size) } : { kind: "gone" };
}
