import { readFileSync } from "node:fs";
import { DESCRIPTORS_SPARED, OPEN_FILES_DEFAULT_MAX } from "../../conf/agent/config.ts";

/** Assumed if RLIMIT_NOFILE can't be read. */
const DESCRIPTORS_UNKNOWN = 1_024;

export interface OpenFilesLimit {
  /** How many log files may be open at once. */
  readonly limit: number;
  /** Set if `openFilesMax` is more than the process may open. */
  readonly warning: string | undefined;
}

/** Combines `openFilesMax` with the process's descriptor limit. */
export function openFilesLimit(
  configured: number | undefined,
  descriptors: number = descriptorsOfProcess(),
): OpenFilesLimit {
  const most = Math.max(1, Math.floor(descriptors / 2), descriptors - DESCRIPTORS_SPARED);
  const wanted = configured ?? OPEN_FILES_DEFAULT_MAX;
  if (configured === undefined || configured <= most)
    return { limit: Math.min(wanted, most), warning: undefined };
  const warning = `Cannot keep openFilesMax (${configured}) files open: the process is limited to ${descriptors} file descriptors (ulimit -n, LimitNOFILE=), so the agent keeps at most ${most} files open`;
  return { limit: most, warning };
}

/** Parses the soft limit of open files from `/proc/PID/limits`. */
export function softLimitIn(limits: string): number | undefined {
  const [, soft] = /^Max open files\s+(\d+|unlimited)\s/m.exec(limits) ?? [];
  if (soft === undefined) return undefined;
  return soft === "unlimited" ? Number.MAX_SAFE_INTEGER : Number(soft);
}

/** The soft RLIMIT_NOFILE of this process. */
export function descriptorsOfProcess(): number {
  try {
    return softLimitIn(readFileSync("/proc/self/limits", "latin1")) ?? DESCRIPTORS_UNKNOWN;
  } catch {
    return DESCRIPTORS_UNKNOWN;
  }
}
