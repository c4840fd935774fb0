import { join } from "node:path";
import { errorCode } from "../../base/errors.ts";
import type { Disk } from "../../base/fs/disk.ts";

/** Subfolders of the data folder: the member's files, and the same while they are being written. */
export const MEMBER_FOLDER = "member";
export const UNFINISHED_FOLDER = "member.part";
/** etcd's original files, kept unchanged after a takeover. */
export const KEPT_FOLDER = "member.etcd";

/** Renames durably within `folder`. */
export async function rename(
  disk: Disk,
  folder: string,
  [from, to]: readonly [string, string],
): Promise<void> {
  await disk.rename(join(folder, from), join(folder, to));
  await disk.syncFolder(folder);
}

/** Empty if the folder doesn't exist. */
export async function namesIn(disk: Disk, folder: string): Promise<readonly string[]> {
  try {
    return await disk.list(folder);
  } catch (error) {
    if (errorCode(error) === "ENOENT") return [];
    throw error;
  }
}
