import { createHash } from "node:crypto";
import { z } from "zod";
import type { Disk } from "../../../base/fs/disk.ts";
import { type VersionedFile, versionedFile } from "../../../base/versioned-file.ts";

const VERSION = 1;

const count = z.int().min(0);
const cursor = z.string();
const storedSchema = z.object({
  /** The path of the entry. */
  entry: z.string(),
  directory: z.string().optional(),
  place: z
    .object({
      cursor: cursor.optional(),
      /** When the entry at the cursor was written. It is there for people. */
      at: z.string().optional(),
      earlier: z.array(cursor),
      history: z.record(z.string(), count),
      givenUp: z.array(z.string()).readonly(),
    })
    .optional(),
  notBeforeUs: count,
  losses: z.object({
    entries: count,
    unknown: count,
    records: z
      .array(z.object({ entries: count.optional(), reason: z.string(), noticedAtMs: z.number() }))
      .readonly(),
  }),
});

/** How far an entry has shipped the systemd journal, and what it has lost. journal/place.ts says what the fields of the place mean. */
export type StoredCursor = z.output<typeof storedSchema>;

/** The file lies beside the checkpoints of files. An agent that knows no journal leaves it alone. */
export function cursorFileName(entry: string): string {
  return `cursor-${createHash("sha256").update(entry).digest("hex").slice(0, 32)}.json`;
}

export function isCursorFileName(name: string): boolean {
  return /^cursor-[0-9a-f]{32}\.json$/.test(name);
}

export function cursorFile(disk: Disk, path: string): VersionedFile<StoredCursor> {
  return versionedFile({ disk, path, version: VERSION, parse: (value) => storedSchema.parse(value) });
}
