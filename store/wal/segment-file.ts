import type { Disk, DiskFile } from "../../base/fs/disk.ts";
import type { Random } from "../../base/random.ts";
import { encodeSegmentHeader, type SegmentHeader } from "./segment.ts";

/** An open file at the temporary path `from`, to become the segment `path` in `folder`. */
export interface NewSegment {
  readonly file: DiskFile;
  readonly from: string;
  readonly path: string;
  readonly folder: string;
}

/**
 * Durably writes a segment's header and renames the file into place. The rename comes last, so a segment never has a
 * torn header.
 */
export async function publishSegment(disk: Disk, segment: NewSegment, header: SegmentHeader): Promise<void> {
  await segment.file.write([encodeSegmentHeader(header)], 0);
  await segment.file.sync();
  await disk.rename(segment.from, segment.path);
  await disk.syncFolder(segment.folder);
}

export function newSalt(random: Random): number {
  return Math.floor(random.next() * 2 ** 32);
}
