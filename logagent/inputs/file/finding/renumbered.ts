import type { Abortable } from "../../../../base/async/abort.ts";
import { TimeSlice } from "../../../../base/async/slice.ts";
import { unlessSystemError } from "../../../../base/errors.ts";
import { statOpenFile } from "../../../../base/fs/file-stats.ts";
import type { Checkpoint, FileIdentity } from "../../../state/checkpoints/checkpoint.ts";
import { keyOf, stableKeyOf } from "../../../state/checkpoints/checkpoint.ts";
import { foldersOf } from "../../../state/checkpoints/pruner.ts";
import type { SourceContext } from "../context/source-context.ts";
import { peek } from "../disk/open-file.ts";
import { mayRenumber } from "../disk/renumbering.ts";
import { statOf } from "../disk/stat-of.ts";
import type { HeldFiles } from "../held/held-files.ts";
import type { TailedFile } from "../held/tailed-file.ts";
import { hashHead, holdsKnown } from "../identity/file-hash.ts";
import { isSameFile, isWrittenSince } from "../identity/same-file.ts";
import { fileKeyOf } from "../lanes/scan-result.ts";
import type { Present } from "../matching/pattern-files.ts";
import { FolderView } from "./folder-view.ts";

/**
 * Updates the records of an entry with the current identities of their files. overlayfs copies a file at its first write. Some mounts
 * generate inode numbers. Birth times depend on the kernel, and a volume may have been copied. Rejects with the signal's reason.
 */
export async function renewIdentities(
  present: ReadonlyMap<string, Present>,
  held: HeldFiles,
  options: Abortable,
): Promise<void> {
  const { context } = held;
  for (const file of held.files.values())
    if (!file.isUnpacked && !present.has(file.key)) renewHeld(file, held);
  if (isEmpty(context.deps.checkpoints.ofEntry(context.entry.path))) return;
  const newPaths = pathsOfNewFiles(present, held);
  // A task without open files continues even so, because its files may have left the pattern.
  if (newPaths.size === 0 && held.files.size > 0) return;
  const records = missingRecords(present, held);
  const view = new FolderView(context);
  const areAllNew =
    newPaths.size > 0 &&
    held.files.size === 0 &&
    present.values().every(({ paths }) => newPaths.has(paths[0] ?? ""));
  const copied = areAllNew ? await renewCopies(records, { view, context }, options) : new Set();
  const slice = new TimeSlice(context.deps.clock);
  for (const record of records.filter((one) => !copied.has(one))) {
    if (slice.isOver) await slice.yieldTurn(options);
    const renamed = record.isResting === true ? [] : await pathsWithItsNumber(record, { view, context });
    const paths =
      record.leftAtMs === undefined && newPaths.has(record.path) ? [...renamed, record.path] : renamed;
    await renewFrom(paths, record, { view, context, isCopied: copied.size > 0 });
    options.signal.throwIfAborted();
  }
}

function isEmpty(records: Iterable<Checkpoint>): boolean {
  return records[Symbol.iterator]().next().done === true;
}

interface Parts {
  readonly view: FolderView;
  readonly context: SourceContext;
  /** The volume was copied, so a file that has grown since may be a copy too. */
  readonly isCopied?: boolean;
}

/** On a copied volume all files are new, also the rotated ones. They keep their sizes, first bytes and times. Returns the renewed records. */
async function renewCopies(
  records: readonly Checkpoint[],
  parts: Parts,
  options: Abortable,
): Promise<ReadonlySet<Checkpoint>> {
  const { deps, openLimits } = parts.context;
  const slice = new TimeSlice(deps.clock);
  const bySize = Map.groupBy(
    records.filter(({ seen }) => seen > 0),
    ({ seen }) => seen,
  );
  const byContent = Map.groupBy(records, ({ seen, fingerprint }) => `${seen} ${fingerprint.hash}`);
  const renewed = new Set<Checkpoint>();
  for (const folder of new Set(records.flatMap(foldersOf))) {
    for (const [ino, { path, ...file }] of (await parts.view.list(folder)).files) {
      if (slice.isOver) await slice.yieldTurn(options);
      const size = deps.checkpoints.find({ ...file, ino }).length === 0 ? Number(statOf(path)?.size ?? 0) : 0;
      const head = bySize.has(size) ? peek(path, openLimits, ({ fd }) => hashHead(fd).hash) : undefined;
      const alike = byContent.get(`${size} ${head}`)?.filter((record) => !renewed.has(record)) ?? [];
      const record =
        alike.find((one) => one.path === path) ?? alike.find((one) => foldersOf(one).includes(folder));
      if (record === undefined || (await parts.view.locate(record)) !== "gone") continue;
      if (await renewFrom([path], record, parts)) renewed.add(record);
    }
  }
  return renewed;
}

/** Renews a record if one of these files matches it, and its old identity leads to no matching file. */
async function renewFrom(paths: readonly string[], record: Checkpoint, parts: Parts): Promise<boolean> {
  const { view, context } = parts;
  for (const path of paths) {
    const identity = identityIfSame(path, record, parts);
    if (
      identity === undefined ||
      context.deps.checkpoints.find(identity).some((other) => other.path === record.path)
    )
      continue;
    const there = await view.locate(record);
    // A listing from before a copy-up still has the old identity, so `moving` counts as gone.
    if (there === "unknown") return false;
    // Without births another file may have its old number.
    if (
      typeof there !== "string" &&
      (record.birthtimeNs !== 0n || (there.path !== path && identityIfSame(there.path, record, parts)))
    )
      return false;
    renew(record, identity, context);
    return true;
  }
  return false;
}

/** The kernel tells the new identity of an open file. */
function renewHeld(file: TailedFile, { lanes, context }: HeldFiles): void {
  const { claims } = context.deps;
  // The file's next look reports an error.
  const identity = unlessSystemError(() => statOpenFile(file.fd));
  if (
    identity === undefined ||
    lanes.get(fileKeyOf(identity))?.isHeld === true ||
    claims.isHeldByOther(identity, context)
  )
    return;
  claims.release(keyOf(file.recordOnDisk), context);
  claims.take(identity, context);
  lanes.rekey(file.generation, fileKeyOf(identity));
  renew(file.recordOnDisk, identity, context);
}

/** Without births a record counts only at its own path, because another file may have had the number before. */
function isAt(record: Checkpoint, paths: readonly string[] | undefined): boolean {
  return paths !== undefined && (record.birthtimeNs !== 0n || paths.includes(record.path));
}

function pathsOfNewFiles(
  present: ReadonlyMap<string, Present>,
  { lanes, context }: HeldFiles,
): ReadonlySet<string> {
  const isNew = ([key, { paths, stats }]: [string, Present]) =>
    lanes.get(key)?.isHeld !== true &&
    !context.deps.checkpoints.find(stats).some((record) => isAt(record, paths));
  return new Set(
    present
      .entries()
      .filter(isNew)
      .flatMap(([, { paths }]) => paths),
  );
}

/** The records of plain files that are neither open nor matched, the last seen first. */
function missingRecords(
  present: ReadonlyMap<string, Present>,
  { files, context }: HeldFiles,
): readonly Checkpoint[] {
  const inUse = new Set(files.values().flatMap(({ record, recordOnDisk }) => [record, recordOnDisk]));
  const matched = new Map(present.values().map(({ paths, stats }) => [stableKeyOf(stats), paths]));
  return [...context.deps.checkpoints.ofEntry(context.entry.path)]
    .filter(
      ({ isPacked, isGone, cutBy, packedAs }) =>
        isPacked !== true && isGone !== true && (cutBy ?? packedAs) === undefined,
    )
    .filter(
      (record) =>
        !inUse.has(record) &&
        !context.settling.isRetired(record) &&
        !isAt(record, matched.get(stableKeyOf(record))),
    )
    .sort((a, b) => b.seenAtMs - a.seenAtMs);
}

/** Unknown files with the inode number of a record, and another birth. */
async function pathsWithItsNumber(
  record: Checkpoint,
  { view, context: { deps } }: Parts,
): Promise<readonly string[]> {
  const paths: string[] = [];
  for (const folder of foldersOf(record)) {
    const file = (await view.list(folder)).files.get(record.ino);
    if (file !== undefined && deps.checkpoints.find({ ...file, ino: record.ino }).length === 0)
      paths.push(file.path);
  }
  return paths;
}

/** The identity of the file at a path, if it is the file of the record. */
function identityIfSame(
  path: string,
  record: Checkpoint,
  { context, isCopied = false }: Parts,
): FileIdentity | undefined {
  return peek(path, context.openLimits, ({ fd, stats, path: realPath }) => {
    const size = Number(stats.size);
    const hasLostBirth = stats.ino === record.ino && (record.birthtimeNs === 0n || stats.birthtimeNs === 0n);
    const mount = context.deps.scans.mounts.mountOf(realPath);
    const mayBeRenumbered = isCopied || hasLostBirth || (mount !== undefined && mayRenumber(mount, record));
    // A copy that keeps its times has a last write from before its birth. A new birth may be earlier, if the clock was set back.
    const isWrittenAnew =
      record.birthtimeNs !== 0n &&
      stats.birthtimeNs !== 0n &&
      stats.birthtimeNs !== record.birthtimeNs &&
      stats.mtimeNs >= stats.birthtimeNs;
    const isSame = isSameFile({
      holdsAll: size >= record.seen && holdsKnown(fd, record),
      hasGrown: size > record.seen || record.seen === 0,
      isWrittenSince: isWrittenSince(record, stats) || (isWrittenAnew && !mayBeRenumbered),
      mayBeRenumbered,
    });
    return isSame ? stats : undefined;
  });
}

function renew(record: Checkpoint, identity: FileIdentity, { deps, logger }: SourceContext): void {
  deps.checkpoints.reidentify(record, identity);
  logger.info(
    { path: record.path, file: record.id },
    "file has a new device or inode number, resuming at its checkpoint",
  );
  // A copy-up changes no name, so the cached listing would stay.
  for (const folder of foldersOf(record)) deps.scans.folders.forget(folder);
}
