import type { BigIntStats, Stats } from "node:fs";
import { IMAGE_BTIME_NS, type Inode } from "./inode.ts";
import type { World } from "./world.ts";

const NS_PER_MS = 1_000_000n;

/** Replaces the kernel's inode number and times with the simulated ones. Returns the file, if it is a simulated one. */
export function showAsWorld(
  stats: BigIntStats | Stats,
  path: string | undefined,
  world: World,
): Inode | undefined {
  if (path !== undefined && stats.isDirectory())
    Object.assign(stats, {
      mtimeNs: world.folderMtimeNs(path),
      ctimeNs: 0n,
      ctimeMs: 0n,
      birthtimeNs: IMAGE_BTIME_NS + 1n,
      ...(world.hasLargeFolders && { size: 1_000_000n }),
    });
  const inode = world.byRealIno(BigInt(stats.ino));
  if (inode !== undefined) show(stats, inode);
  return inode;
}

function show(stats: BigIntStats | Stats, { ino, btimeNs, atimeNs = 0n, mtimeNs, ctimeNs }: Inode): void {
  if (typeof stats.ino === "bigint")
    Object.assign(stats, { ino, birthtimeNs: btimeNs, mtimeNs, ctimeNs, mtimeMs: mtimeNs / NS_PER_MS });
  else
    Object.assign(stats, {
      ino: Number(ino),
      atimeMs: msOf(atimeNs),
      mtimeMs: msOf(mtimeNs),
      ctimeMs: msOf(ctimeNs),
    });
}

/** Rounds as Node does for `Stats.mtimeMs`. */
function msOf(ns: bigint): number {
  return Number(ns / 1_000_000_000n) * 1000 + Number(ns % 1_000_000_000n) / 1e6;
}
