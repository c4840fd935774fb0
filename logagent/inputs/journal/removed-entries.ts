// An edit of an entry's filters counts as removing one entry and adding another. An added entry with `from: end` continues where
// a removed one with its topic has stopped. An entry that moves here from another sink continues at that sink's cursor. Waiting
// messages that no added entry will ship are a gap.
//
// The cursor files say which entries have run last, so a change during a stop is handled too.

import { readdir } from "node:fs/promises";
import { join } from "node:path";
import type { Abortable } from "../../../base/async/abort.ts";
import { errorCode, errorMessage } from "../../../base/errors.ts";
import { nodeDisk as disk } from "../../../base/fs/node-disk.ts";
import type { JournalEntry } from "../../../conf/collect/inputs/journal.ts";
import { shipsTo } from "../../../conf/collect/sink-names.ts";
import { dataPath } from "../../state/data-files.ts";
import type { TaskDeps } from "../task.ts";
import { type JournalProgress, type Owner, ownerOf, progressFile, progressPath } from "./checkpointer.ts";
import { parseCursor } from "./cursor.ts";
import { isCursorFileName, selectionKey } from "./cursor-file.ts";
import { ExportParser, fieldOf } from "./export-parser.ts";
import { FILTER_FIELDS, JournalFilter } from "./journal-filter.ts";
import { JournalScanner } from "./journal-scanner.ts";
import type { JournalDeps } from "./journal-task.ts";
import { followJournal } from "./journalctl.ts";
import { NO_LOSSES } from "./losses.ts";
import { startCursorOf, unreadFiles, wasRead } from "./position.ts";
import type { ParsedEntry } from "./seek.ts";

/** A task that keeps up has not read the newest messages yet, and these are no backlog. */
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
type Removed = Stored & { readonly lastRun: NonNullable<Owner["lastRun"]> };
type Deps = Pick<JournalDeps, "config" | "allow" | "onMissing"> & Pick<TaskDeps, "otherSinks"> & Abortable;

interface Added {
  readonly entry: JournalEntry;
  /** Its own cursor, or an inherited one. Undefined if it starts at `from`. */
  readonly start: Stored | undefined;
}

/**
 * Call this once the removed tasks have stopped, and before the added ones start. Returns the inherited cursors by entry. If a file
 * can't be written, the next change or run repeats the rest. Rejects with the signal's reason.
 */
export async function handOverCursors(
  change: ConfigChange,
  deps: Deps,
): Promise<ReadonlyMap<string, Stored>> {
  const { dataDir } = deps.config;
  const cursors = await readCursors(dataDir);
  const { removed, added } = compare(change.entries, cursors, await cursorsInFormerSinks(change, deps));
  for (const one of removed) await reportBacklog(one, added, change, deps);
  const inherited = added.flatMap(({ entry, start }) =>
    start === cursors.get(entry.path) ? [] : (start ?? []),
  );
  const retired = removed.map((one) => ({ ...one, lastRun: { removedAtMs: change.atMs, ...one.lastRun } }));
  try {
    for (const one of [...inherited, ...retired])
      await progressFile(disk, progressPath(dataDir, one.entry)).write(one);
  } catch (error) {
    // The tasks report a failing data disk.
    unlessCoded(error);
  }
  return new Map(inherited.map((one) => [one.entry, one]));
}

/** `removed` also has an earlier removal of an entry that is back with other filters. */
function compare(
  entries: readonly JournalEntry[],
  cursors: ReadonlyMap<string, Stored>,
  inFormerSinks: ReadonlyMap<string, readonly Stored[]>,
): { readonly removed: readonly Removed[]; readonly added: readonly Added[] } {
  const byPath = new Map(entries.map((entry) => [entry.path, entry]));
  const selectsAlike = ({ path, journal }: JournalEntry, lastRun: Owner["lastRun"]) =>
    lastRun !== undefined && selectionKey(path, lastRun.filter) === selectionKey(path, journal);
  const removed = [...cursors.values()].filter((one): one is Removed => {
    const entry = byPath.get(one.entry);
    if (one.lastRun === undefined) return false;
    return entry === undefined ? one.lastRun.removedAtMs === undefined : !selectsAlike(entry, one.lastRun);
  });
  const predecessors = removed.filter(({ lastRun }) => lastRun.removedAtMs === undefined).sort(byPosition);
  const added = entries.flatMap((entry) => {
    const own = cursors.get(entry.path);
    if (selectsAlike(entry, own?.lastRun) && own?.lastRun?.removedAtMs === undefined) return [];
    if (own !== undefined || entry.from !== "end") return { entry, start: own };
    const start = [
      ...predecessors.filter(({ lastRun }) => lastRun.topic === entry.topic),
      ...(inFormerSinks.get(entry.path) ?? []),
    ].find(({ directory }) => directory === entry.journal.directory);
    return { entry, start: start && { ...start, ...ownerOf(entry), losses: NO_LOSSES } };
  });
  return { removed, added };
}

function byPosition(a: Stored, b: Stored): number {
  return (a.position?.last?.timeUs ?? 0) - (b.position?.last?.timeUs ?? 0);
}

/** By entry: the cursors of those that have left all other sinks in which they have one. The furthest comes first. */
async function cursorsInFormerSinks(
  { entries }: ConfigChange,
  deps: Deps,
): Promise<ReadonlyMap<string, readonly Stored[]>> {
  const sinks = await Promise.all(
    (deps.otherSinks?.() ?? []).map(async ({ name, config }) => ({
      name,
      cursors: await readCursors(config.dataDir),
    })),
  );
  const left = entries.flatMap((entry) => {
    const earlier = sinks.filter(({ cursors }) => cursors.has(entry.path));
    if (earlier.some(({ name }) => shipsTo(entry, name))) return [];
    return earlier.flatMap(({ cursors }) => cursors.get(entry.path) ?? []);
  });
  return Map.groupBy(left.sort(byPosition).reverse(), ({ entry }) => entry);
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
  added: readonly Added[],
  { atMs, isFirst }: ConfigChange,
  deps: Deps,
): Promise<void> {
  const { entry: path, directory, lastRun } = removed;
  if (lastRun.stop === "final") return;
  // An entry that has kept its name moves its cursor past the messages.
  const closesBy = added.some(({ entry }) => entry.path === path) ? undefined : "return";
  const report = (fate: "deselected" | "possibly-lost", cause: string) =>
    deps.onMissing?.({ entry: path, path, topic: lastRun.topic, closesBy, fate, cause });
  const untilMs = (lastRun.removedAtMs ?? atMs) - (lastRun.stop === "behind" ? 0 : READ_WITHIN_MS);
  const filter = new JournalFilter(lastRun.filter);
  const takers = added.filter(({ entry }) => entry.journal.directory === directory).map(willShip);
  try {
    for await (const message of unreadMessages(removed, untilMs * 1000, deps)) {
      if (!filter.matches(message.record) || takers.some((takes) => takes(message))) continue;
      return isFirst && lastRun.stop !== "behind"
        ? report(
            "possibly-lost",
            "possible loss (it has unread messages, and no entry selects them any more)",
          )
        : report("deselected", "not shipped (no entry selects it any more)");
    }
  } catch (error) {
    deps.signal.throwIfAborted();
    report(
      "possibly-lost",
      `possible loss (the entry was removed, and its journal is unreadable: ${errorMessage(error)})`,
    );
  }
}

function willShip({ entry, start }: Added): (message: Omit<ParsedEntry, "isCopy">) => boolean {
  const filter = new JournalFilter(entry.journal);
  const position = start?.position;
  return ({ record, cursor }) =>
    filter.matches(record) && (position === undefined ? entry.from !== "end" : !wasRead(position, cursor));
}

/** The messages after an entry's position, with only the fields of the filters. Throws if some may be unreadable. */
async function* unreadMessages(
  { directory: root, position }: Stored,
  untilUs: number,
  deps: Deps,
): AsyncGenerator<Omit<ParsedEntry, "isCopy">> {
  // An entry that has never found its journal was a mistake.
  if (position === undefined) return;
  const signal = AbortSignal.any([deps.signal, AbortSignal.timeout(SEARCH_MS_MAX)]);
  const { files, unreadable } = await new JournalScanner(root, deps.allow).scan();
  if (unreadable !== undefined) throw unreadable;
  for (const [directory, unread] of Map.groupBy(unreadFiles(position, files), (file) => file.directory)) {
    const following = { directory, cursor: startCursorOf(position, unread)?.text, fields: FILTER_FIELDS };
    const parser = new ExportParser();
    for await (const chunk of followJournal({ ...following, isOnce: true }, { signal })) {
      const messages = parser
        .push(chunk)
        .map((record) => ({ record, cursor: parseCursor(fieldOf(record, "__CURSOR") ?? "") }));
      yield* messages.filter(({ cursor }) => cursor.timeUs < untilUs && !wasRead(position, cursor));
      if (messages.length > 0 && messages.every(({ cursor }) => cursor.timeUs >= untilUs)) break;
    }
  }
}

function unlessCoded(error: unknown): undefined {
  if (errorCode(error) === undefined) throw error;
}
