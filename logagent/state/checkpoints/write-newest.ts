import { join } from "node:path";
import { errorCode } from "../../../base/errors.ts";
import { writeFileAtomically } from "../../../base/fs/atomic-file.ts";
import type { Disk } from "../../../base/fs/disk.ts";
import { CURRENT_FILE, PREVIOUS_FILE } from "./checkpoint-file.ts";

/** Renames the current checkpoint file to the previous one, and writes a new one. Returns its size in bytes. */
export async function writeNewest(disk: Disk, folder: string, content: readonly Buffer[]): Promise<number> {
  const path = join(folder, CURRENT_FILE);
  try {
    await disk.rename(path, join(folder, PREVIOUS_FILE));
  } catch (error) {
    // After a failed write there is no current file, and the previous one is still the newest.
    if (errorCode(error) !== "ENOENT") throw error;
  }
  await writeFileAtomically(disk, path, content);
  return content.reduce((bytes, part) => bytes + part.byteLength, 0);
}
