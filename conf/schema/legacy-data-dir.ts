import { existsSync } from "node:fs";

/**
 * Earlier versions kept quotes and line endings in a data folder's name. Returns that raw name if only such a folder
 * exists, and the cleaned name otherwise.
 */
export function legacyDataDir(written: string, meant: string): string {
  return written !== meant && !existsSync(meant) && existsSync(written) ? written : meant;
}
