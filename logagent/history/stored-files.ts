/** Finds an entry's files on disk, including rotated and compressed ones, and gives each the ID that its records have. */
import { hash } from "node:crypto";
import { fstatSync } from "node:fs";
import { dirname } from "node:path";
import type { Abortable } from "../../base/async/abort.ts";
import { CodedError } from "../../base/errors.ts";
import { activePathsOf, withLowerCounters, withoutInnerCounter } from "../../base/patterns/rotated-names.ts";
import { excludedPaths } from "../../conf/collect/excluded-paths.ts";
import { beginsWithHash, FINGERPRINT_BYTES, hashBefore, holdsBefore } from "../files/hash.ts";
import { mayRenumber } from "../files/mounts.ts";
import { bytesAt } from "../files/probe.ts";
import { statOf } from "../files/stat.ts";
import { hasMtimeOf, isArchive, msOf } from "../files/times.ts";
import { writtenSize } from "../files/zero-padding.ts";
import { type Generation, listGenerations, OpenGeneration } from "../inputs/file/generations.ts";
import { foreignStreamsOf, type SourceContext } from "../inputs/file/public.ts";
import { hasFilters, protectsText } from "../pipeline/rules/selection.ts";
import type { SinkRuntime } from "../runtime/sink-runtime.ts";
import {
  type Checkpoint,
  hasSeenPastHeader,
  type IdRange,
  isDetached,
  isDone,
  isUnreadCompressed,
  type StreamId,
  stableKeyOf,
} from "../state/checkpoints/checkpoint.ts";
import { idRangesOf } from "../state/checkpoints/stream-ids.ts";

/** Enough to find a timestamp after a banner. */
const HEAD_BYTES = 64 * 1024;
/** A listing is repeated this often while rotation renames its files. */
const LISTINGS_MAX = 5;

type Files = Pick<SinkRuntime, "scanned" | "checkpoints">;

/** A listed file, and the checkpoints of its log. */
export interface Candidate extends Generation {
  readonly checkpoints: readonly Checkpoint[];
  /** All files of the same listing. */
  readonly listing: readonly Generation[];
}

/** An open file. For an archive, the descriptor is that of a temporary file with its content. */
export interface StoredFile extends Disposable, IdRange {
  /** The ranges of all its file IDs, which together cover the file. The fields of {@link IdRange} are those of one of them. */
  readonly idRanges: readonly IdRange[];
  /** The `path` header. */
  readonly logPath: string;
  readonly fd: number;
  readonly size: number;
  readonly mtimeMs: number;
  /** The file may still grow, so an unterminated last line is not complete. */
  readonly isLive: boolean;
  /** It was copied before its original's last write, so it too may end within a line. */
  readonly isShortCopy?: boolean;
  readonly context: SourceContext;
  /** Where it was listed, and its checkpoint if it has one. */
  readonly source?: { readonly candidate: Candidate; readonly checkpoint: Checkpoint | undefined };
  /** Call this before a read. See {@link OpenGeneration.checkOpen}. */
  checkOpen(): void;
  /** Call this after a read. Throws CodedError "EMOVED" if the file has been truncated or rewritten since it was opened. */
  checkUnchanged(): void;
}

/** The files that may belong to the logs whose paths are wanted. Only the `logPath` of an open file is certain. */
export async function listCandidates(
  context: SourceContext,
  isWanted: (logPath: string) => boolean,
  options: Abortable,
): Promise<readonly Candidate[]> {
  const { checkpoints } = context.deps;
  // An unread archive may yet turn out to hold another checkpoint's stream.
  const isOwn = (one: Checkpoint) =>
    entryOfLog(one, context) === context.entry.path && !isUnreadCompressed(one);
  const paths = new Set(Array.from(checkpoints.ofEntry(context.entry.path), ({ path }) => path));
  const known = [...paths]
    .filter(isWanted)
    .flatMap((path) => [...checkpoints.ofPath(path)])
    .filter(isOwn);
  // A glob such as `app.log*` may have first matched a file under its rotated name, which is then its checkpoint's path.
  const byLog = new Map<string, Checkpoint[]>();
  for (const checkpoint of known)
    for (const log of [checkpoint.path, ...activePathsOf(checkpoint.path)])
      byLog.getOrInsertComputed(log, () => []).push(checkpoint);
  const byPath = Map.groupBy(known, ({ path }) => path);
  const generations = await listGenerations(context, known, { ...options, includesShared: true });
  const listing = generations.map(withLogOfCheckpoint);
  return listing.flatMap((file) => {
    if (isOfOtherLog(file)) return [];
    const own = checkpoints.find(file.stats).filter(isOwn);
    const ofLog = [...file.possibleLogs].flatMap((log) => [
      ...(byLog.get(log) ?? []),
      ...[...withLowerCounters(log), ...activePathsOf(log)].flatMap((path) => byPath.get(path) ?? []),
    ]);
    const mayBeWanted =
      own[0] === undefined ? isWanted(file.logPath) || ofLog.length > 0 : isWanted(own[0].path);
    return mayBeWanted ? { ...file, checkpoints: [...own, ...ofLog], listing } : [];
  });
}

/** A glob such as `*.log` lists `app.1.log` as a live log, but its checkpoint may show that it was `app.log`. */
function withLogOfCheckpoint(file: Generation): Generation {
  const { logPath, possibleLogs, stats, context } = file;
  if (file.role !== "live" || possibleLogs.size === 1) return file;
  const paths = context.deps.checkpoints.find(stats).map(({ path }) => path);
  const log = paths.find((path) => possibleLogs.has(path));
  return log === undefined || paths.includes(logPath) ? file : { ...file, logPath: log, role: "rotated" };
}

/**
 * A catch-all entry takes over an earlier entry's log in an old release. The file is still listed with that log, and gets its topic and rules,
 * unless the catch-all may have hidden some of its text.
 */
function entryOfLog(
  { entry, path }: Checkpoint,
  { deps: { owners, checkpoints, scanned } }: SourceContext,
): string {
  const owner = owners.known(owners.ownerOf(path) ?? entry) ?? entry;
  const rules = owner === entry ? undefined : scanned?.get(entry)?.entry;
  if (rules === undefined || protectsText(rules) || hasFilters(rules) || !owners.matchesAnyAlias(entry, path))
    return entry;
  return Iterator.from(checkpoints.ofPath(path)).some((one) => one.entry === owner) ? owner : entry;
}

/** Whether the entry of another log lists the file. */
function isOfOtherLog(file: Generation): boolean {
  const { context, stats } = file;
  const { registry, owners } = context.deps;
  // No search needs the archive of a stream that was read to its end, so its checkpoint may not name it.
  const isOfFile = (one: Checkpoint) =>
    isFileOf(one, file) || (isArchive(file) && one.seen > 0 && hasMtimeOf(stats, one));
  const found = [...foreignStreamsOf(file, context), ...registry.checkpointsOf(stats)].findLast(isOfFile);
  return (
    found !== undefined &&
    !context.matches(found.path) &&
    entryOfLog(found, context) === owners.ownerOf(found.path)
  );
}

/** The start of a file's content. Throws like {@link openStored}. */
export async function readHead(candidate: Candidate, options: Abortable): Promise<Buffer> {
  using file = OpenGeneration.open(candidate);
  return await file.head(HEAD_BYTES, options);
}

/** Whether a file starts like that of one of the checkpoints. Unlike opening it, this is cheap for an archive too. */
export async function startsLike(
  candidate: Candidate,
  checkpoints: readonly Checkpoint[],
  options: Abortable,
): Promise<boolean> {
  if (checkpoints.length === 0) return false;
  const head = await readHead(candidate, options);
  return checkpoints.some(({ fingerprint }) => beginsWithHash(head, fingerprint));
}

/**
 * Undefined if the file is not known to belong to the entry. Throws CodedError "EMOVED" if it was renamed or deleted
 * since it was listed, "EUNREADABLE" if it is damaged or not allowed, and disk errors.
 */
export async function openStored(candidate: Candidate, options: Abortable): Promise<StoredFile | undefined> {
  using files = new DisposableStack();
  const { context, role } = candidate;
  const generation = files.use(OpenGeneration.open(candidate));
  const { fd, isArchive: isDecompressed } = await generation.content(options);
  const { size: fileSize, mtimeMs } = fstatSync(fd);
  const size = writtenSize(fd, fileSize);
  const [head, tail] = [hashBefore(fd, Math.min(size, FINGERPRINT_BYTES)), hashBefore(fd, size)];
  const checkpoint = checkpointOf(candidate, { fd, size });
  if (checkpoint === undefined && !isOfEntryByName(candidate)) return undefined;
  const opened = files.move();
  const idRanges = checkpoint === undefined ? [derivedRange(candidate, fd)] : coveringRanges(checkpoint);
  const last = idRanges.findLast(({ from }) => from < size) ?? idRanges[0]!;
  const isCopy = checkpoint?.copyOf !== undefined && last.id !== checkpoint.id;
  return {
    ...last,
    idRanges,
    logPath: checkpoint?.path ?? candidate.logPath,
    fd,
    size,
    mtimeMs,
    isLive: role === "live" && !isDecompressed,
    isShortCopy: isCopy || (checkpoint?.offset ?? 0) > size,
    context,
    source: { candidate, checkpoint },
    checkOpen: () => generation.checkOpen(),
    checkUnchanged() {
      generation.checkOpen();
      if (holdsBefore(fd, head, head.length) && holdsBefore(fd, tail, size) && fstatSync(fd).size >= size)
        return;
      throw new CodedError("EMOVED", `${candidate.path} was truncated while it was read`);
    },
    [Symbol.dispose]: () => opened.dispose(),
  };
}

/** Whether only its name or place links the file to its log, and nothing says that it is another's. */
export function isAmbiguous({ path, role, context }: Candidate): boolean {
  return (
    role === "candidate" && !context.isForeign(path) && excludedPaths(context.patterns)?.has(path) !== true
  );
}

function isOfEntryByName({ path, logPath, role, context }: Candidate): boolean {
  if (role === "candidate" || excludedPaths(context.patterns)?.has(path) === true) return false;
  // A log's entry looks into a subdirectory only while the log exists.
  const isListedBy = (log: string) => dirname(log) === dirname(path) || statOf(log) !== undefined;
  const logs = context.deps.owners.logsBehindCatchAll(path).filter(isListedBy);
  return logs.length > 0 ? logs.includes(logPath) : !context.isForeign(path);
}

/** The context of the running entry that ships the log at this path. */
export function contextOf(
  contexts: ReadonlyMap<string, SourceContext>,
  path: string,
): SourceContext | undefined {
  return contexts.values().find((one) => one.matches(path));
}

/** A file ID, and the `path` header of its records. */
interface SentFile {
  readonly id: string;
  readonly path: string;
}

/** The context of the running entry that now ships a file. The config may have come to match its log under another path. */
export function contextOfFile(
  { scanned, checkpoints }: Files,
  { id, path }: SentFile,
): SourceContext | undefined {
  const now = checkpoints.everNamed(id);
  return contextOf(scanned, now?.path ?? path) ?? (now && scanned.get(now.entry));
}

/** Opens the file that has this ID, wherever it is now. Undefined if no running entry has it on disk. A copy can lack its end. */
export async function findStored(
  files: Files,
  wanted: SentFile,
  options: Abortable,
): Promise<StoredFile | undefined> {
  const context = contextOfFile(files, wanted);
  if (context === undefined) return undefined;
  const { checkpoints } = files;
  const hasId = (one: Checkpoint) => idRangesOf(one).some(({ id }) => id === wanted.id);
  const withId = [...checkpoints.ofEntry(context.entry.path)].filter(hasId);
  const checkpoint = checkpoints.everNamed(wanted.id) ?? withId[0];
  if (checkpoint === undefined) return undefined;
  const paths = new Set([checkpoint, ...withId].map(({ path }) => path));
  // A file that is renamed during a listing can be missing from it, so the first miss proves nothing.
  for (let listings = 1, misses = 0; misses < 2 && listings <= LISTINGS_MAX; listings += 1) {
    const candidates = await listCandidates(context, (path) => paths.has(path), options);
    const rankOf = (one: Candidate) => (isFileOf(checkpoint, one) ? -1 : mtimeDistanceMs(checkpoint, one));
    let isComplete = true;
    for (const candidate of candidates.toSorted((a, b) => rankOf(a) - rankOf(b))) {
      try {
        if (!(await startsLike(candidate, [checkpoint], options))) continue;
        const file = await openStored(candidate, options);
        const range = file?.idRanges.find(({ id }) => id === wanted.id);
        if (file !== undefined && range !== undefined) return { ...file, ...range, logPath: checkpoint.path };
        file?.[Symbol.dispose]();
      } catch (error) {
        if (!(error instanceof CodedError)) throw error;
        isComplete &&= error.code !== "EMOVED";
      }
    }
    if (isComplete) misses += 1;
  }
  return undefined;
}

/** The checkpoint whose bytes the file has. A copy must have more in common with it than a banner. */
function checkpointOf(
  candidate: Candidate,
  { fd, size }: { readonly fd: number; readonly size: number },
): Checkpoint | undefined {
  const fitting = candidate.checkpoints.filter(
    ({ fingerprint, tail, offset, archiveKey }) =>
      holdsBefore(fd, fingerprint, fingerprint.length) &&
      // An archive lacks the lines that were written after it was made.
      (offset <= size ? holdsBefore(fd, tail, offset) : archiveKey === stableKeyOf(candidate.stats)),
  );
  const isCopy = (one: Checkpoint) =>
    one.fingerprint.length > 0 && (hasSeenPastHeader(one) || one.seen === size || hasMovedTo(one, candidate));
  // A job may write the same lines every night. Then only the modification times tell its logs apart.
  const distanceMs = (one: Checkpoint) => mtimeDistanceMs(one, candidate);
  return (
    fitting.find((one) => isFileOf(one, candidate)) ??
    fitting.filter(isCopy).sort((a, b) => b.offset - a.offset || distanceMs(a) - distanceMs(b))[0]
  );
}

function mtimeDistanceMs({ writtenAtMs = 0 }: Checkpoint, { stats }: Generation): number {
  return Math.abs(writtenAtMs - msOf(stats.mtimeNs));
}

/** Whether a rotation or a copy-up that the task has not seen yet has moved the stream to this file, which has the stream's known bytes. */
function hasMovedTo(checkpoint: Checkpoint, { path, role, stats, listing, context }: Candidate): boolean {
  const { writtenAtMs, archiveKey, fingerprint, tail, offset } = checkpoint;
  const mount = role === "live" ? context.deps.scans.mounts.mountOf(checkpoint.path) : undefined;
  const mayBeCopiedUp = mount !== undefined && mayRenumber(mount, checkpoint) && !isDetached(checkpoint);
  if (role !== "rotated" && withoutInnerCounter(path) !== checkpoint.path && !mayBeCopiedUp) return false;
  // A finished file may have got a late line, but not after the task has seen it go.
  const isSettled = archiveKey !== undefined || (isDone(checkpoint) && checkpoint.presence !== "present");
  if (isSettled) return false;
  // An older file of the log may start with the same banner.
  if (writtenAtMs === undefined || Math.ceil(msOf(stats.mtimeNs)) < writtenAtMs) return false;
  const original = listing.find((file) => isFileOf(checkpoint, file));
  if (original === undefined) return true;
  const hasStream = (fd: number) =>
    holdsBefore(fd, fingerprint, fingerprint.length) && holdsBefore(fd, tail, offset);
  return context.peek(original, ({ fd }) => hasStream(fd)) === false;
}

function isFileOf(checkpoint: Checkpoint, { stats }: Generation): boolean {
  const key = stableKeyOf(stats);
  return checkpoint.archiveKey === key || (!isDetached(checkpoint) && stableKeyOf(checkpoint) === key);
}

/** The first ID also stands for the bytes that `from: end` has passed over, and the last one for those that are not shipped yet. */
function coveringRanges(checkpoint: Checkpoint): readonly IdRange[] {
  return idRangesOf(checkpoint).map((range, index, all) => ({
    ...range,
    from: all[index - 1]?.to ?? 0,
    to: index === all.length - 1 ? Number.POSITIVE_INFINITY : range.to,
  }));
}

/** For a file that the agent has never shipped. The ID is the same in every replay, even after a compression. */
function derivedRange({ context, logPath, stats }: Candidate, fd: number): IdRange {
  const name = JSON.stringify([context.deps.ip, logPath, Math.floor(msOf(stats.mtimeNs) / 1000)]);
  const digest = hash("sha256", Buffer.concat([Buffer.from(name), bytesAt(fd, 0, FINGERPRINT_BYTES)]));
  const id = BigInt(`0x${digest.slice(0, 18)}`)
    .toString(36)
    .padStart(14, "0");
  return { id, stream: id as StreamId, from: 0, to: Number.POSITIVE_INFINITY };
}
