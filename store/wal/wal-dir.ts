import { copyFile, lstat, readFile, readlink, realpath, rm, stat, symlink } from "node:fs/promises";
import { basename, dirname, join, resolve } from "node:path";
import { CodedError, errorCode, errorMessage } from "../../base/errors.ts";
import { writeFileAtomically } from "../../base/fs/atomic-file.ts";
import type { Disk } from "../../base/fs/disk.ts";
import type { Random } from "../../base/random.ts";

/** Each WAL gets a randomly named folder in --wal-dir, so it can't be confused with another or an earlier member's. */
const FOLDER_PREFIX = "logstore-";
const ID_DIGITS = 16;
const OWN_FOLDER = new RegExp(`^${FOLDER_PREFIX}[0-9a-f]{${ID_DIGITS}}$`);

export interface WalDirOptions {
  /** --wal-dir. If undefined, the WAL isn't moved. */
  readonly walDir?: string | undefined;
  readonly disk: Disk;
  readonly random: Random;
}

/**
 * Moves a member's WAL into --wal-dir and replaces `path` with a symlink, so other code and older releases need only
 * `path`.
 *
 * 1. Copy the files, and create the symlink as `path.link`.
 * 2. Rename `path` to `path.moved`. After a crash from here on, the next call resumes at step 3.
 * 3. Rename `path.link` to `path`, and remove `path.moved`.
 *
 * The caller must hold the data folder's lock. Throws CodedError EFOLDER.
 */
export async function setUpWalDir(path: string, options: WalDirOptions): Promise<void> {
  const { walDir, disk } = options;
  await finishMove(path, disk);
  await checkLink(path, options);
  const current = await resolveWalFolder(path);
  if (walDir === undefined || resolve(walDir) === resolve(path)) return;
  try {
    await disk.makeFolder(walDir);
    const target = await realpath(walDir);
    if (current === target || (current !== undefined && dirname(current) === target)) return;
    if (current !== undefined && target.startsWith(`${current}/`))
      throw new CodedError("EINVAL", "it is inside the current WAL directory");
    const folder = await copyInto(target, current, options);
    await symlink(folder, `${path}.link`);
    await claimWal({ path, folder }, disk);
    await disk.syncFolder(dirname(path));
    if (current !== undefined) await disk.rename(path, `${path}.moved`);
    await finishMove(path, disk);
  } catch (error) {
    if (errorCode(error) === undefined) throw error;
    const message = `Cannot move the WAL to ${walDir} (--wal-dir): ${errorMessage(error)}`;
    throw new CodedError("EFOLDER", message, { cause: error });
  }
}

/** Verifies that this data folder owns the symlinked WAL, and updates the symlink if --wal-dir has moved. */
async function checkLink(path: string, { walDir, disk }: WalDirOptions): Promise<void> {
  const target = await readlink(path).catch(() => "");
  if (!OWN_FOLDER.test(basename(target))) return;
  const moved = walDir === undefined ? target : resolve(walDir, basename(target));
  const folder = (await exists(moved)) ? moved : target;
  if (!(await exists(folder))) return;
  await claimWal({ path, folder }, disk);
  if (folder === target) return;
  await rm(`${path}.next`, { force: true });
  await symlink(folder, `${path}.next`);
  await disk.rename(`${path}.next`, path);
  await disk.syncFolder(dirname(path));
}

/** Resolves the WAL's real folder. Returns undefined if there is no WAL yet. */
async function resolveWalFolder(path: string): Promise<string | undefined> {
  if (!(await exists(path))) return undefined;
  try {
    return await realpath(path);
  } catch (error) {
    throw new CodedError(
      "EFOLDER",
      `Cannot find the WAL: ${path} is a symlink to ${await readlink(path)}, which does not exist. ` +
        "Mount that disk, or set --wal-dir to the new location. If the WAL is lost, remove this member from the cluster and add it again with an empty data directory",
      { cause: error },
    );
  }
}

/** Durably copies the WAL into a new folder in `walDir`, and returns that folder. */
async function copyInto(
  walDir: string,
  from: string | undefined,
  { disk, random }: WalDirOptions,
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

/** Step 3. If `path` still exists, discards the copy from step 1 instead, because the WAL may have grown since. */
async function finishMove(path: string, disk: Disk): Promise<void> {
  if (await exists(`${path}.link`)) {
    if (await exists(path)) {
      const unused = await readlink(`${path}.link`);
      for (const name of [unused, ownerFileOf(unused)]) await rm(name, { recursive: true, force: true });
      await rm(`${path}.link`);
    } else await disk.rename(`${path}.link`, path);
    await disk.syncFolder(dirname(path));
  }
  // If this is a symlink, keep its target: it may belong to the operator, or to the original of a copied data folder.
  if (await exists(path)) await rm(`${path}.moved`, { recursive: true, force: true });
}

function exists(path: string): Promise<boolean> {
  return lstat(path).then(
    () => true,
    (error: unknown) => (errorCode(error) === "ENOENT" ? false : Promise.reject(error)),
  );
}

/**
 * Ensures that the external WAL in `folder` is used only through the symlink `path`. A copy of the data folder has the
 * same symlink, and would write to the original's WAL. To detect that, an owner file next to the WAL records the inode
 * of the symlink's parent, which survives a rename or remount but not a copy. Claims a WAL that has no owner file.
 * Throws CodedError EFOLDER.
 */
async function claimWal(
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
      `Cannot use the WAL in ${folder}: it belongs to another data directory, of which ${dirname(path)} is a copy. ` +
        `Copy data directories with \`cp -aL\`, which includes the WAL. If the original has not run since the copy and will never run again, remove ${file}`,
    );
  }
}

function ownerFileOf(folder: string): string {
  return `${folder}.owner`;
}
