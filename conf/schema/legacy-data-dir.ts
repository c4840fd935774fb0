import { existsSync } from "node:fs";

/**
 * The folder that a value means, unless the value as it was written, line end and quotes and all, names the folder that is there:
 * earlier versions made that one, and the data is in it.
 */
export function folderAsWritten(written: string, meant: string): string {
  return written !== meant && !existsSync(meant) && existsSync(written) ? written : meant;
}
