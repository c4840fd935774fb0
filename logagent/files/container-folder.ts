// What the kubelet leaves in /var/log/pods/POD/CONTAINER. It creates that directory just before the container (generateContainerConfig),
// and removes only the logs with the container (containerLogManager.Clean). The directory goes with the next garbage collection after
// the pod's deletion (evictPodLogsDirectories), which runs once a minute.

import { readdirSync } from "node:fs";
import { dirname } from "node:path";
import { unlessSystemError } from "../../base/errors.ts";
import { parsePodPath } from "./pod-path.ts";
import { statOf } from "./stat.ts";
import { msOf } from "./times.ts";

/** Times are milliseconds since the Unix epoch. */
export interface ContainerFolder {
  readonly names: readonly string[];
  readonly createdAtMs: number;
  /** When a name was last added or removed. */
  readonly changedAtMs: number;
}

/** Undefined if the directory is gone or unreadable. */
export function readContainerFolder(folder: string): ContainerFolder | undefined {
  // The stat comes first. Otherwise a log that is created in between would look like a removed one.
  const stats = statOf(folder);
  const names = stats && unlessSystemError(() => readdirSync(folder));
  if (stats === undefined || names === undefined) return undefined;
  // Without creation times, the pod's directory shows when its last container was added.
  const createdNs = stats.birthtimeNs || (statOf(dirname(folder)) ?? stats).mtimeNs;
  return { names, createdAtMs: msOf(createdNs), changedAtMs: msOf(stats.mtimeNs) };
}

/** The checkpoint of such a log has to stay, because an empty directory without one looks like that of a missed container. */
export function isInEmptyContainerFolder(logPath: string): boolean {
  return parsePodPath(logPath) !== undefined && readContainerFolder(dirname(logPath))?.names.length === 0;
}
