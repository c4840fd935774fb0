import { type BigIntStats, fstatSync, statSync } from "node:fs";

/** Files in procfs have no creation time (btime). */
const NEVER_BORN = "/proc/version";
/** The size of the cache of verified btimes. Files created together share a few kernel clock ticks. */
const TRUE_BIRTHS_MAX = 4_096;

const trueBirths = new Set<bigint>();

/** stat(2), or undefined if the path does not exist. `birthtimeNs` is 0n if the btime is unknown. */
export function statFile(path: string): BigIntStats | undefined {
  const stats = statSync(path, { bigint: true, throwIfNoEntry: false });
  return stats === undefined ? undefined : withoutFalseBirth(stats);
}

/** Like {@link statFile}, for a file descriptor. */
export function statOpenFile(fd: number): BigIntStats {
  return withoutFalseBirth(fstatSync(fd, { bigint: true }));
}

/**
 * If the kernel or a seccomp profile rejects statx, libuv falls back to stat and reports the ctime as the btime, which
 * then changes with every write. After the first rejection it does so for every file until the process exits, so a
 * btime on a procfs file reveals the fallback.
 */
function withoutFalseBirth(stats: BigIntStats): BigIntStats {
  // A fake btime always equals the ctime, so only that case needs the probe.
  if (stats.birthtimeNs !== stats.ctimeNs || trueBirths.has(stats.birthtimeNs)) return stats;
  if (trueBirths.size >= TRUE_BIRTHS_MAX) trueBirths.clear();
  if (areBirthsFalse()) stats.birthtimeNs = 0n;
  else trueBirths.add(stats.birthtimeNs);
  return stats;
}

function areBirthsFalse(): boolean {
  const unborn = statSync(NEVER_BORN, { bigint: true, throwIfNoEntry: false });
  return unborn !== undefined && unborn.birthtimeNs !== 0n;
}
