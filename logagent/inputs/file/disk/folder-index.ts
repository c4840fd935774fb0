import { type FolderInodes, folderMtimeNs, listInodes } from "../../../state/checkpoints/folder-inodes.ts";
import type { MountTable } from "./mount-table.ts";

/** The search for rotated files covers this many direct subfolders of a log's folder. */
export const SUBFOLDERS_MAX = 100;
/** The cache holds this many folders. The oldest are dropped first. */
const FOLDERS_MAX = 1_000;

interface Known {
  /** When a name was last added or removed. */
  readonly mtimeNs: bigint | undefined;
  /** The folder did not change between two looks. So no change is hidden in the clock tick of the first look. */
  readonly isSure: boolean;
  readonly inodes: FolderInodes;
}

/** Caches folder listings for all tasks of an agent. A folder is read again only when names were added or removed. */
export class FolderIndex {
  readonly #known = new Map<string, Known>();
  readonly #mounts: MountTable;

  constructor(mounts: MountTable) {
    this.#mounts = mounts;
  }

  /** Drops a listing that has turned out to be stale. */
  forget(folder: string): void {
    this.#known.delete(folder);
  }

  async list(folder: string): Promise<FolderInodes> {
    const mayFollow = (path: string) => this.#mounts.refusalBehind(path) === undefined;
    if (!mayFollow(folder)) return { files: new Map(), folders: [], isComplete: false };
    const mtimeNs = folderMtimeNs(folder);
    const known = this.#known.get(folder);
    const isSame = mtimeNs !== undefined && known?.mtimeNs === mtimeNs;
    if (isSame && known.isSure) return known.inodes;
    const inodes = await listInodes(folder, { mayFollow });
    this.#known.delete(folder);
    this.#known.set(folder, { mtimeNs, isSure: isSame && inodes.isComplete, inodes });
    for (const oldest of this.#known.keys()) {
      if (this.#known.size <= FOLDERS_MAX) break;
      this.#known.delete(oldest);
    }
    return inodes;
  }
}
