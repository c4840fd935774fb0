// Finds out on disk which paths are the same log because of symlinks.
//
// A stream keeps the path at which it was found, and the search for rotated files goes by that path. But the config may come to match
// the log under another one: a deployment removes `releases/1/log`, an entry changes from `current/log` to `releases/*/log`, or from
// `containers/*.log` to the links' targets, or an earlier entry has another link to the directory. The stream then goes to that entry, and
// gets that path.

import { basename, dirname, join } from "node:path";
import type { Abortable } from "../../../../base/async/abort.ts";
import { TimeSlice } from "../../../../base/async/slice.ts";
import { memoize } from "../../../../base/memoize.ts";
import type { Glob } from "../../../../base/patterns/glob.ts";
import { readsVolumes } from "../../../../conf/collect/pod-volumes.ts";
import { folderOf, mayBeInOlddir } from "../../../files/file-folder.ts";
import { findFiles, possibleLinks } from "../../../files/glob-walk.ts";
import type { MountTable } from "../../../files/mounts.ts";
import { linkChangedAtMs } from "../../../files/stat.ts";
import type { Checkpoint } from "../../../state/checkpoints/checkpoint.ts";
import { EXCLUDED, type OwnerConfig } from "../discovery/owners.ts";
import { commit } from "../registry/commit.ts";
import { wasAtPath } from "../stream/blind-window.ts";
import type { SourceContext, TailDeps } from "../task/context.ts";
import type { Streams } from "../task/streams.ts";

/** An entry with more directories is compared with others only by the text of its paths. */
const FOLDERS_MAX = 256;
/** Without a scan, links are looked for among this many files of an entry. */
const FILES_MAX = 4_096;

type Deps = Pick<TailDeps, "owners" | "clock" | "scans">;

/** Resolves each directory once, so an instance serves one scan or one config change. */
export class LinkedPaths {
  readonly #deps: Deps;
  readonly #realFolderOf = memoize((folder: string) => this.#deps.scans.mounts.safeRealPath(folder));

  constructor(deps: Deps) {
    this.#deps = deps;
  }

  /** Tells the owners where the directories of an entry really are. Returns the directories whose files may now have other owners. */
  resolve(entry: OwnerConfig, folders: readonly string[]): readonly string[] {
    const { owners, clock } = this.#deps;
    const isCompared = mayHaveLinks(entry) && folders.length <= FOLDERS_MAX;
    const realPaths = (isCompared ? folders : []).flatMap((folder) => {
      const real = this.#realFolderOf(folder);
      return real === undefined ? [] : [[folder, real] as const];
    });
    return owners.setRealPaths(entry.path, new Map(realPaths), clock.monotonicMs());
  }

  /** Calls `resolve` for entries that no task scans, and passes each result to `onResolved`. Rejects with the signal's reason. */
  async walk(
    entries: readonly OwnerConfig[],
    options: Abortable & { readonly onResolved?: (folders: readonly string[]) => void },
  ): Promise<void> {
    const slice = new TimeSlice(this.#deps.clock);
    for (const entry of entries) {
      const changed = this.resolve(entry, await this.#foldersOf(entry, options));
      const ofFiles = await this.#resolveFiles(entry, options);
      options.onResolved?.([...changed, ...ofFiles]);
      if (slice.isOver) await slice.yieldTurn(options);
    }
  }

  /** The links of another sink's entry matter only for its redaction. */
  async #resolveFiles(entry: OwnerConfig, { signal }: Abortable): Promise<readonly string[]> {
    const { owners, scans, clock } = this.#deps;
    const { mounts } = scans;
    const matters = owners.known(entry.path) !== undefined || (entry.redact ?? []).length > 0;
    const globs = matters && mayHaveLinks(entry) ? owners.globsOf(entry.path) : [];
    const found = await findFiles(globs, { signal, mounts, filesMax: FILES_MAX, foldersMax: FOLDERS_MAX });
    return owners.setLinkTargets(entry.path, targetsOf(possibleLinks(found), mounts), clock.monotonicMs());
  }

  async #foldersOf(entry: OwnerConfig, { signal }: Abortable): Promise<readonly string[]> {
    const { owners, scans } = this.#deps;
    const globs = mayHaveLinks(entry) ? owners.globsOf(entry.path) : [];
    const { flat = [], deep = [] } = Object.groupBy(globs, (glob) => (hasOneFolder(glob) ? "flat" : "deep"));
    const limits = { foldersMax: FOLDERS_MAX + 1, skips: () => true };
    const { folders } = await findFiles(deep, { signal, mounts: scans.mounts, ...limits });
    const ofFlat = flat.map(({ isLiteral, literalPrefix }) =>
      isLiteral ? dirname(literalPrefix) : literalPrefix,
    );
    return [...ofFlat, ...folders];
  }

  /** The path under which the config matches a stream's log. Undefined if that is the stream's own path, or there is none. */
  newPathOf(checkpoint: Checkpoint): string | undefined {
    const { owners, scans } = this.#deps;
    const { path, birthtimeNs } = checkpoint;
    // Without a creation time, the path is a part of a file's identity.
    if (birthtimeNs === 0n) return undefined;
    const target = scans.mounts.linkTarget(path);
    if (target !== undefined) return this.#matchOfTarget(target, checkpoint);
    const real = this.#realFolderOf(dirname(path));
    const match = real === undefined ? this.#matchOfRemoved(checkpoint) : this.#matchIn(real, checkpoint);
    if (match === undefined) return undefined;
    const owner = owners.ownerOf(match) ?? "";
    const isStillMatched = real !== undefined && owners.ownerSeenBy(owner, path) === owner;
    return isStillMatched ? undefined : match;
  }

  /** For a path that is a link to a file. It may have pointed to other logs, so only a stream that was found through this link counts. */
  #matchOfTarget(target: string, checkpoint: Checkpoint): string | undefined {
    const { path, foundAtMs = 0 } = checkpoint;
    if (this.#deps.owners.ownerOf(path) !== undefined || !wasAtPath(checkpoint)) return undefined;
    return linkChangedAtMs(path) <= foundAtMs
      ? this.#matchIn(dirname(target), checkpoint, basename(target))
      : undefined;
  }

  /** For a path whose directory is gone. Only a match through a link counts, because a renamed directory's logs keep their paths. */
  #matchOfRemoved(checkpoint: Checkpoint): string | undefined {
    const { folder } = checkpoint;
    if (folder === undefined) return undefined;
    const match = this.#matchIn(folder, checkpoint) ?? this.#matchIn(dirname(folder), checkpoint);
    return match === undefined || this.#realFolderOf(dirname(match)) === dirname(match) ? undefined : match;
  }

  #matchIn(real: string, checkpoint: Checkpoint, name = basename(checkpoint.path)): string | undefined {
    const { owners, scans } = this.#deps;
    const path = join(real, name);
    const leadsThere = (one: string) =>
      scans.mounts.linkTarget(one) === path ||
      join(this.#realFolderOf(dirname(one)) ?? "", basename(one)) === path;
    const match = owners.claimedAliasesOf(path).find(leadsThere);
    return match !== undefined && isOfLogIn(real, checkpoint) ? match : undefined;
  }
}

/** Call this with the directories of a task's full scan. A link that has changed may give logs to another entry. */
export function updateOwnLinks({ entry, deps }: SourceContext, folders: readonly string[]): void {
  reassignIn(new LinkedPaths(deps).resolve(entry, folders), deps);
}

/** Tells the owners where a task's links to files lead. A known link is read again only with `rereadsAll`. */
export class OwnFileLinks {
  readonly #context: SourceContext;
  #targets: ReadonlyMap<string, string> = new Map();

  constructor(context: SourceContext) {
    this.#context = context;
  }

  update(paths: readonly string[], { rereadsAll }: { readonly rereadsAll: boolean }): void {
    const { entry, deps } = this.#context;
    const kept = rereadsAll ? new Map<string, string>() : this.#targets;
    const added = targetsOf(
      mayHaveLinks(entry) ? paths.filter((path) => !kept.has(path)) : [],
      deps.scans.mounts,
    );
    if (!rereadsAll && added.size === 0) return;
    this.#targets = new Map([...kept, ...added]);
    reassignIn(deps.owners.setLinkTargets(entry.path, this.#targets, deps.clock.monotonicMs()), deps);
  }
}

function targetsOf(paths: readonly string[], mounts: MountTable): ReadonlyMap<string, string> {
  const targets = new Map<string, string>();
  for (const path of paths) {
    const target = mounts.linkTarget(path);
    if (target !== undefined) targets.set(path, target);
  }
  return targets;
}

/** Like `updateOwnLinks`, for the entries of other sinks. Call this at each search. Rejects with the signal's reason. */
export async function updateOtherLinks({ deps }: SourceContext, { signal }: Abortable): Promise<void> {
  const entries = deps.owners.takeUnscanned(deps.clock.monotonicMs());
  await new LinkedPaths(deps).walk(entries, { signal, onResolved: (folders) => reassignIn(folders, deps) });
}

/** Gives a stream to an entry, or to EXCLUDED. */
export function reassign(
  checkpoint: Checkpoint,
  owner: Pick<Checkpoint, "entry" | "topic">,
  { checkpoints, clock }: Pick<TailDeps, "checkpoints" | "clock">,
): void {
  const wasExcluded = checkpoint.entry === EXCLUDED || checkpoint.isInOtherSink === true;
  const isSelectedAgain = wasExcluded && owner.entry !== EXCLUDED;
  const exclusion = isSelectedAgain && { excludedUntilMs: clock.wallMs() };
  commit(checkpoints, { checkpoint }, { kind: "reassigned", owner: { ...owner, ...exclusion } });
}

/** The new owner sets its topic when it opens the file. */
function reassignIn(folders: readonly string[], deps: TailDeps): void {
  const { checkpoints, owners } = deps;
  const paths = folders.flatMap((folder) => Array.from(checkpoints.ofFolder(folder), ({ path }) => path));
  for (const checkpoint of [...new Set(paths)].flatMap((path) => [...checkpoints.ofPath(path)])) {
    const entry = owners.newOwnerOf(checkpoint);
    if (entry !== undefined) reassign(checkpoint, { entry, topic: checkpoint.topic }, deps);
  }
}

/**
 * Gives a task's checkpoints the paths that it matches. A log waits while one of its files is open or has lines in flight. Only
 * `isFirst` looks for removed directories. Returns whether a log waits. Rejects with the signal's reason.
 */
export async function moveToMatchedPaths(
  streams: Streams,
  options: Abortable & { readonly isFirst: boolean },
): Promise<boolean> {
  const { context } = streams;
  const { entry, deps } = context;
  if (!mayHaveLinks(entry)) return false;
  const linked = new LinkedPaths(deps);
  const slice = new TimeSlice(deps.clock);
  const moves: (readonly [Checkpoint, string])[] = [];
  for (const checkpoint of [...deps.checkpoints.ofEntry(entry.path)]) {
    const mayMove = (options.isFirst && checkpoint.folder !== undefined) || !context.matches(checkpoint.path);
    const path = mayMove ? linked.newPathOf(checkpoint) : undefined;
    if (path !== undefined && context.matches(path)) moves.push([checkpoint, path]);
    if (slice.isOver) await slice.yieldTurn(options);
  }
  const isFree = ([checkpoint]: (typeof moves)[number]) =>
    context.owns(checkpoint) && !streams.isInFlight(checkpoint);
  const free = [...Map.groupBy(moves, ([, path]) => path).values()]
    .filter((ofLog) => ofLog.every(isFree))
    .flat();
  for (const [checkpoint, path] of free)
    moveStream(checkpoint, { path, foundAt: join(folderOf(checkpoint), basename(path)) }, streams);
  return free.length < moves.length;
}

function mayHaveLinks(entry: OwnerConfig): boolean {
  return entry.followSymlinks !== false && !readsVolumes(entry);
}

/** Whether only its last component can have wildcards. */
function hasOneFolder({ segments }: Glob): boolean {
  return segments.every(
    ({ kind }, at) => kind === "literal" || (kind === "wild" && at === segments.length - 1),
  );
}

/** The link may also have pointed to other directories. Their logs may belong to other entries, with other redaction rules. */
function isOfLogIn(folder: string, checkpoint: Checkpoint): boolean {
  const own = folderOf(checkpoint);
  return own === folder || (dirname(own) === folder && mayBeInOlddir(checkpoint));
}

/** Gives a stream another log's path, and the task's entry. Its file is at `foundAt`. */
export function moveStream(
  checkpoint: Checkpoint,
  { path, foundAt }: { readonly path: string; readonly foundAt: string },
  streams: Streams,
): void {
  streams.dispatch(checkpoint, { kind: "pathReplaced", path });
  streams.dispatch(checkpoint, { kind: "reassigned", owner: streams.context.ownerFor(checkpoint) });
  streams.noteDirectory(checkpoint, foundAt);
}
