// All programs of a user share `fs.inotify.max_user_watches`, so the agent takes only parts of it.
import { readFileSync } from "node:fs";
import { unlessSystemError } from "../../../../base/errors.ts";

/** Its default before Linux 5.11. */
const USER_WATCHES_DEFAULT = 8_192;
const FILES_SHARE = 1 / 4;
/** A directory's watch takes about 1 KiB in the kernel, and as much in the agent. */
const FOLDERS = { share: 1 / 8, min: 1_024, max: 20_000 } as const;

/** A task watches this many more directories, in which logs are written or to which they may be copied. */
export const COPY_FOLDERS_MAX = 128;

let userWatches: number | undefined;

/** For all tasks of a sink. */
export function watchedFilesMax(): number {
  return Math.floor(userWatchesMax() * FILES_SHARE);
}

/** One task watches at most this many directories for new files. With more, it is polled. */
export function watchedFoldersMax(): number {
  return Math.min(Math.max(Math.floor(userWatchesMax() * FOLDERS.share), FOLDERS.min), FOLDERS.max);
}

function userWatchesMax(): number {
  userWatches ??= Number(
    unlessSystemError(() => readFileSync("/proc/sys/fs/inotify/max_user_watches", "utf8")) ??
      USER_WATCHES_DEFAULT,
  );
  return userWatches;
}
