import { readFile, stat } from "node:fs/promises";
import { dirname } from "node:path";
import { CodedError, errorCode } from "../../base/errors.ts";
import { writeFileAtomically } from "../../base/fs/atomic-file.ts";
import type { Disk } from "../../base/fs/disk.ts";

/**
 * Ensures that the external WAL in `folder` is used only through the symlink `path`. A copy of the data folder has the
 * same symlink, and would write to the original's WAL. To detect that, an owner file next to the WAL records the inode
 * of the symlink's parent, which survives a rename or remount but not a copy. Claims a WAL that has no owner file.
 * Throws CodedError EFOLDER.
 */
export async function claimWal(
  { path, folder }: { readonly path: string; readonly folder: string },
  disk: Disk,
): Promise<void> {
  const file = ownerFileOf(folder);
  const inode = `${(await stat(dirname(path), { bigint: true })).ino}\n`;
  const owner = await readFile(file, "utf8").catch((error: unknown) =>
    errorCode(error) === "ENOENT" ? undefined : Promise.reject(error),
  );
  if (owner === undefined) await writeFileAtomically(disk, file, Buffer.from(inode));
  else if (owner !== inode) {
    throw new CodedError(
      "EFOLDER",
      `Cannot use the log in ${folder}: it belongs to another data folder, and ${dirname(path)} is a copy. ` +
        `Make copies with \`cp -aL\`, which takes the log along. If the original has not run since and never will, remove ${file}`,
    );
  }
}

export function ownerFileOf(folder: string): string {
  return `${folder}.owner`;
}
