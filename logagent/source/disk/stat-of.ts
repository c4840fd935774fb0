import type { BigIntStats } from "node:fs";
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
