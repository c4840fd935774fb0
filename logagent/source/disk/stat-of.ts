import { type BigIntStats, realpathSync } from "node:fs";
import { errorCode } from "../../../base/errors.ts";
import { statFile } from "../../../base/file-stats.ts";

/** Undefined: the path does not exist, or access is denied. */
export function statOf(path: string): BigIntStats | undefined {
  try {
    return statFile(path);
  } catch (error) {
    if (errorCode(error) !== undefined) return undefined;
    throw error;
  }
}

/** The path with its links resolved. Undefined: nothing is there, or it can't be reached. */
export function realPathOf(path: string): string | undefined {
  try {
    return realpathSync.native(path);
  } catch (error) {
    if (errorCode(error) === undefined) throw error;
    return undefined;
  }
}
