/** Reports which files an entry would match. It reads no file content, and reveals nothing outside `allow`. */

import { closeSync, constants, openSync } from "node:fs";
import { dirname } from "node:path";
import { type Clock, sleepUnlessAborted } from "../../../base/async/clock.ts";
import { TimeSlice } from "../../../base/async/slice.ts";
import { unlessSystemError } from "../../../base/errors.ts";
import { compileGlob, type Glob } from "../../../base/patterns/glob.ts";
import { type Entry, entrySchema } from "../../../conf/collect/entry.ts";
import { excludedPaths } from "../../../conf/collect/excluded-paths.ts";
import { interpolateEntry } from "../../../conf/collect/interpolate.ts";
import { type ListRules, listChecks } from "../../../conf/collect/list-checks.ts";
import {
  type Matches,
  QUERY_BYTES_MAX,
  type QueryEntry,
  RESPONSE_NAMES_MAX,
  readMatchQuery,
} from "../../../conf/fleet/query.ts";
import { type FoundFiles, fileAt, findFiles } from "../../files/glob-walk.ts";
import { type MountRefusal, MountTable } from "../../files/mounts.ts";
import { type AllowList, compileAllowList, type OwnFiles } from "../../files/open.ts";
import { type FileStats, realPathOf } from "../../files/stat.ts";
import { isSystemBinary } from "../../files/system-binaries.ts";
import { fileKeyOf } from "../../files/times.ts";

/** For all entries of a query together. */
const TIMEOUT_MS = 2_000;
/** Limits per entry. A task's limits are ten times as high. */
const WALK = { filesMax: 10_000, foldersMax: 2_000 } as const;

/** Fixed texts, because the walk's messages are unbounded and a refusal may contain a secret variable. */
const NOTES = {
  refused: "the agent would reject this entry",
  late: "the agent's search timed out",
  partial: "the search was incomplete, so more files may match",
  folder: "a directory cannot be read",
  mount: "network mounts and virtual file systems are not searched",
  outside: "a symlink points outside the allow list",
  own: "the agent's own files are excluded",
  binary: "binary system files are skipped",
  unreadable: "some files cannot be read",
} as const;

export interface MatchDeps {
  readonly rules: ListRules;
  readonly kubeletDir?: string | undefined;
  readonly own?: OwnFiles | undefined;
  readonly clock: Clock;
  readonly signal: AbortSignal;
}

interface MatchContext extends MatchDeps {
  readonly allow: AllowList;
  readonly mounts: WalkBoundary;
}

/** Returns the response, or undefined if the value is not a match query. Rejects with the signal's reason. */
export async function matchFiles(value: Uint8Array, deps: MatchDeps): Promise<string | undefined> {
  const query = readMatchQuery(value);
  if (query === undefined) return undefined;
  const { clock, rules } = deps;
  const timeout = new AbortController();
  const signal = AbortSignal.any([deps.signal, timeout.signal]);
  const timer = sleepUnlessAborted(clock, TIMEOUT_MS, { signal }).then(() => timeout.abort());
  const context = {
    ...deps,
    signal,
    allow: compileAllowList(rules.allow, deps.kubeletDir),
    mounts: new WalkBoundary(rules.allow, clock),
  };
  const matches: Matches[] = [];
  try {
    for (const requested of query.match) matches.push(await matchesInTime(requested, context));
  } finally {
    timeout.abort();
    await timer;
  }
  deps.signal.throwIfAborted();
  const text = JSON.stringify({ matches });
  if (Buffer.byteLength(text) <= QUERY_BYTES_MAX) return text;
  return JSON.stringify({ matches: matches.map((one) => ({ ...one, names: [] })) });
}

/** After a timeout, returns what was counted so far. */
async function matchesInTime(requested: QueryEntry, context: MatchContext): Promise<Matches> {
  const { signal, clock, mounts } = context;
  const tally = new Tally();
  try {
    const slice = new TimeSlice(clock);
    await slice.yieldTurn({ signal });
    const entry = acceptedEntry(requested, context.rules);
    if (entry === undefined) return tally.with([NOTES.refused]);
    const globs = compileGlob(entry.path);
    const found = await findFiles(globs, { ...WALK, signal, mounts, excluded: excludedPaths(entry) });
    for (const path of found.paths) {
      if (slice.isOver) await slice.yieldTurn({ signal });
      tally.add(path, probe(path, globs, context));
    }
    return tally.with(notesOf(found));
  } catch (error) {
    if (!signal.aborted) throw error;
    return tally.with([NOTES.late]);
  }
}

/** The entry with its variables filled in, or undefined if the agent would reject it. */
function acceptedEntry(requested: QueryEntry, rules: ListRules): Entry | undefined {
  const entry = entrySchema.safeParse({ ...requested, topic: "any" }).data;
  if (entry === undefined || listChecks(rules).some((check) => check(entry).refusal !== undefined))
    return undefined;
  return interpolateEntry(entry, rules.variables).entry;
}

/** Returns a note if the file would not be shipped, and undefined if it does not exist. */
function probe(
  path: string,
  globs: readonly Glob[],
  { allow, own, mounts }: MatchContext,
): FileStats | string | undefined {
  const real = realPathOf(path);
  if (real !== undefined && !allow.allows(real)) return NOTES.outside;
  const found = fileAt(path, globs);
  if (found.kind === "refused") return NOTES.unreadable;
  if (found.kind === "none" || real === undefined) return undefined;
  if (own?.whatIs(real, found.stats) !== undefined) return NOTES.own;
  if (isSystemBinary(path, { allow, mounts })) return NOTES.binary;
  return mayOpen(path) ? found.stats : NOTES.unreadable;
}

/** Opens the file, because access(2) ignores CAP_DAC_READ_SEARCH, which the agent's systemd unit relies on. */
function mayOpen(path: string): boolean {
  const fd = unlessSystemError(() =>
    openSync(path, constants.O_RDONLY | constants.O_NONBLOCK | constants.O_NOCTTY),
  );
  if (fd !== undefined) closeSync(fd);
  return fd !== undefined;
}

function notesOf({ problems, refusals }: FoundFiles): readonly string[] {
  return [
    ...problems.map(({ params }) => ("errno" in params ? NOTES.folder : NOTES.partial)),
    ...refusals.map(({ code }) => (code === "path-not-allowed" ? NOTES.outside : NOTES.mount)),
  ];
}

/** A file with several names counts once, because it ships once. */
class Tally {
  readonly #files = new Set<string>();
  readonly #names: string[] = [];
  readonly #notes = new Set<string>();
  #bytes = 0;

  add(path: string, found: FileStats | string | undefined): void {
    if (typeof found === "string") this.#notes.add(found);
    else if (found !== undefined && !this.#files.has(fileKeyOf(found))) {
      this.#files.add(fileKeyOf(found));
      this.#bytes = Math.min(this.#bytes + Number(found.size), Number.MAX_SAFE_INTEGER);
      if (this.#names.length < RESPONSE_NAMES_MAX) this.#names.push(path);
    }
  }

  with(notes: readonly string[]): Matches {
    const all = [...new Set([...this.#notes, ...notes])];
    return { files: this.#files.size, bytes: this.#bytes, names: this.#names, notes: all };
  }
}

/**
 * Limits the folder walk of a query. It stops at symlinks that leave `allow`, so the response reveals nothing outside.
 * It also stops at network mounts, even if the config allows them, because a hung mount would block all shipping.
 */
class WalkBoundary extends MountTable {
  /** The literal prefixes of the `allow` patterns. */
  readonly #roots: readonly string[];

  constructor(allow: readonly string[], clock: Pick<Clock, "monotonicMs">) {
    super({ clock, allowsNetwork: false });
    const globs = allow.flatMap((pattern) => compileGlob(pattern, { dot: true }));
    this.#roots = globs.map(({ literalPrefix }) => withSlash(literalPrefix));
  }

  /** The walk calls this before it follows a name. */
  override refusalBehind(path: string): MountRefusal | undefined {
    return (
      super.refusalBehind(path) ??
      (this.#leaves(path) ? { kind: "outside allow", why: NOTES.outside } : undefined)
    );
  }

  /** A path that does not exist is checked by its nearest existing ancestor. */
  #leaves(path: string): boolean {
    const real = realPathOf(path);
    if (real === undefined) return path !== "/" && this.#leaves(dirname(path));
    return real !== path && !this.#roots.some((root) => withSlash(real).startsWith(root));
  }
}

function withSlash(path: string): string {
  return path.endsWith("/") ? path : `${path}/`;
}
