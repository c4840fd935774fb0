import { dirname } from "node:path";
import { memoize } from "../../base/memoize.ts";
import {
  type Checkpoint,
  type FileIdentity,
  isDetached,
  stableKeyOf,
} from "../state/checkpoints/checkpoint.ts";
import {
  type Folders,
  foldersOf,
  foldersToSearch,
  type ListedFile,
  toListedFile,
} from "./directory-cache.ts";

/** `archive`: the stream exists only in a compressed file. `key` is the {@link stableKeyOf} of the file at `path`. */
export type StreamLocation =
  | { readonly kind: "file" | "archive"; readonly path: string; readonly key: string }
  /** `unknown`: one of the checkpoint's directories is unreadable. */
  | { readonly kind: "gone" | "unknown" };

type Locatable = Pick<
  Checkpoint,
  "path" | "folder" | "ino" | "birthtimeNs" | "truncatedBy" | "presence" | "isCompressed" | "archiveKey"
>;

/**
 * Returns a function that finds a checkpoint's file, or else its archive, where a scan would. It lists each directory once.
 * `rotatedFolders` are the directories in which the entry's `rotated` glob has matches.
 */
export function streamLocator(
  folders: Folders,
): (checkpoint: Locatable, rotatedFolders?: Iterable<string>) => Promise<StreamLocation> {
  const list = memoize((folder: string) => folders.list(folder));
  return async (checkpoint, rotatedFolders = []) => {
    const logFolder = dirname(checkpoint.path);
    const searched = [...foldersToSearch(logFolder, await list(logFolder), [checkpoint]), ...rotatedFolders];
    let isComplete = true;
    for (const key of [
      isDetached(checkpoint) ? [] : stableKeyOf(checkpoint),
      checkpoint.archiveKey ?? [],
    ].flat()) {
      const { ino, birthtimeNs: btime } = parseStableKey(key);
      // A btime of 0 matches any: its availability depends on the kernel and on a container's seccomp profile.
      const hasBtime = (other: bigint) => other === btime || other === 0n || btime === 0n;
      const file = await findInode(checkpoint, { ino, hasBtime }, { list, folders: searched });
      isComplete &&= file !== "unknown";
      if (typeof file === "string") continue;
      const kind = checkpoint.isCompressed === true || key === checkpoint.archiveKey ? "archive" : "file";
      return { kind, path: file.path, key: stableKeyOf(file.identity) };
    }
    return { kind: isComplete ? "gone" : "unknown" };
  };
}

/**
 * Looks for an inode in these directories, and directly below the one that last had the file. `unknown`: it may be in one of the
 * checkpoint's directories, which is unreadable.
 */
export async function findInode(
  checkpoint: Pick<Checkpoint, "path" | "folder">,
  { ino, hasBtime }: { readonly ino: bigint; readonly hasBtime: (birthtimeNs: bigint) => boolean },
  { list, folders }: Folders & { readonly folders: Iterable<string> },
): Promise<ListedFile | "gone" | "unknown"> {
  let isComplete = true;
  const { folder: last } = checkpoint;
  const nearLast = last === undefined ? [] : foldersToSearch(last, await list(last));
  for (const folder of new Set([...folders, ...nearLast])) {
    const listing = await list(folder);
    const file = listing.files.get(ino);
    if (file !== undefined && hasBtime(file.birthtimeNs)) return toListedFile([ino, file]);
    // A subdirectory, such as `lost+found`, may never be readable.
    isComplete &&= listing.isComplete || !foldersOf(checkpoint).includes(folder);
  }
  return isComplete ? "gone" : "unknown";
}

/** The inverse of {@link stableKeyOf}. */
export function parseStableKey(key: string): Omit<FileIdentity, "dev"> {
  const [ino = 0n, birthtimeNs = 0n] = key.split(":").map(BigInt);
  return { ino, birthtimeNs };
}
