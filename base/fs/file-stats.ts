import { type BigIntStats, fstatSync, statSync } from "node:fs";

/** The kernel makes it up, so it has no birth. */
const NEVER_BORN = "/proc/version";
/** So many births are remembered as true. Files that are made together share a few ticks of the kernel's clock. */
const TRUE_BIRTHS_MAX = 4_096;

const trueBirths = new Set<bigint>();

/**
 * What the kernel says of a file; undefined: nothing is there. Of a file whose birth is not known `birthtimeNs` is 0n. Throws what
 * `stat` throws.
 */
export function statFile(path: string): BigIntStats | undefined {
  const stats = statSync(path, { bigint: true, throwIfNoEntry: false });
  return stats === undefined ? undefined : withoutFalseBirth(stats);
}

/** As {@link statFile}, of an open one. */
export function statOpenFile(fd: number): BigIntStats {
  return withoutFalseBirth(fstatSync(fd, { bigint: true }));
}

/**
 * Where a kernel, or the seccomp profile of a container, refuses the call statx, libuv asks by stat, which knows no births, and gives
 * the change time in their place. That moves with each write. It begins with the first refusal, whatever file that is about, and
 * lasts as long as the process: all births are false from then on, also that of a file that cannot have one.
 */
function withoutFalseBirth(stats: BigIntStats): BigIntStats {
  // A real birth is earlier, but for a file that was not touched since then: only of these it has to be asked.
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
