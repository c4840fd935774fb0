// process.constrainedMemory() returns the lower of the hard and the soft limit. But cgroup v1's soft limit, which is
// Docker's --memory-reservation, only sets the order of reclaim.

import { readFileSync } from "node:fs";
import { unlessSystemError } from "../../../base/errors.ts";

const ROOT = "/sys/fs/cgroup";

/** Infinity means that there is no such limit, or that this process can't see it. */
export interface CgroupLimits {
  /** The kernel kills the process at this size. */
  readonly hardBytes: number;
  /** cgroup v2's `memory.high`. The kernel throttles the process above this size. */
  readonly highBytes: number;
}

/** The memory limits of this process's cgroup. */
export function cgroupLimits(read = readIfPossible): CgroupLimits {
  const membership = read("/proc/self/cgroup") ?? "";
  const v1Path = /^\d+:(?:\w+,)*memory(?:,\w+)*:(.*)$/m.exec(membership)?.[1];
  const path = v1Path ?? /^0::(.*)$/m.exec(membership)?.[1] ?? "";
  // A container without a cgroup namespace sees the host's path, but has its own cgroup mounted as the root.
  const limit = (mount: string, file: string) =>
    Number(read(`${mount}${path}/${file}`) ?? read(`${mount}/${file}`)) || Number.POSITIVE_INFINITY;
  return v1Path === undefined
    ? { hardBytes: limit(ROOT, "memory.max"), highBytes: limit(ROOT, "memory.high") }
    : { hardBytes: limit(`${ROOT}/memory`, "memory.limit_in_bytes"), highBytes: Number.POSITIVE_INFINITY };
}

function readIfPossible(path: string): string | undefined {
  return unlessSystemError(() => readFileSync(path, "utf8"));
}
