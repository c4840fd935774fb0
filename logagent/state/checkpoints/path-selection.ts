import { memoize } from "../../../base/memoize.ts";
import { pathMatcher } from "../../../conf/fleet/replay.ts";
import type { Checkpoint } from "./checkpoint.ts";
import type { CheckpointStore } from "./checkpoint-store.ts";
import { logPathInFolder } from "./file-folder.ts";

type Checkpoints = Pick<CheckpointStore, "all" | "everNamed">;

/**
 * The files that the `--path` of a verification or a replay means. It may name a file by the `path` header of its records, by the path
 * under which the config matches it now, or by where it really is: `current/app.log` and `releases/7/app.log` both work.
 */
export class PathSelection {
  /** Goes only by the text of a path. */
  readonly matches: (path: string) => boolean;
  readonly #checkpoints: Checkpoints;
  /** The paths and entries of the files that are selected by their real directory. */
  readonly #indirect = new Set<string>();

  /** Without a glob, it has all files. Throws CodedError "EGLOB". */
  constructor(glob: string | undefined, checkpoints: Checkpoints) {
    this.matches = glob === undefined ? () => true : memoize(pathMatcher(glob));
    this.#checkpoints = checkpoints;
    for (const one of glob === undefined ? [] : checkpoints.all())
      if (one.folder !== undefined && this.hasCheckpoint(one)) this.#indirect.add(one.path).add(one.entry);
  }

  /** `path` is the header of the records that have this file ID. */
  hasFile(id: string | undefined, path: string): boolean {
    if (this.matches(path)) return true;
    const checkpoint = id === undefined ? undefined : this.#checkpoints.everNamed(id);
    return checkpoint !== undefined && this.hasCheckpoint(checkpoint);
  }

  hasCheckpoint(checkpoint: Checkpoint): boolean {
    return this.matches(checkpoint.path) || this.matches(logPathInFolder(checkpoint));
  }

  /** Whether it has any file of the log or the entry with this path, as of its creation. */
  hasAnyOf(path: string): boolean {
    return this.matches(path) || this.#indirect.has(path);
  }
}
