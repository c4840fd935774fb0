import { type BigIntStats, realpathSync } from "node:fs";
import { unlessSystemError } from "../../../base/errors.ts";
import { statFile } from "../../../base/file-stats.ts";

/** Undefined: the path does not exist, or access is denied. */
export function statOf(path: string): BigIntStats | undefined {
  return unlessSystemError(() => statFile(path));
}

/** The path with its links resolved. Undefined: nothing is there, or it can't be reached. */
export function realPathOf(path: string): string | undefined {
  return unlessSystemError(() => realpathSync.native(path));
}
