import { join } from "node:path";
import { errorCode } from "../../base/errors.ts";
import type { Disk } from "../../base/fs/disk.ts";

/** In a data folder: a member's files, and the same while they are being made. */
export const MEMBER_FOLDER = "member";
export const UNFINISHED_FOLDER = "member.part";
/** etcd's files after they were taken over, as they were. */
export const KEPT_FOLDER = "member.etcd";

/** Durably, inside `folder`. */
export async function rename(
  disk: Disk,
  folder: string,
  [from, to]: readonly [string, string],
): Promise<void> {
  await disk.rename(join(folder, from), join(folder, to));
  await disk.syncFolder(folder);
}

/** None, if there is no such folder. */
export async function namesIn(disk: Disk, folder: string): Promise<readonly string[]> {
  try {
    return await disk.list(folder);
  } catch (error) {
    if (errorCode(error) === "ENOENT") return [];
    throw error;
  }
}
