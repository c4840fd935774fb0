import { z } from "zod";
import type { Disk } from "../../../base/fs/disk.ts";
import { type VersionedFile, versionedFile } from "../../../base/versioned-file.ts";

const VERSION = 1;

const count = z.int().min(0);
const bigintString = z.codec(z.string().regex(/^-?\d+$/), z.bigint(), { decode: BigInt, encode: String });
const bytesHash = z.object({ length: count, hash: z.string() });
const snapshotSchema = z
  .object({
    path: z.string(),
    /** With symlinks resolved. */
    folder: z.string(),
    dev: bigintString,
    ino: bigintString,
    birthtimeNs: bigintString,
    fingerprint: bytesHash,
    offset: count,
    tail: bytesHash,
    seen: count,
    seenAtMs: z.number(),
    writtenAtMs: z.number(),
  })
  .refine(({ seen, offset }) => seen >= offset);
const beginningSchema = z.object({
  /** The `path` of the config entry. */
  entry: z.string(),
  atMs: z.number(),
  keys: z.array(z.string()),
  files: z.array(snapshotSchema),
});
const contentSchema = z.object({ beginnings: z.array(beginningSchema) });

/** A file at the time of the snapshot. The fields are those of its checkpoint. */
export type FileSnapshot = z.output<typeof snapshotSchema>;
export type StoredBeginning = z.output<typeof beginningSchema>;

/** See docs/file-formats.md. */
export function beginningsFile(disk: Disk, path: string): VersionedFile<z.output<typeof contentSchema>> {
  return versionedFile({
    disk,
    path,
    version: VERSION,
    parse: (value) => contentSchema.parse(value),
    asJson: (content) => contentSchema.encode(content),
  });
}
