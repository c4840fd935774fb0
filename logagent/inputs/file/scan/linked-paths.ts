// Finds out on disk which paths are the same log because of directory symlinks.
//
// A stream keeps the path at which it was found, and the search for rotated files goes by that path. But the config may come to match
// the log under another one: a deployment removes `releases/1/log`, an entry changes from `current/log` to `releases/*/log`, or an
// earlier entry has another link to the directory. The stream then goes to that entry, and gets that path.

import { basename, dirname, join } from "node:path";
import type { Abortable } from "../../../../base/async/abort.ts";
import { TimeSlice } from "../../../../base/async/slice.ts";
import { memoize } from "../../../../base/memoize.ts";
import type { Glob } from "../../../../base/patterns/glob.ts";
import type { FileEntry } from "../../../../conf/collect/entry.ts";
import { readsVolumes } from "../../../../conf/collect/pod-volumes.ts";
import { findFiles } from "../../../files/glob-walk.ts";
import { realPathOf, statOf } from "../../../files/stat.ts";
import type { Checkpoint } from "../../../state/checkpoints/checkpoint.ts";
import { EXCLUDED } from "../discovery/owners.ts";
import { commit } from "../registry/commit.ts";
import type { TailDeps } from "../task/context.ts";
import type { Streams } from "../task/streams.ts";

/** An entry with more directories is compared with others only by the text of its paths. */
const FOLDERS_MAX = 256;

type Entry = Pick<FileEntry, "path"> & Partial<FileEntry>;
type Deps = Pick<TailDeps, "owners" | "clock" | "scans">;

/** Resolves each directory once, so an instance serves one scan or one config change. */
export class LinkedPaths {
  readonly #deps: Deps;
  readonly #realFolderOf = memoize((folder: string) =>
    this.#deps.scans.mounts.refusalBehind(folder) === undefined ? realPathOf(folder) : folder,
  );

  constructor(deps: Deps) {
    this.#deps = deps;
  }

  /** Tells the owners where the directories of an entry really are. Returns the directories whose files may now have other owners. */
  resolve(entry: Entry, folders: readonly string[]): readonly string[] {
    const { owners, clock } = this.#deps;
    const isResolved = followsLinks(entry) && folders.length <= FOLDERS_MAX;
    const realPaths = (isResolved ? folders : []).flatMap((folder) => {
      const real = this.#realFolderOf(folder);
      return real === undefined ? [] : [[folder, real] as const];
    });
    return owners.setRealPaths(entry.path, new Map(realPaths), clock.monotonicMs());
  }

  /** Like `resolve`, for an entry that no task has scanned. Rejects with the signal's reason. */
  async walk(entry: Entry, { signal }: Abortable): Promise<void> {
    const { owners, scans } = this.#deps;
    const globs = followsLinks(entry) ? owners.globsOf(entry.path) : [];
    const { flat = [], deep = [] } = Object.groupBy(globs, (glob) => (hasOneFolder(glob) ? "flat" : "deep"));
    const limits = { foldersMax: FOLDERS_MAX + 1, skips: () => true };
    const { folders } = await findFiles(deep, { signal, mounts: scans.mounts, ...limits });
    const ofFlat = flat.map(({ isLiteral, literalPrefix }) =>
      isLiteral ? dirname(literalPrefix) : literalPrefix,
    );
    this.resolve(entry, [...ofFlat, ...folders]);
  }

  /** The path under which the config matches a stream's log. Undefined if that is the stream's own path, or there is none. */
  newPathOf(checkpoint: Checkpoint): string | undefined {
    const { owners, scans } = this.#deps;
    const { path, birthtimeNs } = checkpoint;
    // Without a creation time, the path is a part of a file's identity.
    if (birthtimeNs === 0n) return undefined;
    const real = this.#realFolderOf(dirname(path));
    const match = real === undefined ? this.#matchOfRemoved(checkpoint) : this.#matchIn(real, checkpoint);
    if (match === undefined) return undefined;
    const owner = owners.ownerOf(match) ?? "";
    const isStillMatched = real !== undefined && owners.ownerSeenBy(owner, path) === owner;
    // A link to a file may have pointed to other logs in the same directory.
    return isStillMatched || scans.mounts.linkTarget(path) !== undefined ? undefined : match;
  }

  /** For a path whose directory is gone. Without a link, that directory was renamed, or the file was rotated out of it. */
  #matchOfRemoved(checkpoint: Checkpoint): string | undefined {
    const { folder } = checkpoint;
    if (folder === undefined) return undefined;
    const match = this.#matchIn(folder, checkpoint) ?? this.#matchIn(dirname(folder), checkpoint);
    return match === undefined || this.#realFolderOf(dirname(match)) === dirname(match) ? undefined : match;
  }

  #matchIn(real: string, checkpoint: Checkpoint): string | undefined {
    const match = this.#deps.owners
      .matchesLike(join(real, basename(checkpoint.path)))
      .find((one) => this.#realFolderOf(dirname(one)) === real);
    return match !== undefined && isOfLogIn(real, checkpoint) ? match : undefined;
  }
}

/** Call this with the directories of a task's full scan. A link that has appeared may give another entry's logs to an earlier one. */
export function followLinks(streams: Streams, folders: readonly string[]): void {
  const { entry, deps } = streams.context;
  const changed = new LinkedPaths(deps).resolve(entry, folders);
  const paths = changed.flatMap((folder) =>
    Array.from(deps.checkpoints.ofFolder(folder), ({ path }) => path),
  );
  for (const path of new Set(paths))
    for (const checkpoint of [...deps.checkpoints.ofPath(path)]) {
      const owner = deps.owners.newOwnerOf(checkpoint);
      if (owner !== undefined && checkpoint.entry !== EXCLUDED)
        commit(
          deps.checkpoints,
          { checkpoint },
          { kind: "reassigned", owner: { entry: owner, topic: checkpoint.topic } },
        );
    }
}

/**
 * Gives a task's checkpoints the paths that it matches. A log waits while one of its files is open or has lines in flight. Only
 * `isFirst` looks for removed directories. Rejects with the signal's reason.
 */
export async function moveToMatchedPaths(
  streams: Streams,
  options: Abortable & { readonly isFirst: boolean },
): Promise<void> {
  const { context } = streams;
  const { entry, deps } = context;
  if (!followsLinks(entry)) return;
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
  for (const ofLog of Map.groupBy(moves, ([, path]) => path).values())
    if (ofLog.every(isFree)) for (const [checkpoint, path] of ofLog) move(checkpoint, path, streams);
}

function followsLinks(entry: Entry): boolean {
  return entry.followSymlinks !== false && !readsVolumes(entry);
}

/** Whether only its last component can have wildcards. */
function hasOneFolder({ segments }: Glob): boolean {
  return segments.every(
    ({ kind }, at) => kind === "literal" || (kind === "wild" && at === segments.length - 1),
  );
}

/** The link may also have pointed to other directories. Their logs may belong to other entries, with other redaction rules. */
function isOfLogIn(folder: string, { path, folder: own = dirname(path) }: Checkpoint): boolean {
  if (own === folder) return true;
  // An `olddir` has no file with the log's own name.
  return dirname(own) === folder && statOf(join(own, basename(path))) === undefined;
}

function move(checkpoint: Checkpoint, path: string, streams: Streams): void {
  const folder = checkpoint.folder ?? dirname(checkpoint.path);
  streams.dispatch(checkpoint, { kind: "pathReplaced", path });
  streams.dispatch(checkpoint, { kind: "reassigned", owner: streams.context.ownerFor(checkpoint) });
  streams.noteDirectory(checkpoint, join(folder, basename(path)));
}
