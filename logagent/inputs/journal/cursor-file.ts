import { createHash } from "node:crypto";
import { z } from "zod";
import type { Disk } from "../../../base/fs/disk.ts";
import { type VersionedFile, versionedFile } from "../../../base/fs/versioned-file.ts";
import { type Journal, journalField } from "../../../conf/collect/inputs/journal.ts";

const VERSION = 1;

const count = z.int().min(0);
const cursor = z.string();
const storedSchema = z.object({
  /** The `path` of the config entry. */
  entry: z.string(),
  directory: z.string().optional(),
  /** Absent before 0.6.0. */
  lastRun: z
    .object({
      topic: z.string(),
      filter: journalField,
      /** `behind`: it has left messages that it had read. `final`: a final stop or `--once` has drained it. Absent after any other end. */
      stop: z.enum(["behind", "final"]).optional(),
      /** Set once its removal is accounted for. */
      removedAtMs: z.number().optional(),
    })
    .optional()
    .catch(undefined),
  place: z
    .object({
      cursor: cursor.optional(),
      /** Timestamp of the journal entry at the cursor. Informational only. */
      at: z.string().optional(),
      /** Absent before 0.6.0. */
      sameTimeBefore: count.optional(),
      earlier: z.array(cursor),
      history: z.record(z.string(), count),
      givenUp: z.array(z.string()).readonly(),
    })
    .optional(),
  notBeforeUs: count,
  unfinished: z.array(z.string()).readonly().optional(),
  shipped: z.record(z.string(), cursor).optional(),
  losses: z.object({
    entries: count,
    unknown: count,
    records: z
      .array(z.object({ entries: count.optional(), reason: z.string(), noticedAtMs: z.number() }))
      .readonly(),
  }),
});

/** An entry's position in the systemd journal, and its losses. The journal input defines the fields of `place`. */
export type StoredCursor = z.output<typeof storedSchema>;

/** Equal for two versions of an entry that select the same messages. */
export function selectionKey(entry: string, { units, identifiers, priority, directory }: Journal): string {
  return JSON.stringify([entry, units, identifiers, priority, directory]);
}

/** Stored next to the checkpoint file. Agents without a journal input ignore it. */
export function cursorFileName(entry: string): string {
  return `cursor-${createHash("sha256").update(entry).digest("hex").slice(0, 32)}.json`;
}

export function isCursorFileName(name: string): boolean {
  return /^cursor-[0-9a-f]{32}\.json$/.test(name);
}

export function cursorFile(disk: Disk, path: string): VersionedFile<StoredCursor> {
  return versionedFile({ disk, path, version: VERSION, parse: (value) => storedSchema.parse(value) });
}
