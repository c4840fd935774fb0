// Which volumes the pods of this node have, and under which folder each is linked. These functions do no I/O.
import { hash } from "node:crypto";
import { compileGlob, mayMatchBelow } from "../../../../base/patterns/glob.ts";
import { compileSelector } from "../../../../conf/collect/label-selector.ts";
import { PERSISTENT_PREFIX } from "../../../../conf/collect/pod-volumes.ts";
import { type PodPath, splitLogId } from "../../../files/pod-path.ts";
import type { OwnerConfig } from "../discovery/owners.ts";
import type { CachedPod } from "../metadata/pod-cache.ts";
import type { Mount } from "../metadata/pod-storage.ts";
import type { StreamOffset } from "../task/file-settings.ts";

/** One pod's mount of a volume. */
export interface PodMount extends Mount {
  readonly cached: CachedPod;
  readonly namespace: string;
  readonly pod: string;
  /** The name of the pod's directory in the kubelet's. */
  readonly uid: string;
  /** The name of the volume's directory there. Undefined until a claim's persistent volume is known. */
  readonly volume: string | undefined;
  /** The folder of its link. Pods that mount the same part of a persistent volume share it, so their files keep their paths. */
  readonly folder: string | undefined;
}

/** The agent asks only for the claims of selected pods. Another pod with the same claim shares their folder. */
export function mountsOf(pods: readonly CachedPod[]): readonly PodMount[] {
  const known = new Map(
    pods.flatMap(({ pod, claims = {} }) =>
      Object.entries(claims).map(
        ([claim, volume]) => [`${splitLogId(pod.logId).namespace}/${claim}`, volume] as const,
      ),
    ),
  );
  return pods.flatMap((cached) => {
    const { logId, storage } = cached.pod;
    const { namespace, pod, uid } = splitLogId(logId);
    return (storage?.mounts ?? []).map((mount, index) => {
      const { kind, name, path, subPath } = mount;
      const isClaim = kind === "claim" || kind === "ephemeral";
      const volume = isClaim ? new Map(Object.entries(cached.claims ?? {})).get(name) : name;
      const shared = volume ?? known.get(`${namespace}/${name}`);
      const part = hash("sha256", JSON.stringify([namespace, path, subPath])).slice(0, 8);
      const folder =
        kind === "claim" ? shared && `${PERSISTENT_PREFIX}${shared}_${part}` : `${logId}_${index}`;
      return { ...mount, cached, namespace, pod, uid, volume, folder };
    });
  });
}

/** The pod that wrote the byte at this offset and has exited since, with the offset where its bytes end. */
export function earlierWriter(
  mounts: readonly PodMount[],
  { id, offset }: StreamOffset,
): { readonly mount: PodMount; readonly until: number } | undefined {
  return mounts
    .map((mount) => ({ mount, until: mount.cached.ends?.[id] ?? 0 }))
    .filter(({ until }) => until > offset)
    .sort((a, b) => a.until - b.until)[0];
}

/**
 * The mounts of the pods whose name is in a file's path, below the mount path. The longest name wins, because `web-2.log` also has
 * the name `web`. `path` is as the container sees it.
 */
export function namedIn(
  path: string,
  mounts: readonly PodMount[],
  wasSelected: (mount: PodMount) => boolean,
): readonly PodMount[] {
  // An unselected pod's files are not shipped, so it must not take `app.log` just because it is named `app`.
  const distinct = mounts.filter((mount) => mount.pod.includes("-") || wasSelected(mount));
  const named = distinct.filter(({ pod, path: mountPath }) =>
    new RegExp(`[/_.-]${pod.replaceAll(".", "\\.")}(?![a-z0-9])`, "i").test(path.slice(mountPath.length)),
  );
  const longest = Math.max(...named.map(({ pod }) => pod.length));
  return named.filter(({ pod }) => pod.length === longest);
}

/** What an entry reads. */
export interface Selection {
  selectsPod(cached: CachedPod): boolean;
  /** Whether the entry's glob may match a file in a volume that is mounted at this path. */
  reaches(mountPath: string): boolean;
}

export function selectionOf({ path, kubernetes }: OwnerConfig): Selection {
  const globs = compileGlob(path);
  const hasLabels = compileSelector(kubernetes?.selector ?? "") ?? (() => true);
  return {
    selectsPod: ({ pod: { logId, labels } }) =>
      kubernetes?.namespaces?.includes(splitLogId(logId).namespace) !== false && hasLabels(labels),
    reaches: (mountPath) => globs.some((glob) => mayMatchBelow(glob, mountPath)),
  };
}

/** The container instance that is writing to a mount. */
export function podPathOf({ cached: { pod }, namespace, pod: name, container }: PodMount): PodPath {
  const restartCount = new Map(Object.entries(pod.statuses ?? {})).get(container)?.restartCount ?? 0;
  return {
    namespace,
    pod: name,
    logId: pod.logId,
    container,
    restartCount,
    instance: `${container}/${restartCount}`,
  };
}
