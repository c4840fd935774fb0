import { lstatSync } from "node:fs";
import { dirname } from "node:path";
import { unlessSystemError } from "../../../../base/errors.ts";
import { realPathOf } from "../../../files/stat.ts";
import { KERNEL_TICK_MS, msOf } from "../../../files/times.ts";
import type { Checkpoint } from "../../../state/checkpoints/checkpoint.ts";
import { lastAtPathMs } from "../stream/blind-window.ts";

/** A directory symlink such as `current` was given another target. */
export interface LinkSwitch {
  /** The directory that the log was in before. */
  readonly former: string;
  /** In milliseconds since the Unix epoch. */
  readonly atMs: number;
}

/** Undefined unless a symlink above the path has been switched since the agent last saw the file `last` there. */
export function linkSwitchAfter(last: Checkpoint, path: string): LinkSwitch | undefined {
  const { folder: former } = last;
  if (former === undefined) return undefined;
  const atMs = newestLinkMs(dirname(path));
  const isSwitched = atMs + KERNEL_TICK_MS >= lastAtPathMs(last) && realPathOf(dirname(path)) !== former;
  return isSwitched ? { former, atMs } : undefined;
}

/** The newest ctime of the symlinks among a directory and its parents, or 0. */
function newestLinkMs(folder: string): number {
  if (folder === dirname(folder)) return 0;
  const stats = unlessSystemError(() => lstatSync(folder, { bigint: true }));
  return Math.max(stats?.isSymbolicLink() ? msOf(stats.ctimeNs) : 0, newestLinkMs(dirname(folder)));
}
