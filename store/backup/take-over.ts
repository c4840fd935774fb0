import { join } from "node:path";
import { CodedError, errorCode, errorMessage } from "../../base/errors.ts";
import type { Disk } from "../../base/fs/disk.ts";
import { readWalStart } from "../wal/open-log.ts";
import { KEPT_FOLDER, MEMBER_FOLDER, namesIn, rename, UNFINISHED_FOLDER } from "./data-folder.ts";
import type { FolderPorts } from "./member-folder.ts";

const LET_ETCD_FINISH =
  "Start etcd on this folder, wait until it is healthy, stop it with SIGTERM, and start logstore again. " +
  "Or restore a snapshot with `logctl snapshot restore`";

export interface TakeOverOptions extends FolderPorts {
  /** Where etcd has its log, if not in the data folder. */
  readonly walDir?: string | undefined;
}

/**
 * Makes a data folder that etcd or etcdutl wrote one of this store, and does nothing to any other. The caller has locked it.
 *
 * 1. The new files are written into `member.part`. After a crash they are written anew, for etcd may have run meanwhile.
 * 2. `member` is renamed to `member.etcd`. After a crash the next start goes on with step 3.
 * 3. `member.part` is renamed to `member`.
 *
 * etcd's files are only read. Throws CodedError ETAKEOVER with what to do, and EFOLDER for a restore that did not end.
 */
export async function takeOverFromEtcd(dataFolder: string, ports: TakeOverOptions): Promise<void> {
  const { disk } = ports;
  const names = await disk.list(dataFolder);
  if (!names.includes(MEMBER_FOLDER)) {
    if (!names.includes(UNFINISHED_FOLDER)) return;
    if (names.includes(KEPT_FOLDER)) return rename(disk, dataFolder, [UNFINISHED_FOLDER, MEMBER_FOLDER]);
    throw new CodedError(
      "EFOLDER",
      `Cannot use data folder ${dataFolder} (--data-dir): a restore into it did not end. Empty it, and restore again`,
    );
  }
  if (!(await isOfEtcd(disk, join(dataFolder, MEMBER_FOLDER)))) return;
  try {
    if (names.includes(KEPT_FOLDER)) {
      throw new CodedError(
        "EEXIST",
        `${KEPT_FOLDER} is there from an earlier time. Move it out of the folder`,
      );
    }
    // Other starts do not wait for the code that reads etcd's files.
    const { convertEtcdFolder } = await import("./convert-etcd-folder.ts");
    const inside = join(dataFolder, MEMBER_FOLDER, "wal");
    // A restore without --wal-dir leaves its log here, and --wal-dir may still have that of the lost cluster.
    const isInside = (await namesIn(disk, inside)).some((name) => name.endsWith(".wal"));
    const walFolder = isInside ? inside : (ports.walDir ?? inside);
    await convertEtcdFolder(dataFolder, { ...ports, walFolder });
  } catch (error) {
    const code = errorCode(error);
    if (code === undefined) throw error;
    const advice = ["EETCDLOG", "EDAMAGED", "PROTO_MALFORMED"].includes(code) ? `. ${LET_ETCD_FINISH}` : "";
    const message = `Cannot take over etcd's data folder ${dataFolder}: ${errorMessage(error)}${advice}`;
    throw new CodedError("ETAKEOVER", message, { cause: error });
  }
}

async function isOfEtcd(disk: Disk, folder: string): Promise<boolean> {
  const snapshots = await namesIn(disk, join(folder, "snap"));
  if (!snapshots.some((name) => name === "db" || name.endsWith(".snap"))) return false;
  if (!(await disk.list(folder)).includes("db")) return true;
  // An etcd that was started on our folder by mistake leaves an empty database, which the start removes. Beside a log that is
  // not ours it may be the real one, so the start is refused before that.
  return (await readWalStart({ disk, folder: join(folder, "wal") })) === undefined;
}
