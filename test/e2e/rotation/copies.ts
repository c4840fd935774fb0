import { closeSync, fstatSync, openSync, readdirSync, readSync } from "node:fs";
import path from "node:path";
import type { DurableFile, LoggedCopy } from "./restartable-agent.ts";
import type { WrittenContent } from "./written-log.ts";

/** The gzip trailer ends with ISIZE, the uncompressed size (RFC 1952). */
const GZIP_SIZE_BYTES = 4;

/** Maps `inode:btime` to the uncompressed size, for every file under a folder. */
export function sizesIn(folder: string): ReadonlyMap<string, number> {
  const entries = readdirSync(folder, { recursive: true, withFileTypes: true });
  const files = entries.filter((entry) => entry.isFile());
  return new Map(files.map(({ parentPath, name }) => sizeOf(path.join(parentPath, name))));
}

function sizeOf(file: string): readonly [string, number] {
  const fd = openSync(file, "r");
  try {
    const { ino, birthtimeNs, size } = fstatSync(fd, { bigint: true });
    const identity = `${ino}:${birthtimeNs}`;
    if (!file.endsWith(".gz")) return [identity, Number(size)];
    const end = Buffer.alloc(GZIP_SIZE_BYTES);
    readSync(fd, end, 0, GZIP_SIZE_BYTES, Number(size) - GZIP_SIZE_BYTES);
    return [identity, end.readUInt32LE()];
  } finally {
    closeSync(fd);
  }
}

/**
 * For a copytruncate log, maps the ID of each content that the agent read from a copy to the copy's size. The copy may
 * have been compressed since. The size that the agent reports is then accepted if a file of exactly that size exists.
 */
export function copiesOf(
  contents: readonly WrittenContent[],
  agent: { readonly files: readonly Omit<DurableFile, "offset">[]; readonly reported: readonly LoggedCopy[] },
  sizes: ReadonlyMap<string, number>,
): ReadonlyMap<string, number> {
  const own = new Set(contents.map(({ ino, birthtimeNs }) => `${ino}:${birthtimeNs}`));
  const copies = new Map<string, number>();
  for (const { id, ino, birthtimeNs, seen } of agent.files) {
    if (!own.has(`${ino}:${birthtimeNs}`)) copies.set(id, sizes.get(`${ino}:${birthtimeNs}`) ?? seen);
  }
  for (const { file, bytes } of agent.reported) copies.set(file, bytes);
  const present = new Set(sizes.values());
  return new Map(copies.entries().filter(([, bytes]) => present.has(bytes)));
}
