import { dirname } from "node:path";
import { pino } from "pino";
import { systemClock } from "../../../base/async/clock.ts";
import { systemRandom } from "../../../base/random.ts";
import type { AgentConfig } from "../../../conf/agent/config.ts";
import { configOfSink } from "../../../conf/agent/sinks.ts";
import { type Entry, isFileEntry } from "../../../conf/collect/entry.ts";
import { DEFAULT_SINK, shipsTo } from "../../../conf/collect/sink-names.ts";
import type { Variables } from "../../../conf/collect/variables.ts";
import { prefixOfTemplate } from "../../../conf/fleet/keys.ts";
import type { MergedList } from "../../../conf/fleet/merge-lists.ts";
import { readLists, variablesOf } from "../../control/config/entry-checks.ts";
import { lastGoodFile, savedLists } from "../../control/config/last-good.ts";
import { identityFile } from "../../control/identity/stored-identity.ts";
import { MountTable } from "../../files/mounts.ts";
import { compileAllowList } from "../../files/open.ts";
import { FileRegistry, followPaths, PathOwners, ScanQueue } from "../../inputs/file/public.ts";
import { ChunkPool } from "../../inputs/shared/chunk-pool.ts";
import type { TailDeps } from "../../inputs/task.ts";
import { openFilesLimit } from "../../runtime/open-files-limit.ts";
import { WrittenFiles } from "../../runtime/own-files/written-files.ts";
import { CheckpointStore, type CheckpointStoreOptions } from "../../state/checkpoints/checkpoint-store.ts";
import { readOnlyDisk } from "../../state/checkpoints/null-disk.ts";
import { dataPath } from "../../state/data-files.ts";

/** Task dependencies for a command without side effects. The caller must close the checkpoints. */
export async function dryRunDeps(
  parts: Pick<TailDeps, "ip" | "sink" | "logger"> &
    Pick<AgentConfig, "allow" | "networkMounts"> &
    Pick<CheckpointStoreOptions, "disk" | "folder"> & { readonly sinkName?: string },
): Promise<TailDeps> {
  const { ip, sink, logger, disk, folder } = parts;
  const clock = systemClock;
  const scans = new ScanQueue(new MountTable({ allowsNetwork: parts.networkMounts }));
  const checkpoints = await CheckpointStore.open({ folder, disk, clock, random: systemRandom, logger });
  const owners = new PathOwners(parts.sinkName, dataPath(dirname(folder), "podVolumes"));
  const openFilesMax = openFilesLimit(undefined).limit;
  const buffer = { folder: dataPath(dirname(folder), "diskBuffer"), bytesMax: 0, folders: scans.folders };
  return {
    ip,
    sink,
    checkpoints,
    owners,
    registry: new FileRegistry({ checkpoints, owners, openFilesMax, buffer, clock, logger }),
    chunks: new ChunkPool(),
    scans,
    allow: compileAllowList(parts.allow),
    clock,
    logger,
  };
}

/** An agent's state, as read from its data folder. */
export interface AgentOnDisk extends AsyncDisposable {
  /** The entries of the last good config that ship to the chosen sink. */
  readonly entries: readonly Entry[];
  /** Which list each entry comes from, and which entries are off. */
  readonly merged: MergedList;
  readonly variables: Variables;
  readonly deps: TailDeps;
}

/** Read-only, so the agent may be running. Returns undefined if it has never applied a collect config. */
export async function readAgent(
  config: AgentConfig,
  sinkName: string = DEFAULT_SINK,
): Promise<AgentOnDisk | undefined> {
  const { dataDir, allow, networkMounts } = config;
  const disk = readOnlyDisk;
  const lastGood = await lastGoodFile(disk, dataPath(dataDir, "lastGood")).read();
  if (lastGood === undefined) return undefined;
  const ip =
    (config.ip === "auto" ? (await identityFile({ disk, dataDir }).read())?.ip : undefined) ?? config.ip;
  const lists = savedLists(lastGood, prefixOfTemplate(config.store.key) ?? "");
  const { entries, merged } = readLists({ lists, refusal: undefined }, config, { ip, isLastGood: true });
  const folder = dataPath(configOfSink(config, sinkName).dataDir, "checkpoints");
  const deps = await dryRunDeps({
    ip,
    sink: NO_SINK,
    sinkName,
    logger: pino({ level: "silent" }),
    allow,
    networkMounts,
    disk,
    folder,
  });
  await followPaths(entries.filter(isFileEntry), deps);
  return {
    entries: entries.filter((entry) => shipsTo(entry, sinkName)),
    merged,
    variables: variablesOf(config, ip),
    deps: { ...deps, own: WrittenFiles.open(config, { isAgent: false }) },
    [Symbol.asyncDispose]: () => deps.checkpoints.close(),
  };
}

export const NO_SINK: TailDeps["sink"] = {
  deliver: () => Promise.reject(new Error("a dry run cannot deliver records")),
  topic: () => ({ kind: "ready", warnings: [] }),
};
