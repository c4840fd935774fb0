import { rm } from "node:fs/promises";
import { join } from "node:path";
import type { Disk } from "../../base/disk.ts";
import { CodedError, errorCode, errorMessage } from "../../base/errors.ts";
import { tryFlock } from "../../base/flock.ts";
import { findMember } from "../membership/types.ts";
import { idText } from "../raft/id-text.ts";
import { readWalStart } from "../wal/open-log.ts";
import { openBolt } from "./bolt-reader.ts";
import { type Content, readBucket } from "./content.ts";
import { EtcdLog } from "./etcd-log.ts";
import { readEtcdRoster } from "./etcd-members.ts";
import { EtcdWalReader } from "./etcd-wal.ts";
import { hasLogins } from "./import-content.ts";
import {
  type FolderPorts,
  MEMBER_FOLDER,
  type NewMember,
  restoredPosition,
  UNFINISHED_FOLDER,
  writeMemberFolder,
} from "./member-folder.ts";
import { openReadOnly } from "./read-only-file.ts";

/** In a data folder: etcd's files after they were taken over, as they were. */
const KEPT_FOLDER = "member.etcd";
const WAL_NAME = /^[0-9a-f]{16}-[0-9a-f]{16}\.wal$/;

const LET_ETCD_FINISH =
  "Start etcd on this folder, wait until it is healthy, stop it with SIGTERM, and start logstore again. " +
  "Or restore a snapshot with `logctl snapshot restore`";

/**
 * Makes a data folder that etcd or etcdutl wrote one of this store, and does nothing to any other. The caller has locked it.
 *
 * 1. The new files are written into `member.part`. After a crash they are written anew, for etcd may have run meanwhile.
 * 2. `member` is renamed to `member.etcd`. After a crash the next start goes on with step 3.
 * 3. `member.part` is renamed to `member`.
 *
 * etcd's files are only read. Throws CodedError ETAKEOVER with what to do, and EFOLDER for a restore that did not end.
 */
export async function takeOverFromEtcd(dataFolder: string, ports: FolderPorts): Promise<void> {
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
    await takeOver(dataFolder, ports);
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

async function takeOver(dataFolder: string, ports: FolderPorts): Promise<void> {
  const { disk, logger } = ports;
  const unfinished = join(dataFolder, UNFINISHED_FOLDER);
  await using database = await openReadOnly(join(dataFolder, MEMBER_FOLDER, "snap", "db"));
  // etcd locks its database for as long as it runs.
  if ((await tryFlock(database.fd, "shared")).kind === "taken") {
    throw new CodedError("ELOCKED", "etcd is running on it. Stop etcd first");
  }
  logger.info({ folder: dataFolder }, "taking over the data folder of etcd");
  await rm(unfinished, { recursive: true, force: true });
  const member = await readMember(await openBolt(database), join(dataFolder, MEMBER_FOLDER, "wal"), ports);
  const revision = await writeMemberFolder(unfinished, member, ports).catch(async (error: unknown) => {
    await rm(unfinished, { recursive: true, force: true });
    throw error;
  });
  await disk.syncFolder(dataFolder);
  await rename(disk, dataFolder, [MEMBER_FOLDER, KEPT_FOLDER]);
  await rename(disk, dataFolder, [UNFINISHED_FOLDER, MEMBER_FOLDER]);
  logger.info(
    { revision, entriesFromLog: member.position.entries.length, kept: join(dataFolder, KEPT_FOLDER) },
    "took over the data folder of etcd",
  );
}

async function readMember(content: Content, walFolder: string, ports: FolderPorts): Promise<NewMember> {
  const log = await readLog(content, walFolder, ports);
  const { identity } = log;
  const position = log.position({ hasLogins: await hasLogins(content) });
  const roster = await readEtcdRoster(content);
  if (findMember(roster.members, identity.memberId) === undefined) {
    throw new CodedError(
      "EETCDLOG",
      `its log is of member ${idText(identity.memberId)}, which its database does not list`,
    );
  }
  // The first leader has term 2. Without one the folder is as etcdutl restored it.
  const isRestored = position.hardState.term === 1 && position.entries.length === 0;
  const begin = isRestored ? restoredPosition(position.applied.index) : position;
  return { content, identity, roster, position: begin, bumpRevision: 0 };
}

async function readLog(content: Content, folder: string, { disk, logger }: FolderPorts): Promise<EtcdLog> {
  const names = (await namesIn(disk, folder)).filter((name) => WAL_NAME.test(name));
  if (names.length === 0) {
    throw new CodedError(
      "ENOENT",
      `there is no log in ${folder}. If etcd ran with --wal-dir, copy the files of that folder there. ` +
        `If the log is lost, run \`logctl snapshot restore --skip-hash-check ${content.path}\` with a new --data-dir`,
    );
  }
  const meta = await readBucket(content, "meta");
  const [index = 0, term = 0] = ["consistent_index", "term"].map((key) => {
    const value = meta.get(key);
    return value?.length === 8 ? Number(value.readBigUInt64BE()) : 0;
  });
  if (![index, term].every((number) => number > 0 && Number.isSafeInteger(number))) {
    throw new CodedError(
      "EETCDLOG",
      "its database does not say where it ends, as etcd 3.5 and newer do once they have run",
    );
  }
  const log = new EtcdLog({ index, term });
  const reader = new EtcdWalReader();
  for (const name of names) {
    await using file = await openReadOnly(join(folder, name));
    for await (const record of reader.records(file, { isLast: name === names.at(-1) })) log.take(record);
    if (reader.tornAt === undefined) continue;
    logger.warn(
      { path: file.path, offset: reader.tornAt },
      "left out a torn record at the end of etcd's log",
    );
  }
  return log;
}

async function rename(disk: Disk, folder: string, [from, to]: readonly [string, string]): Promise<void> {
  await disk.rename(join(folder, from), join(folder, to));
  await disk.syncFolder(folder);
}

async function namesIn(disk: Disk, folder: string): Promise<readonly string[]> {
  try {
    return await disk.list(folder);
  } catch (error) {
    if (errorCode(error) === "ENOENT") return [];
    throw error;
  }
}
