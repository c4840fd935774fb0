import { resolve } from "node:path";
import { parseInitialCluster } from "../../../conf/store/initial-cluster.ts";
import { parsePeerUrls } from "../../../conf/store/peer-urls.ts";
import { restoreSnapshot } from "../../../store/backup/restore-snapshot.ts";
import type { Session } from "../../cli/session.ts";
import { CommandFailed, UsageError } from "../../errors.ts";

/** etcdutl's flags. */
export interface RestoreFlags {
  readonly dataDir: string;
  readonly name: string;
  readonly initialCluster: string;
  readonly initialClusterToken: string;
  readonly initialAdvertisePeerUrls: string;
  readonly skipHashCheck: boolean;
  readonly bumpRevision: number;
  readonly markCompacted: boolean;
  readonly walDir: string;
}

/** `snapshot restore`. Like etcdutl, it prints nothing on stdout. */
export async function restore({ io, signal }: Session, path: string, flags: RestoreFlags): Promise<void> {
  const { name, bumpRevision, skipHashCheck } = flags;
  if (bumpRevision > 0 !== flags.markCompacted) {
    throw new UsageError("--mark-compacted required if --revision-bump > 0");
  }
  const dataFolder = flags.dataDir === "" ? `${name}.etcd` : flags.dataDir;
  const isInDataFolder =
    flags.walDir === "" || resolve(flags.walDir) === resolve(dataFolder, "member", "wal");
  const walDir = isInDataFolder ? undefined : flags.walDir;
  const advertised = parsePeerUrls(flags.initialAdvertisePeerUrls.split(","));
  if ("problem" in advertised) throw new CommandFailed(advertised.problem);
  const cluster = {
    name,
    advertisePeerUrls: advertised.urls,
    initialCluster: parseInitialCluster(flags.initialCluster),
    clusterToken: flags.initialClusterToken,
  };
  const restored = await restoreSnapshot({
    path,
    dataFolder,
    walDir,
    cluster,
    skipHashCheck,
    bumpRevision,
    onDamage: (sentence) => io.err(`Warning: ${sentence}\n`),
    signal,
  });
  io.err(
    `Restored revision ${restored.revision} into ${dataFolder}, ` +
      `for member ${restored.memberId.toString(16)} of cluster ${restored.clusterId.toString(16)}\n`,
  );
}
