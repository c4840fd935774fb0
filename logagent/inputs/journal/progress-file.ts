import { join } from "node:path";
import { CodedError, errorMessage } from "../../../base/errors.ts";
import type { Disk } from "../../../base/fs/disk.ts";
import { cursorFile, cursorFileName, type StoredCursor } from "../../state/checkpoints/cursor-file.ts";
import { dataPath } from "../../state/data-files.ts";
import type { JournalLosses } from "../../state/losses/journald-losses.ts";
import type { VersionedFile } from "../../state/versioned-file.ts";
import { parseCursor } from "./cursor.ts";
import type { JournalPosition } from "./position.ts";

/** A task's checkpoint. Position and losses are written atomically, so a crash can't drop or double-count a loss. */
export interface JournalProgress {
  /** Undefined until a journal file could be read. */
  readonly position: JournalPosition | undefined;
  /** With `"from": "end"` on a journal that was unreadable at first, entries older than this are skipped. Otherwise 0. */
  readonly notBeforeUs: number;
  readonly losses: JournalLosses;
}

/** Identifies the task that a checkpoint belongs to. */
export type Owner = Pick<StoredCursor, "entry" | "directory">;

export function progressPath(dataDir: string, entry: string): string {
  return join(dataPath(dataDir, "checkpoints"), cursorFileName(entry));
}

/** The folder must exist before a write. */
export function progressFile(disk: Disk, path: string): VersionedFile<Owner & JournalProgress> {
  const file = cursorFile(disk, path);
  return {
    path,
    async read() {
      const stored = await file.read();
      try {
        return stored && decoded(stored);
      } catch (error) {
        throw new CodedError("EDAMAGED", `Cannot use ${path}: ${errorMessage(error)}`, { cause: error });
      }
    },
    write: (content) => file.write(encoded(content)),
  };
}

function encoded({ position, ...rest }: Owner & JournalProgress): StoredCursor {
  if (position === undefined) return rest;
  const { last, abandoned } = position;
  const at = last && new Date(last.timeUs / 1000).toISOString();
  const earlier = [...position.lastBySeqnumId.values()].map(({ text }) => text);
  return {
    ...rest,
    place: {
      cursor: last?.text,
      at,
      earlier,
      history: Object.fromEntries(position.initialTails),
      givenUp: abandoned,
    },
  };
}

function decoded({ place, ...rest }: StoredCursor): Owner & JournalProgress {
  if (place === undefined) return { ...rest, position: undefined };
  const last = place.cursor === undefined ? undefined : parseCursor(place.cursor);
  const lastBySeqnumId = new Map(place.earlier.map(parseCursor).map((cursor) => [cursor.seqnumId, cursor]));
  return {
    ...rest,
    position: {
      last,
      lastBySeqnumId,
      initialTails: new Map(Object.entries(place.history)),
      abandoned: place.givenUp,
    },
  };
}
