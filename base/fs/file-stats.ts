import { type BigIntStats, fstatSync, statSync } from "node:fs";
import { isMissing } from "../errors.ts";

/** Files in procfs have no creation time (btime). */
const FILE_WITHOUT_BTIME = "/proc/version";
/** The size of the cache of verified btimes. Files created together share a few kernel clock ticks. */
const VERIFIED_BTIMES_MAX = 4_096;

const verifiedBtimes = new Set<bigint>();

/** stat(2), or undefined if the path does not exist. `birthtimeNs` is 0n if the btime is unknown. */
export function statFile(path: string): BigIntStats | undefined {
  const stats = statSync(path, { bigint: true, throwIfNoEntry: false });
  return stats === undefined ? undefined : withoutFakeBtime(stats);
}

/** Like {@link statFile}, for a file descriptor. */
export function statOpenFile(fd: number): BigIntStats {
  return withoutFakeBtime(fstatSync(fd, { bigint: true }));
}

/**
 * If the kernel or a seccomp profile rejects statx, libuv falls back to stat and reports the ctime as the btime, which
 * then changes with every write. After the first rejection it does so for every file until the process exits, so a
 * btime on a procfs file reveals the fallback.
 */
function withoutFakeBtime(stats: BigIntStats): BigIntStats {
  // A fake btime always equals the ctime, so only that case needs the probe.
  if (stats.birthtimeNs !== stats.ctimeNs || verifiedBtimes.has(stats.birthtimeNs)) return stats;
  if (verifiedBtimes.size >= VERIFIED_BTIMES_MAX) verifiedBtimes.clear();
  if (isBtimeFaked()) stats.birthtimeNs = 0n;
  else verifiedBtimes.add(stats.birthtimeNs);
  return stats;
}

function isBtimeFaked(): boolean {
  const probe = statSync(FILE_WITHOUT_BTIME, { bigint: true, throwIfNoEntry: false });
  return probe !== undefined && probe.birthtimeNs !== 0n;
}

/** Unlike `existsSync`, this is also true if an error hides whether the path exists. */
export function mayExist(path: string): boolean {
  try {
    return statFile(path) !== undefined;
  } catch (error) {
    return !isMissing(error);
  }
}
