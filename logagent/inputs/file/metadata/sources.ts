// The entry point of this folder, which is loaded only for an entry with `kubernetes` or `docker`.

import process from "node:process";
import { nodeDisk } from "../../../../base/fs/node-disk.ts";
import { apiClient } from "../../../../base/kubernetes/api-client.ts";
import { systemRandom } from "../../../../base/random.ts";
import { nodeNameOf } from "../../../../conf/agent/cloud-variables.ts";
import type { AgentConfig } from "../../../../conf/agent/config.ts";
import { dataPath } from "../../../state/data-files.ts";
import type { SourceContext } from "../task/context.ts";
import type { MetadataSource } from "../task/file-settings.ts";
import { DockerPodSource } from "./docker-pod-source.ts";
import { DockerSource } from "./docker-source.ts";
import { PodCache, type PodCacheOptions } from "./pod-cache.ts";
import { PodSource } from "./pod-source.ts";

/** An agent has one cache for all its entries. */
export function openPodCache(
  deps: Pick<PodCacheOptions, "checkpoints" | "clock" | "logger" | "standbyPods"> &
    Partial<Pick<PodCacheOptions, "disk">>,
  config: AgentConfig,
): Promise<PodCache> {
  const { checkpoints, clock, logger, standbyPods, disk = nodeDisk } = deps;
  const { kubernetes, dataDir } = config;
  return PodCache.open({
    client: apiClient(kubernetes, process.env),
    nodeName: nodeNameOf(config),
    keepsStorage: kubernetes.kubeletDir !== undefined,
    disk,
    standbyPods,
    path: dataPath(dataDir, "pods"),
    random: systemRandom,
    checkpoints,
    clock,
    logger,
  });
}

export function openMetadataSource(context: SourceContext, cache?: PodCache): MetadataSource {
  const { entry, deps } = context;
  const { kubernetes } = entry;
  if (kubernetes === undefined) return new DockerSource(context);
  const openPods = () => new PodSource(entry, kubernetes, { cache, clock: deps.clock });
  return entry.docker ? new DockerPodSource(new DockerSource(context), openPods) : openPods();
}
