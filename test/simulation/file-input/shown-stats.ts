import type { BigIntStats, Stats } from "node:fs";
import { msOf, NS_PER_MS } from "../../../logagent/inputs/file/fs/times.ts";
import { IMAGE_BORN_NS } from "./file-operations.ts";
import type { Inode } from "./inode.ts";
import type { World } from "./world.ts";

/** Puts the world's numbers in place of the kernel's. Returns the file, if it is one of the world. */
export function showAsWorld(
  stats: BigIntStats | Stats,
  path: string | undefined,
  world: World,
): Inode | undefined {
  if (path !== undefined && stats.isDirectory())
    Object.assign(stats, {
      mtimeNs: world.changedNs(path),
      ctimeNs: 0n,
      ctimeMs: 0n,
      birthtimeNs: IMAGE_BORN_NS + 1n,
    });
  const inode = world.byRealIno(BigInt(stats.ino));
  if (inode !== undefined) show(stats, inode);
  return inode;
}

function show(stats: BigIntStats | Stats, inode: Inode): void {
  const { ino, birthNs, mtimeNs, ctimeNs } = inode;
  if (typeof stats.ino === "bigint") {
    Object.assign(stats, { ino, birthtimeNs: birthNs, mtimeNs, ctimeNs, mtimeMs: mtimeNs / NS_PER_MS });
  } else {
    Object.assign(stats, {
      ino: Number(ino),
      mtimeMs: msOf(mtimeNs),
      ctimeMs: msOf(ctimeNs),
    });
  }
}
