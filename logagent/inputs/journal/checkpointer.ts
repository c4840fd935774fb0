import { dirname, join } from "node:path";
import { type Clock, sleepUnlessAborted } from "../../../base/async/clock.ts";
import { CodedError, errorCode, errorMessage } from "../../../base/errors.ts";
import type { Disk } from "../../../base/fs/disk.ts";
import type { VersionedFile } from "../../../base/fs/versioned-file.ts";
import type { Logger } from "../../../base/log/logger.ts";
import type { JournalEntry } from "../../../conf/collect/inputs/journal.ts";
import { problem } from "../../../conf/diagnostics/problems.ts";
import { dataPath } from "../../state/data-files.ts";
import type { Problems } from "../shared/problems.ts";
import { parseCursor } from "./cursor.ts";
import { cursorFile, cursorFileName, type StoredCursor } from "./cursor-file.ts";
import { type JournalLosses, NO_LOSSES } from "./losses.ts";
import type { JournalPosition } from "./position.ts";

/** A task's checkpoint. Position and losses are written atomically, so a crash can't drop or double-count a loss. */
export interface JournalProgress {
  /** Undefined until a journal file could be read. */
  readonly position: JournalPosition | undefined;
  /** With `"from": "end"` on a journal that was unreadable at first, entries older than this are skipped. Otherwise 0. */
  readonly notBeforeUs: number;
  readonly losses: JournalLosses;
  /** The streams whose last line was shipped without its end. */
  readonly unfinished?: readonly string[] | undefined;
  /** With `multiline`, by writer: the cursor of its last shipped line, if that is after the position. */
  readonly shipped?: Readonly<Record<string, string>> | undefined;
}

export type PositionedProgress = JournalProgress & { readonly position: JournalPosition };

/** Identifies the task that a checkpoint belongs to. */
export type Owner = Pick<StoredCursor, "entry" | "directory" | "lastRun">;
type Stop = NonNullable<Owner["lastRun"]>["stop"];

export function ownerOf({ path, topic, journal }: JournalEntry, stop?: Stop): Owner {
  return { entry: path, directory: journal.directory, lastRun: { topic, filter: journal, stop } };
}

/** Entries acknowledged since the last write are duplicated after a crash. */
const WRITE_EVERY_MS = 1_000;
/** While all entries are filtered out, a checkpoint only saves rereading them. */
const QUIET_WRITE_EVERY_MS = 30_000;

interface CheckpointerDeps {
  readonly dataDir: string;
  readonly entry: JournalEntry;
  readonly disk: Disk;
  readonly clock: Clock;
  readonly logger: Logger;
  readonly problems: Problems;
}

/** Persists the acknowledged progress of one task. */
export class JournalCheckpointer {
  readonly #deps: CheckpointerDeps;
  readonly #file: VersionedFile<Owner & JournalProgress>;
  #acked: JournalProgress | undefined;
  #written: JournalProgress | undefined;
  #dueMs = Number.POSITIVE_INFINITY;
  #writing: Promise<unknown> = Promise.resolve();
  #wake = Promise.withResolvers<void>();

  constructor(deps: CheckpointerDeps) {
    this.#deps = deps;
    this.#file = progressFile(deps.disk, progressPath(deps.dataDir, deps.entry.path));
  }

  /** Returns undefined if there is no checkpoint for this journal. Throws if it is unreadable or from a newer agent. */
  async read(): Promise<JournalProgress | undefined> {
    try {
      const found = await this.#file.read();
      return found?.directory === this.#deps.entry.journal.directory ? found : undefined;
    } catch (error) {
      if (errorCode(error) !== "EDAMAGED") throw error;
      this.#deps.logger.error(
        { reason: errorMessage(error) },
        "cursor is damaged; the journal is sent again from its beginning",
      );
      return { position: undefined, notBeforeUs: 0, losses: NO_LOSSES };
    }
  }

  /** Sets the acknowledged progress. It is urgent if it covers newly shipped records, or begins a run. */
  update(progress: JournalProgress, options: { readonly isUrgent: boolean }): void {
    const isUrgent = options.isUrgent || progress.losses !== this.#acked?.losses;
    const dueMs = this.#deps.clock.monotonicMs() + (isUrgent ? 0 : QUIET_WRITE_EVERY_MS);
    this.#acked = progress;
    this.#dueMs = Math.min(this.#dueMs, dueMs);
    this.#wake.resolve();
  }

  /** Writes updates periodically until the signal is aborted. Has no timer while there are none. */
  async run(signal: AbortSignal): Promise<void> {
    const { clock } = this.#deps;
    signal.addEventListener("abort", () => this.#wake.resolve(), { once: true });
    while (!signal.aborted) {
      if (this.#acked === this.#written) await this.#wake.promise;
      this.#wake = Promise.withResolvers();
      if (clock.monotonicMs() >= this.#dueMs) await this.write();
      await sleepUnlessAborted(clock, WRITE_EVERY_MS, { signal });
    }
  }

  /** Writes the latest progress now. On failure, reports a problem and resolves with false. */
  write(stop?: Stop): Promise<boolean> {
    const written = this.#writing.then(() => this.#write(stop));
    this.#writing = written;
    return written;
  }

  async #write(stop: Stop): Promise<boolean> {
    const { disk, entry, problems } = this.#deps;
    const progress = this.#acked;
    if (progress === undefined || (progress === this.#written && stop === undefined)) return true;
    this.#dueMs = Number.POSITIVE_INFINITY;
    try {
      if (this.#written === undefined) await disk.makeFolder(dirname(this.#file.path));
      await this.#file.write({ ...progress, ...ownerOf(entry, stop) });
    } catch (error) {
      this.#dueMs = 0;
      problems.set(
        "cursor",
        problem("journal-cursor-not-written", { path: this.#file.path, reason: errorMessage(error) }),
      );
      return false;
    }
    this.#written = progress;
    problems.clear("cursor");
    return true;
  }
}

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
  const { last, sameTimeBefore, abandoned } = position;
  const at = last && new Date(last.timeUs / 1000).toISOString();
  const earlier = [...position.lastBySeqnumId.values()].map(({ text }) => text);
  return {
    ...rest,
    place: {
      cursor: last?.text,
      at,
      sameTimeBefore,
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
      sameTimeBefore: place.sameTimeBefore ?? 0,
      lastBySeqnumId,
      initialTails: new Map(Object.entries(place.history)),
      abandoned: place.givenUp,
    },
  };
}
