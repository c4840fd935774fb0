/** Where a checkpoint's file really is. Its `path` may lead through a symlink, or the file may have moved. */
import { basename, dirname, join } from "node:path";
import type { Checkpoint } from "../state/checkpoints/checkpoint.ts";
import { statOf } from "./stat.ts";

type Place = Pick<Checkpoint, "path" | "folder">;

/** The directory in which the file was last found, with symlinks resolved. */
export function folderOf({ path, folder }: Place): string {
  return folder ?? dirname(path);
}

/** The log's name in {@link folderOf}: `releases/7/app.log` for `current/app.log`. */
export function logPathInFolder(checkpoint: Place): string {
  return join(folderOf(checkpoint), basename(checkpoint.path));
}

/** An `olddir` has no file with the log's own name. Another release's directory has one. */
export function mayBeInOlddir(checkpoint: Place): boolean {
  return statOf(logPathInFolder(checkpoint)) === undefined;
}
