import type { Abortable } from "../../../../base/async/abort.ts";
import { TimeSlice } from "../../../../base/async/slice.ts";
import { unlessSystemError } from "../../../../base/errors.ts";
import { statOpenFile } from "../../../../base/fs/file-stats.ts";
import { isCompressedName, isNamedAfter } from "../../../../base/patterns/rotated-names.ts";
import { foldersOf } from "../../../files/directory-cache.ts";
import { contentOf, hashHead } from "../../../files/hash.ts";
import { hasUnstableInodes, type Mount, mayRenumber } from "../../../files/mounts.ts";
import { statOf } from "../../../files/stat.ts";
import { fileKeyOf, hasMtimeOf } from "../../../files/times.ts";
import {
  type Checkpoint,
  type FileIdentity,
  isDetached,
  isDone,
  stableKeyOf,
} from "../../../state/checkpoints/checkpoint.ts";
import type { OpenFile } from "../registry/open-file.ts";
import { compare, isSameFile, isWrittenSince } from "../stream/compare.ts";
import type { SourceContext } from "../task/context.ts";
import type { Streams } from "../task/streams.ts";
import { DirectoryView } from "./directory-view.ts";
import type { MatchedFile } from "./findings.ts";

interface Parts {
  readonly view: DirectoryView;
  readonly streams: Streams;
  /** The volume was copied, so a file that has grown since may be a copy too. */
  readonly isCopied?: boolean;
}

/**
 * Updates an entry's checkpoints whose files have a new device, inode number or creation time. overlayfs copies a file up at
 * its first write, some mounts generate inode numbers, creation times depend on the kernel, and a volume may have been copied.
 * Rejects with the signal's reason.
 */
export async function updateIdentities(
  present: ReadonlyMap<string, MatchedFile>,
  streams: Streams,
  options: Abortable,
): Promise<void> {
  const { context } = streams;
  for (const file of streams.files.values())
    if (!file.isNameless && !present.has(file.key)) updateOpenFile(file, streams);
  if (isEmpty(context.deps.checkpoints.ofEntry(context.entry.path))) return;
  const newPaths = pathsOfNewFiles(present, streams);
  const view = new DirectoryView(context, options);
  // A task without open files continues, because the glob may no longer match its files.
  const checkpoints =
    newPaths.size === 0 && streams.files.size > 0 ? [] : missingCheckpoints(present, streams);
  const areAllNew =
    newPaths.size > 0 &&
    streams.files.size === 0 &&
    present.values().every(({ paths }) => newPaths.has(paths[0] ?? ""));
  const copied = areAllNew ? await updateCopiedVolume(checkpoints, { view, streams }, options) : new Set();
  const slice = new TimeSlice(context.deps.clock);
  for (const checkpoint of checkpoints.filter((one) => !copied.has(one))) {
    if (slice.isOver) await slice.yieldTurn(options);
    const renamed =
      checkpoint.writes !== "expected" ? [] : await pathsWithSameInode(checkpoint, { view, streams });
    const paths =
      checkpoint.leftAtMs === undefined && newPaths.has(checkpoint.path)
        ? [...renamed, checkpoint.path]
        : renamed;
    await updateFrom(paths, checkpoint, { view, streams, isCopied: copied.size > 0 });
    options.signal.throwIfAborted();
  }
  await detachReusedInodes({ view, streams }, options);
}

/** Without creation times, only the content shows whether a closed file with a checkpoint's inode number is still its file. */
async function detachReusedInodes({ view, streams }: Parts, options: Abortable): Promise<void> {
  const { context } = streams;
  const { entry, deps } = context;
  const slice = new TimeSlice(deps.clock);
  for (const checkpoint of [...deps.checkpoints.ofEntry(entry.path)]) {
    const { birthtimeNs, isCompressed, fingerprint, path: log } = checkpoint;
    if (
      birthtimeNs !== 0n ||
      isCompressed === true ||
      isDetached(checkpoint) ||
      streams.isInFlight(checkpoint)
    )
      continue;
    if (slice.isOver) await slice.yieldTurn(options);
    const mount = deps.scans.mounts.mountOf(log);
    if (mount !== undefined && hasUnstableInodes(mount)) continue;
    const file = await view.locate(checkpoint);
    if (!streams.context.owns(checkpoint)) continue;
    // A shipped file that is only missing may come back.
    const mayReturn = isDone(checkpoint) && checkpoint.archiveKey === undefined;
    if (file === "gone" && !mayReturn && statOf(log)?.ino !== checkpoint.ino)
      streams.dispatch(checkpoint, { kind: "fileGone" });
    if (typeof file === "string" || file.path === log || hasMtimeOf(file.stats, checkpoint)) continue;
    if (context.startsWith(file, fingerprint) !== false) continue;
    // An unshipped file may have been truncated and then rotated, so its copy is searched for.
    const mayBeTruncated =
      !isDone(checkpoint) &&
      checkpoint.archiveKey === undefined &&
      !isCompressedName(file.path) &&
      isNamedAfter(file.path, { log });
    streams.dispatch(
      checkpoint,
      mayBeTruncated
        ? { kind: "truncated", reason: "gone while nobody held it", isComplete: false, size: 0 }
        : { kind: "fileGone" },
    );
  }
}

function isEmpty(checkpoints: Iterable<Checkpoint>): boolean {
  return checkpoints[Symbol.iterator]().next().done === true;
}

/**
 * On a copied volume every file has a new identity, but keeps its size, first bytes and mtime. Returns the updated
 * checkpoints.
 */
async function updateCopiedVolume(
  checkpoints: readonly Checkpoint[],
  parts: Parts,
  options: Abortable,
): Promise<ReadonlySet<Checkpoint>> {
  const { context } = parts.streams;
  const { deps } = context;
  const slice = new TimeSlice(deps.clock);
  const bySize = Map.groupBy(
    checkpoints.filter(({ seen }) => seen > 0),
    ({ seen }) => seen,
  );
  const byContent = Map.groupBy(checkpoints, ({ seen, fingerprint }) => `${seen} ${fingerprint.hash}`);
  const updated = new Set<Checkpoint>();
  for (const folder of new Set(checkpoints.flatMap(foldersOf))) {
    for (const [ino, { path, ...file }] of (await parts.view.list(folder)).files) {
      if (slice.isOver) await slice.yieldTurn(options);
      const size = deps.checkpoints.find({ ...file, ino }).length === 0 ? Number(statOf(path)?.size ?? 0) : 0;
      const head = bySize.has(size) ? context.peek(path, ({ fd }) => hashHead(fd).hash) : undefined;
      const alike = byContent.get(`${size} ${head}`)?.filter((checkpoint) => !updated.has(checkpoint)) ?? [];
      const checkpoint =
        alike.find((one) => one.path === path) ?? alike.find((one) => foldersOf(one).includes(folder));
      if (checkpoint === undefined || (await parts.view.locate(checkpoint)) !== "gone") continue;
      if (await updateFrom([path], checkpoint, parts)) updated.add(checkpoint);
    }
  }
  return updated;
}

/** Updates a checkpoint if one of these files matches it, and no matching file has its old identity. */
async function updateFrom(paths: readonly string[], checkpoint: Checkpoint, parts: Parts): Promise<boolean> {
  const { view, streams } = parts;
  const { context } = streams;
  for (const path of paths) {
    const identity = identityIfSame(path, checkpoint, parts);
    if (
      identity === undefined ||
      context.deps.checkpoints.find(identity).some((other) => other.path === checkpoint.path)
    )
      continue;
    const there = await view.locate(checkpoint);
    // A listing from before a copy-up still has the old identity, so `moving` counts as gone.
    if (there === "unknown") return false;
    // Without creation times, another file may have reused the old inode number.
    if (
      typeof there !== "string" &&
      (checkpoint.birthtimeNs !== 0n ||
        (there.path !== path && identityIfSame(there.path, checkpoint, parts)))
    )
      return false;
    streams.dispatch(checkpoint, { kind: "renumbered", identity });
    afterRenumbering(checkpoint, context);
    return true;
  }
  return false;
}

/** `fstat` returns the new identity of an open file. */
function updateOpenFile(file: OpenFile, streams: Streams): void {
  const { context } = streams;
  // The file's next poll reports an error.
  const identity = unlessSystemError(() => statOpenFile(file.fd));
  if (identity === undefined || streams.openAs(fileKeyOf(identity)) !== undefined) return;
  if (context.deps.registry.isOpenElsewhere(identity, context)) return;
  streams.renumber(file, identity);
  afterRenumbering(file.checkpoint, context);
}

/** Without creation times a checkpoint counts only at its own path, because the inode may have been reused. */
function isAt(checkpoint: Checkpoint, paths: readonly string[] | undefined): boolean {
  return paths !== undefined && (checkpoint.birthtimeNs !== 0n || paths.includes(checkpoint.path));
}

function pathsOfNewFiles(present: ReadonlyMap<string, MatchedFile>, streams: Streams): ReadonlySet<string> {
  const isNew = ([key, { paths, stats }]: [string, MatchedFile]) =>
    streams.openAs(key) === undefined &&
    !streams.context.deps.checkpoints.find(stats).some((checkpoint) => isAt(checkpoint, paths));
  return new Set(
    present
      .entries()
      .filter(isNew)
      .flatMap(([, { paths }]) => paths),
  );
}

/** The checkpoints of plain files that are neither open nor matched, most recently seen first. */
function missingCheckpoints(
  present: ReadonlyMap<string, MatchedFile>,
  streams: Streams,
): readonly Checkpoint[] {
  const { entry, deps } = streams.context;
  const closed = [...deps.checkpoints.ofEntry(entry.path)]
    .filter((checkpoint) => streams.of(checkpoint)?.isOpen !== true)
    .filter(
      ({ isCompressed, presence, truncatedBy, archiveKey }) =>
        isCompressed !== true && presence === "present" && (truncatedBy ?? archiveKey) === undefined,
    );
  if (closed.length === 0) return closed;
  const matched = new Map(present.values().map(({ paths, stats }) => [stableKeyOf(stats), paths]));
  return closed
    .filter((checkpoint) => !isAt(checkpoint, matched.get(stableKeyOf(checkpoint))))
    .sort((a, b) => b.seenAtMs - a.seenAtMs);
}

/** Unknown files with a checkpoint's inode number and a different creation time. */
async function pathsWithSameInode(
  checkpoint: Checkpoint,
  { view, streams }: Parts,
): Promise<readonly string[]> {
  const { deps } = streams.context;
  const paths: string[] = [];
  for (const folder of foldersOf(checkpoint)) {
    const file = (await view.list(folder)).files.get(checkpoint.ino);
    if (file !== undefined && deps.checkpoints.find({ ...file, ino: checkpoint.ino }).length === 0)
      paths.push(file.path);
  }
  return paths;
}

/** The identity of the file at a path, if it is the file of the checkpoint. */
function identityIfSame(
  path: string,
  checkpoint: Checkpoint,
  { streams: { context }, isCopied = false }: Parts,
): FileIdentity | undefined {
  return context.peek(path, ({ fd, stats, path: realPath }) => {
    const size = Number(stats.size);
    const hasLostBtime =
      stats.ino === checkpoint.ino && (checkpoint.birthtimeNs === 0n || stats.birthtimeNs === 0n);
    const mount = context.deps.scans.mounts.mountOf(realPath);
    const mayBeRenumbered =
      isCopied || hasLostBtime || (mount !== undefined && mayBeRenumberedAs(stats, checkpoint, mount));
    // A copy that preserves times has an mtime before its btime. A new file's btime may be earlier if the clock was set back.
    const isWrittenAnew =
      checkpoint.birthtimeNs !== 0n &&
      stats.birthtimeNs !== 0n &&
      stats.birthtimeNs !== checkpoint.birthtimeNs &&
      stats.mtimeNs >= stats.birthtimeNs;
    const isSame = isSameFile({
      comparison: compare(checkpoint, contentOf(fd, size)),
      wasEmpty: checkpoint.seen === 0,
      isWrittenSince: isWrittenSince(checkpoint, stats) || (isWrittenAnew && !mayBeRenumbered),
      mayBeRenumbered,
    });
    return isSame ? stats : undefined;
  });
}

/** Any file continues an empty one, so only the inode number tells a copy-up from a replacement. overlayfs usually keeps it. */
function mayBeRenumberedAs({ ino }: FileIdentity, checkpoint: Checkpoint, mount: Mount): boolean {
  if (checkpoint.seen === 0 && ino !== checkpoint.ino) return hasUnstableInodes(mount);
  return mayRenumber(mount, checkpoint);
}

function afterRenumbering(checkpoint: Checkpoint, { deps, logger }: SourceContext): void {
  logger.info(
    { path: checkpoint.path, file: checkpoint.id },
    "file has a new device or inode number, resuming at its checkpoint",
  );
  // A copy-up does not change the directory's mtime, so the cached listing would stay stale.
  for (const folder of foldersOf(checkpoint)) deps.scans.folders.forget(folder);
}
