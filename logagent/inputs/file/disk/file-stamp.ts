import type { BigIntStats } from "node:fs";

/** A closed file needs no second look while these values stay the same. */
export type FileStamp = Pick<BigIntStats, "size" | "mtimeNs" | "ctimeNs" | "birthtimeNs">;

export function sameStamp(a: FileStamp, b: FileStamp): boolean {
  // One of the stamps may have no birth time.
  const isSameBirth = a.birthtimeNs === b.birthtimeNs || a.birthtimeNs === 0n || b.birthtimeNs === 0n;
  return a.size === b.size && a.mtimeNs === b.mtimeNs && a.ctimeNs === b.ctimeNs && isSameBirth;
}

/** The birth time of a file. Falls back to the modification time if the file system keeps no birth times. */
export function bornNs({ birthtimeNs, mtimeNs }: Pick<FileStamp, "birthtimeNs" | "mtimeNs">): bigint {
  return birthtimeNs === 0n ? mtimeNs : birthtimeNs;
}
