// All programs of a user share `fs.inotify.max_user_watches`, so the agent takes only parts of it.
import { readFileSync } from "node:fs";
import { unlessSystemError } from "../../../../base/errors.ts";

/** Its default before Linux 5.11. */
const USER_WATCHES_DEFAULT = 8_192;
/** Files and directories each get this share. */
const SHARE = 1 / 4;

/** A task may watch this many directories, however many the others watch. */
export const OWN_FOLDERS_MAX = 1_024;

/** A task watches this many more directories, in which logs are written or to which they may be copied. */
export const COPY_FOLDERS_MAX = 128;

let userWatches: number | undefined;

/** For all tasks of a sink. */
export function watchedFilesMax(): number {
  return Math.floor(userWatchesMax() * SHARE);
}

/** For all tasks of a sink. A task that needs more is polled. */
export function watchedFoldersMax(): number {
  return Math.max(Math.floor(userWatchesMax() * SHARE), OWN_FOLDERS_MAX);
}

function userWatchesMax(): number {
  userWatches ??= Number(
    unlessSystemError(() => readFileSync("/proc/sys/fs/inotify/max_user_watches", "utf8")) ??
      USER_WATCHES_DEFAULT,
  );
  return userWatches;
}
