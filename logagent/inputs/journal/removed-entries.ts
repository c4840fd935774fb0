// An edit of the filters counts as removing one entry and adding another. The entries that a config adds
// continue where those that it removes have stopped. Waiting messages that none of them selects are a gap.
//
// A cursor file has `configured` until this module has accounted for its entry, so a change during a stop is handled too.

import { readdir } from "node:fs/promises";
import { join } from "node:path";
import type { Abortable } from "../../../base/async/abort.ts";
import { errorCode, errorMessage } from "../../../base/errors.ts";
import { nodeDisk as disk } from "../../../base/fs/node-disk.ts";
import type { JournalEntry } from "../../../conf/collect/inputs/journal.ts";
import { dataPath } from "../../state/data-files.ts";
import { type JournalProgress, type Owner, ownerOf, progressFile, progressPath } from "./checkpointer.ts";
import { parseCursor } from "./cursor.ts";
import { isCursorFileName, selectionKey } from "./cursor-file.ts";
import { ExportParser, fieldOf, type JournalRecord } from "./export-parser.ts";
import { FILTER_FIELDS, JournalFilter } from "./journal-filter.ts";
import { JournalScanner } from "./journal-scanner.ts";
import type { JournalDeps } from "./journal-task.ts";
import { followJournal } from "./journalctl.ts";
import { NO_LOSSES } from "./losses.ts";
import { startCursorOf, unreadFiles, wasRead } from "./position.ts";

/** A healthy task has not read the newest messages yet, and these are no backlog. */
const READ_WITHIN_MS = 2_000;
/** After this time, an unfinished search for waiting messages is a possible loss. */
const SEARCH_MS_MAX = 60_000;

export interface ConfigChange {
  /** The journal entries of the new config. */
  readonly entries: readonly JournalEntry[];
  /** Milliseconds since the Unix epoch. */
  readonly atMs: number;
  /** It is the first config of this run, so an entry may have been removed at any time since the last one. */
  readonly isFirst: boolean;
}

type Stored = Owner & JournalProgress;
type Removed = Stored & { readonly configured: NonNullable<Owner["configured"]> };
type Deps = Pick<JournalDeps, "config" | "allow" | "onMissing"> & Abortable;

/** Call this once the removed tasks have stopped, and before the added ones start. Throws if a cursor can't be written. */
export async function retireRemovedEntries(change: ConfigChange, deps: Deps): Promise<void> {
  const { dataDir } = deps.config;
  const write = (stored: Stored) => progressFile(disk, progressPath(dataDir, stored.entry)).write(stored);
  const cursors = await readCursors(dataDir);
  const isUnchanged = ({ path, journal }: JournalEntry) => {
    const filter = cursors.get(path)?.configured?.filter;
    return filter !== undefined && selectionKey(path, filter) === selectionKey(path, journal);
  };
  const kept = new Set(change.entries.filter(isUnchanged).map(({ path }) => path));
  const removed = cursors
    .values()
    .filter((one): one is Removed => one.configured !== undefined && !kept.has(one.entry));
  for (const [directory, ofJournal] of Map.groupBy(removed, (one) => one.directory)) {
    const added = change.entries.filter(
      ({ path, journal }) => journal.directory === directory && !kept.has(path),
    );
    for (const one of ofJournal)
      if (!one.configured.isFinished) await reportBacklog(one, added, change, deps);
    const earliest = ofJournal.reduce((a, b) => (timeOf(b) < timeOf(a) ? b : a));
    for (const entry of added.filter(({ path, from }) => from === "end" && !cursors.has(path)))
      await write({ ...earliest, ...ownerOf(entry), losses: NO_LOSSES });
    for (const one of ofJournal) await write({ ...one, configured: undefined });
  }
}

/** By entry. An entry's own task reports a cursor that it can't use. */
async function readCursors(dataDir: string): Promise<ReadonlyMap<string, Stored>> {
  const folder = dataPath(dataDir, "checkpoints");
  const cursors = new Map<string, Stored>();
  for (const name of (await readdir(folder).catch(unlessCoded)) ?? []) {
    if (!isCursorFileName(name)) continue;
    const stored = await progressFile(disk, join(folder, name)).read().catch(unlessCoded);
    if (stored !== undefined) cursors.set(stored.entry, stored);
  }
  return cursors;
}

async function reportBacklog(
  removed: Removed,
  added: readonly JournalEntry[],
  { entries, atMs, isFirst }: ConfigChange,
  deps: Deps,
): Promise<void> {
  const { entry, configured } = removed;
  // A named entry moves its cursor past the messages.
  const closesBy = entries.some(({ path }) => path === entry) ? undefined : "return";
  const lines = { entry, path: entry, topic: configured.topic, closesBy } as const;
  const possible = (why: string) =>
    ({ ...lines, fate: "possibly-lost", cause: `possible loss (${why})` }) as const;
  const before = new JournalFilter(configured.filter);
  const after = added.map(({ journal }) => new JournalFilter(journal));
  try {
    for await (const record of unreadMessages(removed, (atMs - READ_WITHIN_MS) * 1000, deps)) {
      if (!before.matches(record) || after.some((filter) => filter.matches(record))) continue;
      return deps.onMissing?.(
        isFirst
          ? possible("it has unread messages, and no entry selects them any more")
          : { ...lines, fate: "deselected", cause: "not shipped (no entry selects it any more)" },
      );
    }
  } catch (error) {
    deps.signal.throwIfAborted();
    deps.onMissing?.(
      possible(`the entry was removed, and its journal is unreadable: ${errorMessage(error)}`),
    );
  }
}

/** The messages after an entry's position, with only the fields of the filters. Throws if some may be unreadable. */
async function* unreadMessages(
  { directory: root, position }: Stored,
  untilUs: number,
  deps: Deps,
): AsyncGenerator<JournalRecord> {
  const signal = AbortSignal.any([deps.signal, AbortSignal.timeout(SEARCH_MS_MAX)]);
  // An entry that has never found its journal was a mistake.
  if (position === undefined) return;
  const { files, unreadable } = await new JournalScanner(root, deps.allow).scan();
  if (unreadable !== undefined) throw unreadable;
  for (const [directory, unread] of Map.groupBy(unreadFiles(position, files), (file) => file.directory)) {
    const following = { directory, cursor: startCursorOf(position, unread)?.text, fields: FILTER_FIELDS };
    const parser = new ExportParser();
    for await (const chunk of followJournal({ ...following, isOnce: true }, { signal }))
      for (const record of parser.push(chunk)) {
        const cursor = parseCursor(fieldOf(record, "__CURSOR") ?? "");
        if (cursor.timeUs < untilUs && !wasRead(position, cursor)) yield record;
      }
  }
}

function timeOf({ position }: Stored): number {
  return position?.last?.timeUs ?? 0;
}

function unlessCoded(error: unknown): undefined {
  if (errorCode(error) === undefined) throw error;
}
