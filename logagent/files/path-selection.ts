import { dirname } from "node:path";
import { memoize } from "../../base/memoize.ts";
import { pathMatcher } from "../../conf/fleet/replay.ts";
import type { Checkpoint } from "../state/checkpoints/checkpoint.ts";
import type { CheckpointStore } from "../state/checkpoints/checkpoint-store.ts";
import { folderOf, logPathInFolder, mayBeInOlddir } from "./file-folder.ts";
import type { MountTable } from "./mounts.ts";

type Checkpoints = Pick<CheckpointStore, "everNamed" | "ofPath" | "ofEntry">;

/**
 * The files that the `--path` of a verification or a replay means. It may name a file by the `path` header of its records, by the path
 * under which the config matches it now, or by where it really is: `current/app.log` and `releases/7/app.log` both work.
 */
export class PathSelection {
  /** Goes only by the text of a path. */
  readonly matches: (path: string) => boolean;
  readonly #checkpoints: Checkpoints;
  readonly #realFolderOf: (folder: string) => string | undefined;

  /** Without a glob, it has all files. Throws CodedError "EGLOB". */
  constructor(
    glob: string | undefined,
    { checkpoints, mounts }: { readonly checkpoints: Checkpoints; readonly mounts: MountTable },
  ) {
    this.matches = glob === undefined ? () => true : memoize(pathMatcher(glob));
    this.#checkpoints = checkpoints;
    this.#realFolderOf = memoize((folder: string) => mounts.safeRealPath(folder));
  }

  /**
   * `path` is that of the file's log, and `folder` is where the file was found, which may be the log's `olddir`. A directory that was no
   * symlink then may be one now, as after a move to another disk.
   */
  has(file: Pick<Checkpoint, "path" | "folder">): boolean {
    const { path } = file;
    const matchesIn = (folder: string) => this.matches(logPathInFolder({ path, folder }));
    const isLogIn = (folder: string) => matchesIn(folder) || matchesIn(this.#realFolderOf(folder) ?? folder);
    if (this.matches(path) || isLogIn(folderOf(file))) return true;
    return file.folder !== undefined && isLogIn(dirname(file.folder)) && mayBeInOlddir(file);
  }

  /** `path` is the header of the records that have this file ID. */
  hasFile(id: string | undefined, path: string): boolean {
    return this.matches(path) || this.has(this.#checkpoints.everNamed(id ?? "") ?? { path });
  }

  /** Whether it has any file of the log or the entry with this path, as of the first call for that path. */
  readonly hasAnyOf = memoize((path: string): boolean => {
    const hasSome = (some: Iterable<Checkpoint>) => Iterator.from(some).some((one) => this.has(one));
    return (
      this.matches(path) ||
      hasSome(this.#checkpoints.ofPath(path)) ||
      hasSome(this.#checkpoints.ofEntry(path))
    );
  });
}
