import { join } from "node:path";
import { CodedError, errorCode, errorMessage } from "../../base/errors.ts";
import type { Disk } from "../../base/fs/disk.ts";
import { readWalStart } from "../wal/wal.ts";
import { KEPT_FOLDER, MEMBER_FOLDER, namesIn, rename, UNFINISHED_FOLDER } from "./data-folder.ts";
import type { FolderDeps } from "./member-folder.ts";

const LET_ETCD_FINISH =
  "Start etcd on this directory, wait until it is healthy, stop it with SIGTERM, and start logstore again. " +
  "Alternatively, restore a snapshot with `logctl snapshot restore`";

export interface TakeOverOptions extends FolderDeps {
  /** etcd's WAL folder, if it is outside the data folder. */
  readonly walDir?: string | undefined;
}

/**
 * Converts a data folder written by etcd or etcdutl, and leaves any other alone. The caller must hold its lock.
 *
 * 1. Write the new files to `member.part`. After a crash this starts over, since etcd may have run in between.
 * 2. Rename `member` to `member.etcd`. After a crash, the next start resumes at step 3.
 * 3. Rename `member.part` to `member`.
 *
 * etcd's files are never modified. Throws CodedError ETAKEOVER with advice, or EFOLDER for an unfinished restore.
 */
export async function takeOverFromEtcd(dataFolder: string, deps: TakeOverOptions): Promise<void> {
  const { disk } = deps;
  const names = await disk.list(dataFolder);
  if (!names.includes(MEMBER_FOLDER)) {
    if (!names.includes(UNFINISHED_FOLDER)) return;
    if (names.includes(KEPT_FOLDER)) return rename(disk, dataFolder, [UNFINISHED_FOLDER, MEMBER_FOLDER]);
    throw new CodedError(
      "EFOLDER",
      `Cannot use data directory ${dataFolder} (--data-dir): it contains an incomplete restore. Empty the directory and restore again`,
    );
  }
  if (!(await isEtcdFolder(disk, join(dataFolder, MEMBER_FOLDER)))) return;
  try {
    if (names.includes(KEPT_FOLDER)) {
      throw new CodedError(
        "EEXIST",
        `${KEPT_FOLDER} already exists from an earlier conversion. Move it out of the data directory`,
      );
    }
    // Loaded lazily, so that a normal start doesn't pay for the etcd readers.
    const { convertEtcdFolder } = await import("./convert-etcd-folder.ts");
    const inside = join(dataFolder, MEMBER_FOLDER, "wal");
    // A restore without --wal-dir writes its WAL here, while --wal-dir may still hold the lost cluster's.
    const isInside = (await namesIn(disk, inside)).some((name) => name.endsWith(".wal"));
    const walFolder = isInside ? inside : (deps.walDir ?? inside);
    await convertEtcdFolder(dataFolder, { ...deps, walFolder });
  } catch (error) {
    const code = errorCode(error);
    if (code === undefined) throw error;
    const advice = ["EETCDLOG", "EDAMAGED", "PROTO_MALFORMED"].includes(code) ? `. ${LET_ETCD_FINISH}` : "";
    const message = `Cannot convert etcd data directory ${dataFolder}: ${errorMessage(error)}${advice}`;
    throw new CodedError("ETAKEOVER", message, { cause: error });
  }
}

async function isEtcdFolder(disk: Disk, folder: string): Promise<boolean> {
  const snapshots = await namesIn(disk, join(folder, "snap"));
  if (!snapshots.some((name) => name === "db" || name.endsWith(".snap"))) return false;
  if (!(await disk.list(folder)).includes("db")) return true;
  // Starting etcd on our folder by mistake leaves an empty database, which startup removes. If the WAL isn't ours, that
  // database may be the real one, so refuse to start before it is removed.
  return (await readWalStart({ disk, folder: join(folder, "wal") })) === undefined;
}
