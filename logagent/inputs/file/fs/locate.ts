import { dirname } from "node:path";
import { type Checkpoint, isDetached, stableKeyOf } from "../../../state/checkpoints/checkpoint.ts";
import { type Folders, foldersOf, foldersToSearch, listOnce } from "./directory-cache.ts";

/** `archive`: the stream exists only in a compressed file. `key` is the {@link stableKeyOf} of the file at `path`. */
export type StreamLocation =
  | { readonly kind: "file" | "archive"; readonly path: string; readonly key: string }
  /** `unknown`: one of the checkpoint's directories is unreadable. */
  | { readonly kind: "gone" | "unknown" };

type Locatable = Pick<
  Checkpoint,
  "path" | "folder" | "ino" | "birthtimeNs" | "cutBy" | "isGone" | "isPacked" | "packedAs"
>;

/**
 * Returns a function that finds a checkpoint's file, or else its archive, where a scan would. It lists each directory once.
 * `rotatedFolders` are the directories in which the entry's `rotated` glob has matches.
 */
export function streamLocator(
  folders: Folders,
): (checkpoint: Locatable, rotatedFolders?: Iterable<string>) => Promise<StreamLocation> {
  const list = listOnce(folders);
  return async (checkpoint, rotatedFolders = []) => {
    const own = foldersOf(checkpoint);
    const logFolder = dirname(checkpoint.path);
    const searched = [...foldersToSearch(logFolder, await list(logFolder), [checkpoint]), ...rotatedFolders];
    const keys = [isDetached(checkpoint) ? [] : stableKeyOf(checkpoint), checkpoint.packedAs ?? []].flat();
    let isComplete = true;
    for (const key of keys) {
      const [ino = 0n, btime] = key.split(":").map(BigInt);
      const kind = checkpoint.isPacked === true || key === checkpoint.packedAs ? "archive" : "file";
      for (const folder of searched) {
        const listing = await list(folder);
        const file = listing.files.get(ino);
        // A btime of 0 matches any: its availability depends on the kernel and on a container's seccomp profile.
        if (file !== undefined && (file.birthtimeNs === btime || file.birthtimeNs === 0n || btime === 0n))
          return { kind, path: file.path, key: stableKeyOf({ ...file, ino }) };
        // A subdirectory, such as `lost+found`, may never be readable.
        isComplete &&= listing.isComplete || !own.includes(folder);
      }
    }
    return { kind: isComplete ? "gone" : "unknown" };
  };
}
