import { type BigIntStats, realpathSync } from "node:fs";
import { unlessSystemError } from "../../../../base/errors.ts";
import { statFile } from "../../../../base/fs/file-stats.ts";
import type { FileIdentity } from "../../../state/checkpoints/checkpoint.ts";

/** Undefined: the path does not exist, or access is denied. */
export function statOf(path: string): BigIntStats | undefined {
  return unlessSystemError(() => statFile(path));
}

/** Does the path still lead to this file? The device does not count, because it may change at a reboot. */
export function isAtItsPath(file: FileIdentity & { readonly path: string }): boolean {
  const stats = statOf(file.path);
  return stats?.ino === file.ino && stats.birthtimeNs === file.birthtimeNs;
}

/** The path with its links resolved. Undefined: nothing is there, or it can't be reached. */
export function realPathOf(path: string): string | undefined {
  return unlessSystemError(() => realpathSync.native(path));
}
