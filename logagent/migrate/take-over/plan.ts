// Turns saved positions into the checkpoints that the agent would have if it had been the shipper.
import { dirname } from "node:path";
import type { Abortable } from "../../../base/async/abort.ts";
import { CodedError } from "../../../base/errors.ts";
import { isCompressedName } from "../../../base/patterns/rotated-names.ts";
import { counted, someOf } from "../../../base/text/format.ts";
import type { FileEntry } from "../../../conf/collect/entry.ts";
import { createdNs, KERNEL_TICK_MS, msOf } from "../../files/times.ts";
import { type Generation, listGenerations } from "../../inputs/file/generations.ts";
import { neverAtPathMs, SourceContext } from "../../inputs/file/public.ts";
import type { TailDeps } from "../../inputs/task.ts";
import { isIgnoredByAge } from "../../pipeline/rules/ignore-older.ts";
import { topicOfFile } from "../../pipeline/rules/path-variables.ts";
import { type Checkpoint, identityOf, type NewCheckpoint } from "../../state/checkpoints/checkpoint.ts";
import type { CheckpointStore } from "../../state/checkpoints/checkpoint-store.ts";
import { Contents } from "./contents.ts";
import { lastWriteMs } from "./copies.ts";
import { byAgeInLog, FileIndex } from "./file-index.ts";
import { Locator } from "./locate.ts";
import { atStart, type Match, matchFiles } from "./match.ts";
import { areOfDifferentFiles, type SavedPosition, type SavedState } from "./saved-state.ts";

/** Of two positions in one file, one that has not moved for this much longer belongs to an input that was removed. */
const ABANDONED_AFTER_MS = 3_600_000;
/** The longest text that all files of a log are expected to start with. */
const HEADER_BYTES_MAX = 64 * 1024;

export interface Plan {
  readonly entries: readonly EntryPlan[];
  /** The paths of the positions that belong to no entry. */
  readonly uncollected: readonly string[];
  /** Where lines may be lost or repeated. */
  readonly warnings: readonly string[];
}

export interface EntryPlan {
  readonly entry: FileEntry;
  readonly files: readonly Generation[];
  readonly checkpoints: readonly NewCheckpoint[];
  /** The agent ships every file that was written since. Undefined: the entry is not taken over, and its `from` applies. */
  readonly sinceMs: number | undefined;
}

interface Found extends Match {
  readonly position: SavedPosition;
  /** The position fits no other file. */
  readonly isUnique: boolean;
}

/**
 * Reads the log files, and changes nothing. Throws CodedError "EROTATED" if a file is rotated meanwhile, and "EUNREADABLE" if a
 * position may be in a file that cannot be opened.
 */
export async function makePlan(
  states: readonly SavedState[],
  { entries, deps, signal }: Abortable & { readonly entries: readonly FileEntry[]; readonly deps: TailDeps },
): Promise<Plan> {
  const positions = states.flatMap((state) => state.positions);
  const filesOf = new Map<FileEntry, readonly Generation[]>();
  for (const entry of entries)
    filesOf.set(entry, await listGenerations(new SourceContext(entry, deps), positions, { signal }));
  const contents = new Contents({ signal });
  const index = new FileIndex([...filesOf.values()].flat(), contents);
  const located = await locateAll(states, new Locator(index, contents), deps);
  const { oldestOf, savedAtMsOf, unresolvedLogs, uncollected, warnings } = located;
  const chosen = chooseMatches(located);

  const oldestMs = Math.min(...states.map(({ savedAtMs }) => savedAtMs));
  const plans: EntryPlan[] = [];
  for (const [entry, files] of filesOf) {
    // A state has no position for an entry whose files all came after it.
    const isAllNew = files.every(({ role, stats }) => role !== "live" || msOf(createdNs(stats)) > oldestMs);
    const sinceMs = savedAtMsOf.get(entry.path) ?? (isAllNew ? oldestMs : undefined);
    if (sinceMs === undefined) {
      plans.push({ entry, files, checkpoints: [], sinceMs });
      continue;
    }
    const unread = await index.withoutBackups(
      files.filter((file) => !chosen.has(file) && mayBeUnread(file, { index, oldestOf, sinceMs })),
    );
    const matches = [
      ...files.flatMap((file) => chosen.get(file) ?? []),
      ...(await matchesAt(0, unread, contents)),
    ];
    const checkpoints = [];
    for (const match of matches)
      checkpoints.push({ ...toCheckpoint(match, sinceMs), ...(await furthestOf(match, contents)) });
    plans.push({ entry, files, checkpoints, sinceMs });
  }

  const [moved] = contents.moved;
  if (moved !== undefined)
    throw new CodedError("EROTATED", `${moved.path} was rotated during the take-over. Run the command again`);
  for (const file of contents.refused)
    if (file.role !== "candidate" && (unresolvedLogs.has(file.logPath) || unresolvedLogs.has(undefined)))
      throw new CodedError(
        "EUNREADABLE",
        `A position may be in a file that is not readable. ${contents.failures.get(file)}`,
      );
  warnings.push(...contents.failures.values());
  return { entries: plans, uncollected, warnings };
}

/** Adds an entry's checkpoints. Once the entry counts as applied, `from: end` skips none of its files. */
export function applyPlan({ entry, checkpoints, sinceMs }: EntryPlan, store: CheckpointStore): void {
  for (const checkpoint of checkpoints) store.create(checkpoint);
  if (sinceMs !== undefined) store.markApplied(entry.path, Math.floor(sinceMs));
}

async function locateAll(states: readonly SavedState[], locator: Locator, { owners }: TailDeps) {
  const found: Found[] = [];
  /** By log path, the oldest file in which the shipper may have stopped. */
  const oldestOf = new Map<string, Generation>();
  /** By the path of each entry that has a position. */
  const savedAtMsOf = new Map<string, number>();
  const [uncollected, missing, warnings]: [string[], string[], string[]] = [[], [], []];
  /** The logs that have a position without a file. Undefined stands for any log. */
  const unresolvedLogs = new Set<string | undefined>();
  const nameless: SavedPosition[] = [];
  for (const { positions, savedAtMs } of states)
    for (const position of positions) {
      const { path, offset, isStale = false, updatedAtMs = savedAtMs } = position;
      // The agent does not continue in files that were compressed all along.
      if (path !== undefined && isCompressedName(path)) continue;
      const location = await locator.locate(position, savedAtMs);
      const files = "matches" in location ? location.matches.map((match) => match.file) : location.files;
      // An abandoned position counts only in the very file that the shipper read. A copy may fit by chance.
      const isInOriginal =
        location.result === "found" && location.matches.every(({ kind }) => kind === "original");
      if (!isStale || isInOriginal || savedAtMs - updatedAtMs < ABANDONED_AFTER_MS)
        for (const one of files)
          if (byAgeInLog(one, oldestOf.get(one.logPath) ?? one) <= 0) oldestOf.set(one.logPath, one);
      const file = location.result === "missing" ? location.logFile : files[0];
      const entry = file?.context.entry.path ?? owners.known(owners.ownerOf(path ?? "") ?? "");
      if (entry !== undefined)
        savedAtMsOf.set(entry, Math.min(savedAtMs, savedAtMsOf.get(entry) ?? savedAtMs));
      if (location.result === "missing" && !isStale) unresolvedLogs.add(file?.logPath ?? path);
      if (location.result === "inside-line")
        warnings.push(
          `Offset ${offset} is inside a line of ${file?.path}: the file was truncated, or the shipper has miscounted. It starts at 0, so lines may be repeated`,
        );
      if ("matches" in location)
        found.push(
          ...location.matches.map((match) => ({ ...match, position, isUnique: files.length === 1 })),
        );
      else if (location.result === "ambiguous")
        warnings.push(
          `Offset ${offset} is not used, because these files have the same fingerprint: ${someOf(location.files.map((one) => one.path))}`,
        );
      else if (isStale) continue;
      else if (entry !== undefined) missing.push(`${path ?? file?.logPath} at offset ${offset}`);
      else if (path !== undefined) uncollected.push(path);
      else nameless.push(position);
    }
  if (missing.length > 0)
    warnings.push(
      `No file fits ${counted(missing.length, "position")}: ${someOf(missing)}. If such a file was deleted or truncated, its lines after the offset are lost`,
    );
  const hashed = nameless.filter(({ fingerprint }) => fingerprint !== undefined).length;
  if (hashed > 0)
    warnings.push(
      `No file fits ${counted(hashed, "position")} without a path. The files were deleted, no entry matches them, or the fingerprint options differ from the shipper's`,
    );
  if (nameless.length > hashed)
    warnings.push(
      `No file fits ${counted(nameless.length - hashed, "position")} with only an inode. The files were compressed, deleted or truncated, or no entry matches them. An archive is shipped from its start if it is listed above, and otherwise not at all`,
    );
  return { found, oldestOf, savedAtMsOf, unresolvedLogs, uncollected, warnings };
}

/** Each file starts at the lowest position that may be its own. */
function chooseMatches({ found, oldestOf, warnings }: Awaited<ReturnType<typeof locateAll>>) {
  const chosen = new Map<Generation, Match>();
  for (const [file, inFile] of Map.groupBy(found, (one) => one.file)) {
    const used = inUse(inFile).sort((a, b) => a.offset - b.offset);
    const [lowest] = used;
    if (lowest === undefined) continue;
    const certain = used.filter(({ isUnique }) => isUnique).map(({ offset }) => offset);
    // If the positions all belong to other files, the oldest file was finished, but a later file may never have been read.
    chosen.set(file, certain.length > 0 || file === oldestOf.get(file.logPath) ? lowest : atStart(lowest));
    if (new Set(certain).size > 1)
      warnings.push(
        `${file.path} has several positions, from ${lowest.offset} to ${certain.at(-1)}. It starts at the lowest, so lines may be repeated`,
      );
  }
  return chosen;
}

/**
 * Whether a file without a position needs a checkpoint at 0. A shipper that is blocked, or between two scans, misses whole files,
 * and the agent searches only for files that were created after the stop.
 */
function mayBeUnread(
  file: Generation,
  {
    index,
    oldestOf,
    sinceMs,
  }: {
    readonly index: FileIndex;
    readonly oldestOf: ReadonlyMap<string, Generation>;
    readonly sinceMs: number;
  },
): boolean {
  const { entry, deps } = file.context;
  const mtimeMs = lastWriteMs(file);
  if (file.role === "live") return !isIgnoredByAge(entry, { mtimeMs, atMs: deps.clock.wallMs() });
  if (file.role === "candidate") return false;
  const stopMs = sinceMs - KERNEL_TICK_MS;
  if (mtimeMs >= stopMs) return true;
  const oldest = oldestOf.get(file.logPath);
  if (oldest !== undefined) return byAgeInLog(oldest, file) <= 0;
  // The last file from before the stop may still have been live then.
  const last = index
    .filesOf(file.logPath)
    .findLast((one) => one.role !== "candidate" && lastWriteMs(one) < stopMs);
  return file === last && msOf(file.stats.ctimeNs) >= stopMs;
}

/** The bytes before an offset may be only a header that every file has, so the agent also gets a hash of later bytes. */
async function furthestOf(
  { file, offset, size }: Match,
  contents: Contents,
): Promise<Pick<Checkpoint, "furthest">> {
  if (offset >= Math.min(size, HEADER_BYTES_MAX)) return {};
  const [later] = await matchesAt(Math.min(size, HEADER_BYTES_MAX), [file], contents);
  return later !== undefined && later.offset > offset
    ? { furthest: { to: later.offset, tail: later.tail } }
    : {};
}

function matchesAt(offset: number, files: readonly Generation[], contents: Contents): Promise<Match[]> {
  return matchFiles({ offset, existedAtMs: 0, mayBeInsideLine: true }, files, { kind: "original", contents });
}

/** Leaves out the positions in a file that newer positions have replaced. Several inputs may still read one file. */
function inUse(inFile: readonly Found[]): Found[] {
  const current = inFile.filter(({ position }) => position.isStale !== true);
  // If two files' positions have led to one archive, either may be the right one.
  const usable = inFile.filter(
    (one) =>
      current.includes(one) ||
      current.every(({ position }) => one.kind === "copy" && areOfDifferentFiles(position, one.position)),
  );
  const isAbandoned = ({ position }: Found) =>
    usable.some(
      (other) =>
        !areOfDifferentFiles(position, other.position) &&
        (other.position.updatedAtMs ?? 0) - (position.updatedAtMs ?? Infinity) >= ABANDONED_AFTER_MS,
    );
  return usable.filter((one) => !isAbandoned(one));
}

function toCheckpoint(
  { file, kind, offset, size, fingerprint, tail }: Match,
  savedAtMs: number,
): EntryPlan["checkpoints"][number] {
  const { path, logPath, stats, folder, context } = file;
  const checkpoint = {
    ...identityOf(stats),
    path: logPath,
    ...(folder !== dirname(logPath) && { folder }),
    entry: context.entry.path,
    topic: topicOfFile(context.entry, logPath),
    fingerprint,
    offset,
    tail,
    seen: Math.max(size, fingerprint.length),
    seenAtMs: Math.floor(savedAtMs),
    writtenAtMs: Math.ceil(msOf(stats.mtimeNs)),
  };
  if (file.role === "live") return checkpoint;
  if (isCompressedName(path)) return { ...checkpoint, isCompressed: true, leftAtMs: neverAtPathMs(stats) };
  if (kind === "copy")
    return { ...checkpoint, seenAtMs: Math.ceil(msOf(createdNs(stats))), leftAtMs: neverAtPathMs(stats) };
  return { ...checkpoint, leftAtMs: Math.floor(savedAtMs) };
}
