import { mkdir, readdir, rm } from "node:fs/promises";
import { relative, resolve } from "node:path";
import { type FolderLock, lockFolder } from "../../base/fs/folder-lock.ts";

/** Locks an empty folder for one run. Only the default folder is ever emptied, and not while another run uses it. */
export async function lockWorkFolder({
  given,
  defaultFolder,
}: {
  readonly given: string | undefined;
  readonly defaultFolder: string;
}): Promise<FolderLock> {
  const folder = resolve(given ?? defaultFolder);
  if (given === undefined) {
    await using _unused = await lockFolder(folder);
    await rm(folder, { recursive: true, force: true });
  }
  await mkdir(folder, { recursive: true });
  if ((await readdir(folder)).length > 0)
    throw new Error(`${folder} is not empty, expected a new or empty directory`);
  return lockFolder(folder);
}

/** The path relative to the working directory, if it is inside it. */
export function displayPath(path: string): string {
  const near = relative(process.cwd(), path);
  return near === "" || near.startsWith("..") ? path : near;
}
