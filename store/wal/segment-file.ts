import type { Disk, DiskFile } from "../../base/fs/disk.ts";
import type { Random } from "../../base/random.ts";
import { encodeSegmentHeader, type SegmentHeader } from "./segment-header.ts";

/** An open file at the temporary path `from`, to become the segment `path` in `folder`. */
export interface SegmentPlace {
  readonly file: DiskFile;
  readonly from: string;
  readonly path: string;
  readonly folder: string;
}

/**
 * Durably writes a segment's header and renames the file into place. The rename comes last, so a segment never has a
 * torn header.
 */
export async function placeSegment(disk: Disk, place: SegmentPlace, header: SegmentHeader): Promise<void> {
  await place.file.write([encodeSegmentHeader(header)], 0);
  await place.file.sync();
  await disk.rename(place.from, place.path);
  await disk.syncFolder(place.folder);
}

export function newSalt(random: Random): number {
  return Math.floor(random.next() * 2 ** 32);
}
