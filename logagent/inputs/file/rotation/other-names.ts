// Searches for rotated files that are not named after their log. These run after the search by name.

import { basename, dirname, join } from "node:path";
import { memoize } from "../../../../base/memoize.ts";
import { compileGlob, escapeGlob, matchesAny } from "../../../../base/patterns/glob.ts";
import {
  changingPartOf,
  FOLDER_DATE,
  isCompressedName,
  isDate,
  isNamedAfter,
  isOnlyDate,
  isTarball,
  type RotatedName,
  templateOf,
  unambiguousActivePaths,
  uncompressedPath,
} from "../../../../base/patterns/rotated-names.ts";
import { hasChangedSince } from "../../../files/directory-cache.ts";
import { findFiles } from "../../../files/glob-walk.ts";
import { realPathOf, statOf } from "../../../files/stat.ts";
import { type NamedFile, wasRenamed } from "../../../files/times.ts";
import { byAge } from "../stream/age.ts";
import type { CandidateSearch } from "./candidates.ts";
import type { Classification } from "./classify.ts";
import { hasStem } from "./declared-files.ts";
import type { Named } from "./directory-view.ts";
import type { IsInWindow, PathFacts } from "./findings.ts";
import { pathOfPlace } from "./match-copy.ts";
import { NEW } from "./origins.ts";

export const WAS_ACTIVE: Classification = {
  kind: "rotated",
  why: "the entry matches the name that it had before it was moved or compressed",
};

const NOT_MOVED: Classification = {
  kind: "ambiguous",
  why: "created in its directory, not moved there",
};

/** The unknown files with one name template that were created since the last search, oldest first. */
interface NewFiles {
  readonly all: readonly NamedFile[];
  readonly bySuffix: ReadonlyMap<string, readonly NamedFile[]>;
  /** The templates of the log paths for which `#findOfOtherPaths` has tried these files. */
  readonly triedFor: Set<string>;
}

/**
 * Searches the archives near these paths that are not named after them. One may hold the rest of a known stream. Or the glob
 * matched its original, which was created and compressed since the last search, as happens with dated logs.
 */
export async function findOtherArchives(search: CandidateSearch, searched: readonly string[]): Promise<void> {
  const { view, context, findings } = search;
  const { patternFolders, searchedAtMs } = search.options;
  const folders = new Map<string, string[]>();
  // A directory may have appeared since the last search, with nothing but archives.
  for (const folder of patternFolders)
    if (view.hasChangedSince(folder, searchedAtMs(folder))) folders.set(folder, []);
  for (const path of searched) {
    const orphans = search.origins.orphansAt(path);
    // An entry without wildcards has no other paths.
    if (path !== context.entry.path && !folders.has(dirname(path))) folders.set(dirname(path), []);
    if (orphans.length === 0) continue;
    for (const folder of await view.foldersFor(path, orphans))
      folders.getOrInsertComputed(folder, () => []).push(path);
  }
  for (const [folder, orphanPaths] of folders) {
    const isConsistent = await findCompressedIn(folder, search, { hasOrphans: orphanPaths.length > 0 });
    if (!isConsistent) for (const logPath of orphanPaths) findings.racedPaths.add(logPath);
  }
}

/** Returns false if an archive was renamed meanwhile, or is still being written. */
async function findCompressedIn(
  folder: string,
  search: CandidateSearch,
  { hasOrphans }: { readonly hasOrphans: boolean },
): Promise<boolean> {
  const { view } = search;
  const { compressed } = await view.names(folder);
  const unknown = compressed.filter(
    (file) => !search.isKnown(file) && (hasOrphans || mayHaveBeenActive(file.path, search)),
  );
  const files = unknown.flatMap((one) => view.stat(one) ?? []).sort(byAge);
  let isConsistent = files.length === unknown.length;
  for (const file of files) {
    const logPath = uncompressedPath(file.path);
    const mayBeNew = mayHaveBeenActive(file.path, search) && search.isNewAt(logPath, file);
    if (!mayBeNew && !hasOrphans) continue;
    const origin = await search.origins.of({
      ...file,
      logPath,
      mayBeNew,
      mayBeUnrelated: isOfOtherLog(logPath, search),
    });
    isConsistent &&= origin.kind !== "changing";
    if (mayBeNew || origin.kind === "copy")
      search.add({ ...file, logPath, origin, classification: mayBeNew ? WAS_ACTIVE : undefined });
  }
  return isConsistent;
}

/** Whether the path is named after an existing log that has no orphans. */
function isOfOtherLog(path: string, { origins }: CandidateSearch): boolean {
  return unambiguousActivePaths(path).some(
    (log) => origins.orphansAt(log).length === 0 && statOf(log) !== undefined,
  );
}

function mayHaveBeenActive(foundPath: string, search: CandidateSearch): boolean {
  const { paths, context } = search;
  const path = uncompressedPath(foundPath);
  if (!context.matches(path) || paths.has(path) || search.isRotatedName(path)) return false;
  return !isUnwantedArchive(foundPath, search) || search.isNamedLikeLog(path);
}

/** A glob such as `*` matches the original of any archive, even of a database dump that the entry excludes. */
function isUnwantedArchive(path: string, { context }: CandidateSearch): boolean {
  const { entry, patterns, deps } = context;
  if (!matchesAny(deps.owners.globsOf(patterns.path), path)) return false;
  return entry.archives === false || !context.matches(path) || isTarball(path);
}

/**
 * Learns name templates from known rotated files. A log may be rotated to a name that no rule covers: `latest.log` to
 * `2026-11-21-1.log.gz`, or `app.log` to `2026-11-21/app.log`. A new file whose name differs from that one only in its date or
 * number is a candidate too.
 */
export class LearnedNames {
  readonly #search: CandidateSearch;
  /** The copies that this search has found, by log path. */
  readonly #copies: ReadonlyMap<string, readonly { readonly path: string }[]>;
  /** By directory and template. Thousands of logs may need the same files. */
  readonly #newFiles = new Map<string, Promise<NewFiles>>();

  /** Create it after the search for copies. */
  constructor(search: CandidateSearch) {
    this.#search = search;
    this.#copies = Map.groupBy(search.findings.candidates, ({ origin }) =>
      origin.kind === "copy" ? origin.checkpoint.path : "",
    );
  }

  async find(facts: PathFacts, isInWindow: IsInWindow): Promise<void> {
    const { path: logPath } = facts;
    for (const [example = ""] of Map.groupBy(this.#examplesOf(facts), templateOfPath).values()) {
      const files = await this.#newFiles.getOrInsertComputed(templateOfPath(example), () =>
        this.#newFilesLike(example, logPath),
      );
      const suffix = keptSuffix(example, logPath);
      const own = (suffix === undefined ? files.all : (files.bySuffix.get(suffix) ?? []))
        .filter((file) => this.#isUnknown(file))
        .map((file) => ({ ...file, ...named(file.path, logPath) }));
      if (own.length > 0)
        await this.#search.classifyUnknown(facts, isInWindow, {
          known: [named(example, logPath)],
          unknown: own,
        });
      if (suffix !== undefined) await this.#findOfOtherPaths(files, logPath);
    }
  }

  /**
   * If `gc.log.1.current` became `gc.log.1`, then `gc.log.2` was `gc.log.2.current`, provided that the entry matches that path
   * and no file is there.
   */
  async #findOfOtherPaths({ all, triedFor }: NewFiles, exampleLog: string): Promise<void> {
    if (triedFor.has(templateOfPath(exampleLog))) return;
    triedFor.add(templateOfPath(exampleLog));
    const search = this.#search;
    const { context, paths } = search;
    for (const file of all) {
      const logPath = withSuffix(exampleLog, changingPartOf(file.path).suffix);
      const isFree =
        context.matches(logPath) &&
        paths.get(logPath)?.active === undefined &&
        !search.isRotatedName(logPath);
      if (!isFree || !this.#isUnknown(file) || context.isForeign(file.path)) continue;
      if (isCompressedName(file.path)) {
        const origin = await search.origins.of({ ...file, logPath, mayBeNew: true, mayBeUnrelated: false });
        search.add({ ...file, logPath, origin, classification: WAS_ACTIVE });
      } else if (this.#isCopy(file, logPath)) continue;
      else if (wasRenamed(file.stats) || dirname(file.path) === dirname(logPath))
        search.add({ ...file, logPath, origin: NEW, classification: WAS_ACTIVE });
      else search.add({ ...file, logPath: exampleLog, origin: NEW, classification: NOT_MOVED });
    }
  }

  /** Whether a plain file starts like one of the path's streams. */
  #isCopy(file: NamedFile, logPath: string): boolean {
    const { context, paths } = this.#search;
    return (paths.get(logPath)?.checkpoints ?? []).some(
      (checkpoint) =>
        checkpoint.fingerprint.length > 0 && context.startsWith(file, checkpoint.fingerprint) === true,
    );
  }

  #isUnknown({ path, stats }: NamedFile): boolean {
    return !this.#search.isKnown({ path, identity: stats });
  }

  /** The paths of the known rotated files that are not named after the log. */
  #examplesOf({ path: logPath, checkpoints }: PathFacts): readonly string[] {
    const { places, context } = this.#search;
    const paths = checkpoints.flatMap((checkpoint) => pathOfPlace(places.get(checkpoint)) ?? []);
    const examples = [...paths, ...(this.#copies.get(logPath) ?? []).map(({ path }) => path)].filter(
      (path) =>
        uncompressedPath(path) !== logPath &&
        // `app.0.log` is named like one of its own rotated files.
        (basename(uncompressedPath(path)) === basename(logPath) || !isNamedAfter(path, { log: logPath })) &&
        [dirname(path), dirname(dirname(path))].includes(dirname(logPath)),
    );
    // A symlink's target was created under its name, so it says nothing about rotation.
    return examples.length > 0 && context.deps.scans.mounts.linkTarget(logPath) !== undefined ? [] : examples;
  }

  /** If the example is in a dated directory, all dated directories are searched. */
  async #newFilesLike(example: string, logPath: string): Promise<NewFiles> {
    const { view } = this.#search;
    const isDated = (folder: string) => folder !== dirname(logPath) && isOnlyDate(basename(folder));
    const folders = isDated(dirname(example))
      ? [...(await view.foldersFor(logPath, []))].filter(isDated)
      : [dirname(example)];
    const { template } = changingPartOf(example);
    const all = (await Promise.all(folders.map((folder) => view.withTemplate(folder, template))))
      .flat()
      .flatMap((one) => (this.#search.isKnown(one) ? [] : (view.stat(one) ?? [])))
      .filter((file) => this.#search.isNewSinceSearch(logPath, file))
      .sort(byAge);
    const bySuffix = Map.groupBy(all, ({ path }) => changingPartOf(path).suffix);
    return { all, bySuffix, triedFor: new Set() };
  }
}

function templateOfPath(path: string): string {
  return join(dirname(path), changingPartOf(path).template);
}

/** The example's suffix, if the log's own name has the same date or number. A different suffix then means a different log. */
function keptSuffix(example: string, logPath: string): string | undefined {
  const { suffix } = changingPartOf(example);
  const isKept =
    suffix !== "" &&
    suffix === changingPartOf(logPath).suffix &&
    !hasStem(withSuffix(example, `${suffix}0`), logPath);
  return isKept ? suffix : undefined;
}

function withSuffix(path: string, suffix: string): string {
  const old = changingPartOf(path).suffix;
  const at = path.lastIndexOf(old);
  return path.slice(0, at) + suffix + path.slice(at + old.length);
}

/**
 * A number is a rotation suffix only after the log's own name. `2.bak` may be any program's file, and is reported as
 * ambiguous.
 */
function named(path: string, logPath: string): Named {
  const { suffix: inName, template } = changingPartOf(path);
  const inFolder = dirname(path) === dirname(logPath) ? "" : basename(dirname(path));
  const suffix = [inName, inFolder].find(isDate) ?? (hasStem(path, logPath) ? inName : "");
  return { path, name: learnedName(logPath, { suffix, template }) };
}

/**
 * Finds the dated directories that a symlink pointed to since the last search: `latest` to `2026-11-21`, or `access.log` to
 * `2026/11/21/access.log`. Their paths differ from the current target only in the date.
 */
export class DatedTargets {
  readonly #search: CandidateSearch;
  /** By a target's directory: the directories of other dates that have changed since the last search. */
  readonly #otherDays = memoize((folder: string) => this.#listOtherDays(folder));

  constructor(search: CandidateSearch) {
    this.#search = search;
  }

  async find(facts: PathFacts, isInWindow: IsInWindow): Promise<void> {
    const search = this.#search;
    // A confined entry does not list directories that a symlink names.
    const target = search.context.confine === undefined ? switchedTarget(facts) : undefined;
    if (target === undefined) return;
    const folders = await this.#otherDays(dirname(target));
    const paths = await Promise.all(folders.map((folder) => this.#pathsLike(target, folder)));
    const unknown = paths.flat().flatMap((path) => {
      const stats = statOf(path);
      const isNew = stats?.isFile() === true && isInWindow({ path, stats });
      return isNew && !search.isKnown({ path, identity: stats }) ? { ...namedByDay(path, facts), stats } : [];
    });
    if (unknown.length > 0)
      await search.classifyUnknown(facts, isInWindow, {
        known: [namedByDay(target, facts)],
        unknown: unknown.sort(byAge),
      });
  }

  async #listOtherDays(folder: string): Promise<readonly string[]> {
    const { signal, searchedAtMs } = this.#search.options;
    const { mounts } = this.#search.context.deps.scans;
    const pattern = escapeGlob(folder).replace(FOLDER_DATE, (date) => date.replace(/\d+/g, "*"));
    // The walk does not stat a literal last component, so this returns each directory once.
    const { paths } = await findFiles(compileGlob(`${pattern}/any`), { signal, mounts });
    return paths
      .map(dirname)
      .filter(
        (other) => other !== folder && templateOf(other) === templateOf(folder) && FOLDER_DATE.test(other),
      )
      .filter((other) => hasChangedSince(other, searchedAtMs(other)));
  }

  async #pathsLike(target: string, folder: string): Promise<readonly string[]> {
    const { suffix, template } = changingPartOf(target);
    const alike = (await this.#search.view.withTemplate(folder, template)).map(({ path }) => path);
    if (isDate(suffix)) return alike;
    const plain = join(folder, basename(target));
    return [plain, ...alike.filter((path) => isCompressedName(path) && uncompressedPath(path) === plain)];
  }
}

/** The path's real path, if that is in a dated directory and used to be in another one. */
function switchedTarget({ path, checkpoints, active }: PathFacts): string | undefined {
  const earlier = checkpoints
    .flatMap(({ folder }) => folder ?? [])
    .filter((folder) => FOLDER_DATE.test(folder));
  const target = earlier.length === 0 || active === undefined ? undefined : realPathOf(path);
  const folder = dirname(target ?? "");
  const date = FOLDER_DATE.exec(folder)?.[0];
  // If the date is in the path itself, no symlink is being switched.
  return date === undefined || path.includes(date) || earlier.every((one) => one === folder)
    ? undefined
    : target;
}

function namedByDay(path: string, { path: logPath }: PathFacts): Named {
  const numbers = FOLDER_DATE.exec(dirname(path))?.[0].match(/\d+/g) ?? [];
  const suffix = numbers.map((number) => number.padStart(2, "0")).join("-");
  return { path, name: learnedName(logPath, { suffix, template: logPath }) };
}

/** A name that matches no built-in rule, but follows the example of a known file of the log. */
function learnedName(
  logPath: string,
  { suffix, template }: Pick<RotatedName, "suffix" | "template">,
): RotatedName {
  return { original: basename(logPath), suffix, wildcard: template, template, isAppended: false };
}
