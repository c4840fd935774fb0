import type { BigIntStats } from "node:fs";
import { errorCode } from "../../../base/errors.ts";
import { statOpenFile } from "../../../base/file-stats.ts";
import { Slice } from "../../../base/slice.ts";
import { foldersOf } from "../../checkpoint/gone-records.ts";
import {
  type CheckpointRecord,
  type FileIdentity,
  identityOf,
  keyOf,
  lastingKeyOf,
} from "../../checkpoint/record.ts";
import type { SourceContext } from "../context/source-context.ts";
import { peek } from "../disk/open-file.ts";
import { mayRenumber } from "../disk/renumbering.ts";
import { statOf } from "../disk/stat-of.ts";
import type { HeldFiles } from "../held/held-files.ts";
import type { TailedFile } from "../held/tailed-file.ts";
import { holdsFurthest, holdsShipped } from "../identity/file-hash.ts";
import { isSameFile, isWrittenSince } from "../identity/same-file.ts";
import { fileKeyOf } from "../lanes/sighting.ts";
import { FolderView } from "./folder-view.ts";
import type { Present } from "./pattern-files.ts";

interface Options {
  readonly signal: AbortSignal;
}

/**
 * Gives the records of an entry the identity that their files have by now: overlayfs copies a file when it is written first, some mounts
 * make up numbers, births come and go with the kernel, and a volume may have been copied. What comes after it, and asks whose file this
 * is, or whether one is gone, goes by identity alone. Rejects with the signal's reason.
 */
export async function renewIdentities(
  present: ReadonlyMap<string, Present>,
  held: HeldFiles,
  options: Options,
): Promise<void> {
  const { context } = held;
  for (const file of held.files.values())
    if (!file.isUnpacked && !present.has(file.key)) renewHeld(file, held);
  const news = newsIn(present, held, context);
  // A search looks also for files that no pattern finds: the first one comes before any file is held.
  if (news.size === 0 && held.files.size > 0) return;
  const records = missing(present, held, context);
  const isKnown = ({ paths: [path = ""] }: Present) => !news.has(path);
  const areAllNew = news.size > 0 && held.files.size === 0 && ![...present.values()].some(isKnown);
  const isCopied = areAllNew && (await renewCopies(records, context, options));
  const slice = new Slice(context.deps.clock);
  for (const record of records) {
    if (slice.isOver) await slice.giveTurn(options);
    const identity = await newIdentityOf(record, news, { context, isCopied });
    options.signal.throwIfAborted();
    if (identity !== undefined) renew(record, identity, context);
  }
}

/**
 * After a volume was copied to another one, or to another machine, all files are new, also those that were rotated. Who copies it keeps
 * the times, so a file with the size of a record's is looked into, whatever its name. True: there is such a copy, so others that
 * have grown since then may be copies as well.
 */
async function renewCopies(
  records: readonly CheckpointRecord[],
  context: SourceContext,
  options: Options,
): Promise<boolean> {
  const { checkpoints, clock } = context.deps;
  const bySize = new Map<string, ReadonlyMap<number, readonly string[]>>();
  const slice = new Slice(clock);
  let isCopied = false;
  for (const record of records) {
    for (const folder of record.seen === 0 ? [] : foldersOf(record)) {
      if (slice.isOver) await slice.giveTurn(options);
      const files = bySize.get(folder) ?? (await newFilesBySize(folder, context));
      bySize.set(folder, files);
      const identities = (files.get(record.seen) ?? []).map((path) => identityIfSame(path, record, context));
      const identity = identities.find((one) => one !== undefined && checkpoints.find(one).length === 0);
      if (identity === undefined || (await new FolderView(context).locate(record)) !== "gone") continue;
      renew(record, identity, context);
      isCopied = true;
      break;
    }
  }
  return isCopied;
}

/** The paths of files in a folder that no record is about. */
async function newFilesBySize(
  folder: string,
  { deps }: SourceContext,
): Promise<ReadonlyMap<number, readonly string[]>> {
  const { files } = await deps.scans.folders.look(folder);
  const paths = [...files]
    .filter(([ino, file]) => deps.checkpoints.find({ ...file, ino }).length === 0)
    .map(([, { path }]) => path);
  return Map.groupBy(paths, (path) => Number(statOf(path)?.size ?? -1n));
}

/** The kernel says of the open file itself who it is now. */
function renewHeld(file: TailedFile, { lanes, context }: HeldFiles): void {
  const identity = identityNow(file.fd);
  if (identity === undefined || lanes.get(fileKeyOf(identity))?.isHeld === true) return;
  const { claims } = context.deps;
  if (claims.isHeldByOther(identity, context)) return;
  claims.release(keyOf(file.recordOnDisk), context);
  claims.take(identity, context);
  lanes.rekey(file.generation, fileKeyOf(identity));
  renew(file.recordOnDisk, identity, context);
}

function identityNow(fd: number): FileIdentity | undefined {
  try {
    return identityOf(statOpenFile(fd));
  } catch (error) {
    // Its next look says what is the matter.
    if (errorCode(error) !== undefined) return undefined;
    throw error;
  }
}

/** By path, the files that no record is about, as far as identities tell. */
function newsIn(
  present: ReadonlyMap<string, Present>,
  held: HeldFiles,
  { deps }: SourceContext,
): ReadonlyMap<string, BigIntStats> {
  const news = new Map<string, BigIntStats>();
  for (const [key, { paths, stats }] of present) {
    if (held.lanes.get(key)?.isHeld === true) continue;
    const known = deps.checkpoints.find(stats);
    // Without births another file may have had the number before.
    const isKnown = stats.birthtimeNs !== 0n || known.some(({ path }) => paths.includes(path));
    if (known.length === 0 || !isKnown) for (const path of paths) news.set(path, stats);
  }
  return news;
}

/** Records whose files are neither held nor found; those that were seen last come first. */
function missing(
  present: ReadonlyMap<string, Present>,
  held: HeldFiles,
  { entry, deps }: SourceContext,
): readonly CheckpointRecord[] {
  const inUse = new Set(held.files.values().flatMap(({ record, recordOnDisk }) => [record, recordOnDisk]));
  const there = new Map([...present.values()].map(({ paths, stats }) => [lastingKeyOf(stats), paths]));
  const isThere = (record: CheckpointRecord) => {
    const paths = there.get(lastingKeyOf(record));
    return record.birthtimeNs === 0n ? paths?.includes(record.path) === true : paths !== undefined;
  };
  return [...deps.checkpoints.recordsOf(entry.path)]
    .filter(
      ({ isPacked, isGone, cutBy, packedAs }) =>
        isPacked !== true && isGone !== true && (cutBy ?? packedAs) === undefined,
    )
    .filter((record) => !inUse.has(record) && !held.context.settling.isRetired(record) && !isThere(record))
    .sort((a, b) => b.seenAtMs - a.seenAtMs);
}

/** Undefined: its file is as it was, is gone, or nobody can tell. */
async function newIdentityOf(
  record: CheckpointRecord,
  news: ReadonlyMap<string, BigIntStats>,
  { context, isCopied }: { readonly context: SourceContext; readonly isCopied: boolean },
): Promise<FileIdentity | undefined> {
  const { checkpoints } = context.deps;
  // Of one that was gone before, nothing is left to read but where it was.
  const renamed = record.isResting === true ? undefined : await withItsNumber(record, context);
  const paths = [
    renamed ?? [],
    record.leftAtMs === undefined && news.has(record.path) ? record.path : [],
  ].flat();
  const candidates = paths.map((path) => ({
    path,
    identity: identityIfSame(path, record, context, isCopied),
  }));
  const { path, identity } = candidates.find((one) => one.identity !== undefined) ?? {};
  if (identity === undefined || checkpoints.find(identity).some((other) => other.path === record.path))
    return undefined;
  const there = await new FolderView(context).locate(record);
  if (there === "unknown" || there === "moving") return undefined;
  // Without births it may be another one that has its number now.
  const isMoved = there !== "gone" && there.path !== path && identityIfSame(there.path, record, context);
  return isMoved ? undefined : identity;
}

/** The path of a file that has the number of a record's file, and another birth. */
async function withItsNumber(record: CheckpointRecord, { deps }: SourceContext): Promise<string | undefined> {
  for (const folder of foldersOf(record)) {
    const { files } = await deps.scans.folders.look(folder);
    const file = files.get(record.ino);
    if (file === undefined || file.birthtimeNs === record.birthtimeNs) continue;
    if (deps.checkpoints.find({ ...file, ino: record.ino }).length === 0) return file.path;
  }
  return undefined;
}

/** Of the file at a path, if it is the one of the record. */
function identityIfSame(
  path: string,
  record: CheckpointRecord,
  context: SourceContext,
  isCopied = false,
): FileIdentity | undefined {
  return peek(path, context.openLimits, (opened) => {
    const { fd, stats } = opened;
    const size = Number(stats.size);
    const isSame = isSameFile({
      holdsAll: size >= record.seen && holdsShipped(fd, record) && holdsFurthest(fd, record),
      hasGrown: size > record.seen || record.seen === 0,
      isWrittenSince: isWrittenSince(record, stats),
      mayBeRenumbered: isCopied || mayBeRenumbered(record, opened, context),
    });
    return isSame ? identityOf(stats) : undefined;
  });
}

function mayBeRenumbered(
  record: CheckpointRecord,
  { path, stats }: { readonly path: string; readonly stats: BigIntStats },
  { deps }: SourceContext,
): boolean {
  const isBirthKnown = record.birthtimeNs !== 0n && stats.birthtimeNs !== 0n;
  if (!isBirthKnown && stats.ino === record.ino) return true;
  const mount = deps.scans.mounts.mountOf(path);
  return mount !== undefined && mayRenumber(mount, record);
}

function renew(record: CheckpointRecord, identity: FileIdentity, { deps, logger }: SourceContext): void {
  const { checkpoints, scans } = deps;
  checkpoints.reidentify(record, identity);
  logger.info({ path: record.path, file: record.id }, "file has another identity; it is read on");
  // A copy-up changes no names, so what is known of the folder would stay.
  for (const folder of foldersOf(record)) scans.folders.forget(folder);
}
