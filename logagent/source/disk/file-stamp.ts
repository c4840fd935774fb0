import type { BigIntStats } from "node:fs";

/** What must be unchanged for a file that was let go to need no second look. */
export type FileStamp = Pick<BigIntStats, "size" | "mtimeNs" | "ctimeNs" | "birthtimeNs">;

export function sameStamp(a: FileStamp, b: FileStamp): boolean {
  // One of them may not know the birth.
  const isSameBirth = a.birthtimeNs === b.birthtimeNs || a.birthtimeNs === 0n || b.birthtimeNs === 0n;
  return a.size === b.size && a.mtimeNs === b.mtimeNs && a.ctimeNs === b.ctimeNs && isSameBirth;
}

/** When a file was born. Where births are not kept, its last write has to do. */
export function bornNs({ birthtimeNs, mtimeNs }: Pick<FileStamp, "birthtimeNs" | "mtimeNs">): bigint {
  return birthtimeNs === 0n ? mtimeNs : birthtimeNs;
}
