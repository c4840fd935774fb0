import { copyFile, lstat, readlink, realpath, rm, symlink } from "node:fs/promises";
import { basename, dirname, join, resolve } from "node:path";
import { CodedError, errorCode, errorMessage } from "../../base/errors.ts";
import type { Disk } from "../../base/fs/disk.ts";
import type { Random } from "../../base/random.ts";
import { claimLog, ownerFileOf } from "./log-owner.ts";

/** Each log has a folder of its own in --wal-dir. So none is ever taken for another member's, or for that of an earlier life. */
const FOLDER_PREFIX = "logstore-";
const ID_DIGITS = 16;
const OWN_FOLDER = new RegExp(`^${FOLDER_PREFIX}[0-9a-f]{${ID_DIGITS}}$`);

export interface PlaceOptions {
  /** --wal-dir. Undefined: the log stays where it is. */
  readonly walDir?: string | undefined;
  readonly disk: Disk;
  readonly random: Random;
}

/**
 * Puts a member's log into --wal-dir, and makes `path` a link to it. All other code, and the first release, go by `path` alone.
 *
 * 1. The files are copied, and the link is made as `path.link`.
 * 2. `path` is renamed to `path.moved`. After a crash from here on, the next call goes on with step 3.
 * 3. `path.link` is renamed to `path`, and `path.moved` is removed.
 *
 * The caller has locked the data folder. Throws CodedError EFOLDER.
 */
export async function placeLog(path: string, options: PlaceOptions): Promise<void> {
  const { walDir, disk } = options;
  await finishMove(path, disk);
  await followLink(path, options);
  const present = await presentFolder(path);
  if (walDir === undefined || resolve(walDir) === resolve(path)) return;
  try {
    await disk.makeFolder(walDir);
    const wanted = await realpath(walDir);
    if (present === wanted || (present !== undefined && dirname(present) === wanted)) return;
    if (present !== undefined && wanted.startsWith(`${present}/`))
      throw new CodedError("EINVAL", "it lies inside the folder of the log");
    const folder = await copyInto(wanted, present, options);
    await symlink(folder, `${path}.link`);
    await claimLog({ path, folder }, disk);
    await disk.syncFolder(dirname(path));
    if (present !== undefined) await disk.rename(path, `${path}.moved`);
    await finishMove(path, disk);
  } catch (error) {
    if (errorCode(error) === undefined) throw error;
    const message = `Cannot put the log into ${walDir} (--wal-dir): ${errorMessage(error)}`;
    throw new CodedError("EFOLDER", message, { cause: error });
  }
}

/** Checks that the log behind a link of ours is this data folder's. If --wal-dir has that log under a new path, the link follows. */
async function followLink(path: string, { walDir, disk }: PlaceOptions): Promise<void> {
  const target = await readlink(path).catch(() => "");
  if (!OWN_FOLDER.test(basename(target))) return;
  const moved = walDir === undefined ? target : resolve(walDir, basename(target));
  const folder = (await exists(moved)) ? moved : target;
  if (!(await exists(folder))) return;
  await claimLog({ path, folder }, disk);
  if (folder === target) return;
  await rm(`${path}.next`, { force: true });
  await symlink(folder, `${path}.next`);
  await disk.rename(`${path}.next`, path);
  await disk.syncFolder(dirname(path));
}

/** The real folder of the log. Undefined: there is no log yet. */
async function presentFolder(path: string): Promise<string | undefined> {
  if (!(await exists(path))) return undefined;
  try {
    return await realpath(path);
  } catch (error) {
    throw new CodedError(
      "EFOLDER",
      `Cannot find the log: ${path} leads to ${await readlink(path)}, which is not there. ` +
        "Mount that disk, or name its new place with --wal-dir. If the log is lost, replace the member as one that has lost its disk",
      { cause: error },
    );
  }
}

/** Returns the new folder. It is durable. */
async function copyInto(
  walDir: string,
  from: string | undefined,
  { disk, random }: PlaceOptions,
): Promise<string> {
  const folder = join(walDir, `${FOLDER_PREFIX}${random.uint64().toString(16).padStart(ID_DIGITS, "0")}`);
  await disk.makeFolder(folder);
  try {
    if (from !== undefined) await copyFiles({ from, to: folder }, disk);
    await disk.syncFolder(folder);
    await disk.syncFolder(walDir);
    return folder;
  } catch (error) {
    await rm(folder, { recursive: true, force: true });
    throw error;
  }
}

async function copyFiles(
  { from, to }: { readonly from: string; readonly to: string },
  disk: Disk,
): Promise<void> {
  for (const name of await disk.list(from)) {
    if (!(await lstat(join(from, name))).isFile()) continue;
    await copyFile(join(from, name), join(to, name));
    const copy = await disk.open(join(to, name), { create: false });
    await copy.sync().finally(() => copy.close());
  }
}

/** Step 3. A link of step 1 is dropped while `path` is there, because the log may have grown since it was copied. */
async function finishMove(path: string, disk: Disk): Promise<void> {
  if (await exists(`${path}.link`)) {
    if (await exists(path)) {
      const unused = await readlink(`${path}.link`);
      for (const name of [unused, ownerFileOf(unused)]) await rm(name, { recursive: true, force: true });
      await rm(`${path}.link`);
    } else await disk.rename(`${path}.link`, path);
    await disk.syncFolder(dirname(path));
  }
  // Of a link only the link goes. Its folder may be the operator's, or the log of the data folder that this one is a copy of.
  if (await exists(path)) await rm(`${path}.moved`, { recursive: true, force: true });
}

function exists(path: string): Promise<boolean> {
  return lstat(path).then(
    () => true,
    (error: unknown) => (errorCode(error) === "ENOENT" ? false : Promise.reject(error)),
  );
}
