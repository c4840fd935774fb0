import { pino } from "pino";
import { systemClock } from "../../base/clock.ts";
import { systemRandom } from "../../base/random.ts";
import type { AgentConfig } from "../../conf/agent-config.ts";
import { type Entry, isFileEntry } from "../../conf/collect-config.ts";
import { prefixOfTemplate } from "../../conf/fleet/keys.ts";
import type { MergedList } from "../../conf/fleet/merge-lists.ts";
import type { Variables } from "../../conf/variables-in-text.ts";
import type { CheckpointStoreOptions } from "../checkpoint/checkpoint-store.ts";
import { CheckpointStore } from "../checkpoint/checkpoint-store.ts";
import { readOnlyDisk } from "../checkpoint/forgetful-disk.ts";
import { readLists, variablesOf } from "../config/entry-checks.ts";
import { keptLists, lastGoodFile } from "../config/last-good.ts";
import { identityFile } from "../identity/kept-identity.ts";
import { openFilesLimit } from "../open-files-limit.ts";
import { dataPath } from "../own/data-files.ts";
import { WrittenFiles } from "../own/written-files.ts";
import type { TailDeps } from "../source/context/tail-deps.ts";
import { compileAllowList } from "../source/disk/allow-list.ts";
import { MountTable } from "../source/disk/mount-table.ts";
import { followPaths } from "../source/follow-paths.ts";
import { ChunkPool } from "../source/shared/chunk-pool.ts";
import { DeletedFiles } from "../source/shared/deleted-files.ts";
import { FileClaims } from "../source/shared/file-claims.ts";
import { OpenFiles } from "../source/shared/open-files.ts";
import { ScanQueue } from "../source/shared/scan-queue.ts";

/** What tasks need, for a command that must leave no trace. Close its checkpoints in the end. */
export async function dryDeps(
  parts: Pick<TailDeps, "ip" | "sink" | "logger"> &
    Pick<AgentConfig, "allow" | "networkMounts"> &
    Pick<CheckpointStoreOptions, "disk" | "folder">,
): Promise<TailDeps> {
  const { ip, sink, logger, disk, folder } = parts;
  const clock = systemClock;
  const scans = new ScanQueue(new MountTable({ allowsNetwork: parts.networkMounts }));
  return {
    ip,
    sink,
    checkpoints: await CheckpointStore.open({
      folder,
      disk,
      folders: scans.folders,
      clock,
      random: systemRandom,
      logger,
    }),
    claims: new FileClaims(),
    openFiles: new OpenFiles(openFilesLimit(undefined).limit),
    chunks: new ChunkPool(),
    deletedFiles: new DeletedFiles({ logger }),
    scans,
    allow: compileAllowList(parts.allow),
    clock,
    logger,
  };
}

/** An agent as its data folder shows it. */
export interface AgentOnDisk extends AsyncDisposable {
  /** Of its last good config. */
  readonly entries: readonly Entry[];
  /** Where each of them is written, and which are off. */
  readonly merged: MergedList;
  readonly variables: Variables;
  readonly deps: TailDeps;
}

/** Only reads, so the agent may be running. Undefined: it has not applied a collect config yet. */
export async function readAgent(config: AgentConfig): Promise<AgentOnDisk | undefined> {
  const { dataDir, allow, networkMounts } = config;
  const disk = readOnlyDisk;
  const lastGood = await lastGoodFile(disk, dataPath(dataDir, "lastGood")).read();
  if (lastGood === undefined) return undefined;
  const ip =
    (config.ip === "auto" ? (await identityFile({ disk, dataDir }).read())?.ip : undefined) ?? config.ip;
  const lists = keptLists(lastGood, prefixOfTemplate(config.store.key) ?? "");
  const { entries, merged } = readLists({ lists, refusal: undefined }, config, { ip, isLastGood: true });
  const folder = dataPath(dataDir, "checkpoints");
  const deps = await dryDeps({
    ip,
    sink: NO_SINK,
    logger: pino({ level: "silent" }),
    allow,
    networkMounts,
    disk,
    folder,
  });
  await followPaths(entries.filter(isFileEntry), deps);
  return {
    entries,
    merged,
    variables: variablesOf(config, ip),
    deps: { ...deps, own: WrittenFiles.open(config, { isAgent: false }) },
    [Symbol.asyncDispose]: () => deps.checkpoints.close(),
  };
}

const NO_SINK: TailDeps["sink"] = {
  deliver: () => Promise.reject(new Error("an inspection ships nothing")),
  topic: () => ({ kind: "ready", warnings: [] }),
};
