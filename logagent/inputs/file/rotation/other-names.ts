import { basename, dirname, join } from "node:path";
import type { Abortable } from "../../../../base/async/abort.ts";
import { compileGlob, escapeGlob } from "../../../../base/patterns/glob.ts";
import {
  changingPartOf,
  FOLDER_DATE,
  formOf,
  isCompressedName,
  isDate,
  isNamedAfter,
  isOnlyDate,
  unambiguousLivePaths,
  uncompressedPath,
} from "../../../../base/patterns/rotated-names.ts";
import { findFiles } from "../discovery/glob-walk.ts";
import { folderMtimeNs } from "../fs/directory-cache.ts";
import { presentPath } from "../fs/open.ts";
import { realPathOf, statOf } from "../fs/stat.ts";
import { msOf, type NamedFile } from "../fs/times.ts";
import { byAge } from "../stream/age.ts";
import { isBornSince } from "../stream/blind-window.ts";
import { beginsLike, learnedName, type Named, type Relatives } from "./candidates.ts";
import { type Verdict, wasRenamed } from "./classify.ts";
import { hasStem } from "./directory-view.ts";
import type { IsInGap, PathFacts } from "./findings.ts";
import { NEW } from "./origins.ts";

/**
 * Searches the compressed files beside these paths that are not named after them. One may have the rest of a known content. Or it was
 * written under a name of the pattern and compressed since the last search, as logs with a date in their name are.
 */
export async function findOtherNames(
  relatives: Relatives,
  searched: readonly string[],
  {
    patternFolders,
    searchedAtMs,
  }: { readonly patternFolders: Iterable<string>; readonly searchedAtMs: number },
): Promise<void> {
  const { view, context, findings } = relatives.parts;
  const folders = new Map<string, string[]>();
  // A whole folder may have come since, with compressed files alone.
  for (const folder of patternFolders)
    if (msOf(folderMtimeNs(folder) ?? 0n) >= searchedAtMs) folders.set(folder, []);
  for (const path of searched) {
    const orphans = relatives.origins.orphansAt(path);
    // An entry without wildcards has no other paths.
    if (path !== context.entry.path && !folders.has(dirname(path))) folders.set(dirname(path), []);
    if (orphans.length === 0) continue;
    for (const folder of await view.foldersFor(path, orphans)) {
      const lanes = folders.get(folder) ?? [];
      lanes.push(path);
      folders.set(folder, lanes);
    }
  }
  for (const [folder, orphanLanes] of folders) {
    const isSure = await findCompressedIn(folder, relatives, {
      hasOrphans: orphanLanes.length > 0,
      searchedAtMs,
    });
    if (!isSure) for (const logPath of orphanLanes) findings.unsurePaths.add(logPath);
  }
}

const WAS_LIVE: Verdict = {
  kind: "generation",
  why: "the entry matches the name that it had before it was moved or compressed",
};

/** False: one of them was renamed meanwhile, or is still being written. */
async function findCompressedIn(
  folder: string,
  relatives: Relatives,
  { hasOrphans, searchedAtMs }: { readonly hasOrphans: boolean; readonly searchedAtMs: number },
): Promise<boolean> {
  const { view } = relatives.parts;
  const { compressed } = await view.names(folder);
  const unknown = compressed.filter(
    (file) => !relatives.isKnown(file) && (hasOrphans || mayHaveBeenLive(file.path, relatives)),
  );
  const files = unknown.flatMap((one) => view.stat(one) ?? []).sort(byAge);
  let isSure = files.length === unknown.length;
  for (const file of files) {
    const mayBeNew = mayHaveBeenLive(file.path, relatives) && isBornSince(file, searchedAtMs);
    if (!mayBeNew && !hasOrphans) continue;
    const logPath = uncompressedPath(file.path);
    const origin = await relatives.origins.of({
      ...file,
      logPath,
      mayBeNew,
      isDoubtful: isOfOtherLog(logPath, relatives),
    });
    isSure &&= origin.kind !== "changing";
    if (mayBeNew || origin.kind === "copy")
      relatives.add({ ...file, logPath, origin, verdict: mayBeNew ? WAS_LIVE : undefined });
  }
  return isSure;
}

/** Is the path named after a file that is there, and that misses no generation? */
function isOfOtherLog(path: string, { origins }: Relatives): boolean {
  return unambiguousLivePaths(path).some(
    (log) => origins.orphansAt(log).length === 0 && statOf(log) !== undefined,
  );
}

function mayHaveBeenLive(foundPath: string, relatives: Relatives): boolean {
  const { paths, context } = relatives.parts;
  const path = uncompressedPath(foundPath);
  return context.matches(path) && !paths.has(path) && !relatives.isGenerationName(path);
}

const NOT_MOVED: Verdict = { kind: "unclear", why: "created in its directory, not moved there" };

/** Unknown files of one form that were born since the last search, the oldest first. */
interface NewFiles {
  readonly all: readonly NamedFile[];
  readonly byMark: ReadonlyMap<string, readonly NamedFile[]>;
  /** The forms of the paths for which they were tried as files of other logs. */
  readonly triedFor: Set<string>;
}

/**
 * Learns names from known generations. A log may be rotated to a name that no rule foresees: `latest.log` to `2026-11-21-1.log.gz`, or
 * `app.log` to `2026-11-21/app.log`. A new file whose name differs from that one only in its date or number is a suspect too.
 */
export class AlikeNames {
  readonly #relatives: Relatives;
  readonly #searchedAtMs: number;
  /** By logPath: the copies that this search has found. */
  readonly #copies: ReadonlyMap<string, readonly { readonly path: string }[]>;
  /** By folder and form. Thousands of logs may ask for the same. */
  readonly #newFiles = new Map<string, NewFiles>();

  /** Make it after the search for copies. */
  constructor(relatives: Relatives, searchedAtMs: number) {
    this.#relatives = relatives;
    this.#searchedAtMs = searchedAtMs;
    this.#copies = Map.groupBy(relatives.parts.findings.relatives, ({ origin }) =>
      origin.kind === "copy" ? origin.checkpoint.path : "",
    );
  }

  async find(facts: PathFacts, isInGap: IsInGap): Promise<void> {
    const { path: logPath } = facts;
    for (const [example = ""] of Map.groupBy(this.#examplesOf(facts), formOfPath).values()) {
      const files = await this.#newFilesLike(example, logPath);
      const mark = keptMark(example, logPath);
      const own = (mark === undefined ? files.all : (files.byMark.get(mark) ?? []))
        .filter((file) => this.#isUnknown(file))
        .map((file) => ({ ...file, ...named(file.path, logPath) }));
      if (own.length > 0)
        await this.#relatives.judgeUnknown(facts, isInGap, {
          known: [named(example, logPath)],
          unknown: own,
        });
      if (mark !== undefined) await this.#findOfOtherLanes(files, logPath);
    }
  }

  /** `gc.log.1.current` went to `gc.log.1`. So `gc.log.2` was `gc.log.2.current`, if the entry matches that path and no file is there. */
  async #findOfOtherLanes({ all, triedFor }: NewFiles, taughtBy: string): Promise<void> {
    if (triedFor.has(formOfPath(taughtBy))) return;
    triedFor.add(formOfPath(taughtBy));
    const relatives = this.#relatives;
    const { context, paths } = relatives.parts;
    for (const file of all) {
      const logPath = withMark(taughtBy, changingPartOf(file.path).mark);
      const isFree =
        context.matches(logPath) &&
        paths.get(logPath)?.live === undefined &&
        !relatives.isGenerationName(logPath);
      if (!isFree || !this.#isUnknown(file) || context.isForeign(file.path)) continue;
      if (isCompressedName(file.path)) {
        const origin = await relatives.origins.of({ ...file, logPath, mayBeNew: true, isDoubtful: false });
        relatives.add({ ...file, logPath, origin, verdict: WAS_LIVE });
      } else if (this.#isCopy(file, logPath)) continue;
      else if (wasRenamed(file.stats) || dirname(file.path) === dirname(logPath))
        relatives.add({ ...file, logPath, origin: NEW, verdict: WAS_LIVE });
      else relatives.add({ ...file, logPath: taughtBy, origin: NEW, verdict: NOT_MOVED });
    }
  }

  /** Does a plain file begin like a content that the logPath has had? */
  #isCopy(file: NamedFile, logPath: string): boolean {
    const { context, paths } = this.#relatives.parts;
    return (paths.get(logPath)?.records ?? []).some(
      (checkpoint) =>
        checkpoint.fingerprint.length > 0 && beginsLike(file, checkpoint, context.openLimits) === true,
    );
  }

  #isUnknown({ path, stats }: NamedFile): boolean {
    return !this.#relatives.isKnown({ path, identity: stats });
  }

  /** The paths of known generations that are not named after the log. */
  #examplesOf({ path: logPath, records }: PathFacts): readonly string[] {
    const { places, context } = this.#relatives.parts;
    const paths = records.flatMap((checkpoint) => {
      const place = places.get(checkpoint);
      if (place?.kind === "open") return presentPath(place.fd) ?? [];
      return place?.kind === "moved" || place?.kind === "compressed" ? place.path : [];
    });
    const examples = [...paths, ...(this.#copies.get(logPath) ?? []).map(({ path }) => path)].filter(
      (path) =>
        uncompressedPath(path) !== logPath &&
        !isNamedAfter(path, { log: logPath }) &&
        [dirname(path), dirname(dirname(path))].includes(dirname(logPath)),
    );
    // The target of a link has had its name from the start.
    return examples.length > 0 && context.deps.scans.mounts.linkTarget(logPath) !== undefined ? [] : examples;
  }

  /** One dated folder stands for all of them. */
  async #newFilesLike(example: string, logPath: string): Promise<NewFiles> {
    const known = this.#newFiles.get(formOfPath(example));
    if (known !== undefined) return known;
    const { view } = this.#relatives.parts;
    const isDated = (folder: string) => folder !== dirname(logPath) && isOnlyDate(basename(folder));
    const folders = isDated(dirname(example))
      ? [...(await view.foldersFor(logPath, []))].filter(isDated)
      : [dirname(example)];
    const { form } = changingPartOf(example);
    const all = (await Promise.all(folders.map((folder) => view.withForm(folder, form))))
      .flat()
      .flatMap((one) => (this.#relatives.isKnown(one) ? [] : (view.stat(one) ?? [])))
      .filter((file) => isBornSince(file, this.#searchedAtMs))
      .sort(byAge);
    const byMark = Map.groupBy(all, ({ path }) => changingPartOf(path).mark);
    const files = { all, byMark, triedFor: new Set<string>() };
    this.#newFiles.set(formOfPath(example), files);
    return files;
  }
}

function formOfPath(path: string): string {
  return join(dirname(path), changingPartOf(path).form);
}

/** The mark of a generation's name, if that is the date or number of the log's own name. Another mark then means another log. */
function keptMark(example: string, logPath: string): string | undefined {
  const { mark } = changingPartOf(example);
  const isKept =
    mark !== "" && mark === changingPartOf(logPath).mark && !hasStem(withMark(example, `${mark}0`), logPath);
  return isKept ? mark : undefined;
}

function withMark(path: string, mark: string): string {
  const old = changingPartOf(path).mark;
  const at = path.lastIndexOf(old);
  return path.slice(0, at) + mark + path.slice(at + old.length);
}

/** A number counts as a mark only behind the log's own name. `2.bak` may be any program's file, and gets a note. */
function named(path: string, logPath: string): Named {
  const { mark: inName, form } = changingPartOf(path);
  const inFolder = dirname(path) === dirname(logPath) ? "" : basename(dirname(path));
  const mark = [inName, inFolder].find(isDate) ?? (hasStem(path, logPath) ? inName : "");
  return { path, name: learnedName(logPath, { mark, form }) };
}

type Options = Abortable & { readonly searchedAtMs: number };

/**
 * Finds the days that a link has led to since the agent last looked: `latest` to `2026-11-21`, or `access.log` to
 * `2026/11/21/access.log`. Their paths differ from the present target only in the date.
 */
export class DatedTargets {
  readonly #relatives: Relatives;
  readonly #options: Options;
  /** By the folder of a target: the folders of the other days that have changed since the last search. */
  readonly #otherDays = new Map<string, readonly string[]>();

  constructor(relatives: Relatives, options: Options) {
    this.#relatives = relatives;
    this.#options = options;
  }

  async find(facts: PathFacts, isInGap: IsInGap): Promise<void> {
    const relatives = this.#relatives;
    const target = switchedTarget(facts);
    if (target === undefined) return;
    const folders = this.#otherDays.get(dirname(target)) ?? (await this.#listOtherDays(dirname(target)));
    this.#otherDays.set(dirname(target), folders);
    const paths = await Promise.all(folders.map((folder) => this.#pathsLike(target, folder)));
    const unknown = paths.flat().flatMap((path) => {
      const stats = statOf(path);
      const isNew = stats?.isFile() === true && isInGap({ path, stats });
      return isNew && !relatives.isKnown({ path, identity: stats })
        ? { ...namedByDay(path, facts), stats }
        : [];
    });
    if (unknown.length > 0)
      await relatives.judgeUnknown(facts, isInGap, {
        known: [namedByDay(target, facts)],
        unknown: unknown.sort(byAge),
      });
  }

  async #listOtherDays(folder: string): Promise<readonly string[]> {
    const { mounts } = this.#relatives.parts.context.deps.scans;
    const pattern = escapeGlob(folder).replace(FOLDER_DATE, (date) => date.replace(/\d+/g, "*"));
    // The walk returns a literal last name without a look at it, so this gives each folder once.
    const { paths } = await findFiles(compileGlob(`${pattern}/any`), { ...this.#options, mounts });
    return paths
      .map(dirname)
      .filter((other) => other !== folder && formOf(other) === formOf(folder) && FOLDER_DATE.test(other))
      .filter((other) => msOf(folderMtimeNs(other) ?? 0n) >= this.#options.searchedAtMs);
  }

  async #pathsLike(target: string, folder: string): Promise<readonly string[]> {
    const { mark, form } = changingPartOf(target);
    if (!isDate(mark)) return [join(folder, basename(target))];
    return (await this.#relatives.parts.view.withForm(folder, form)).map(({ path }) => path);
  }
}

/** Where a path leads now, if that is a dated folder and it has led to another one before. */
function switchedTarget({ path, records, live }: PathFacts): string | undefined {
  const earlier = records.flatMap(({ folder }) => folder ?? []).filter((folder) => FOLDER_DATE.test(folder));
  const target = earlier.length === 0 || live === undefined ? undefined : realPathOf(path);
  const folder = dirname(target ?? "");
  const date = FOLDER_DATE.exec(folder)?.[0];
  // If the entry names this day itself, no link has led to the others.
  return date === undefined || path.includes(date) || earlier.every((one) => one === folder)
    ? undefined
    : target;
}

function namedByDay(path: string, { path: logPath }: PathFacts): Named {
  const numbers = FOLDER_DATE.exec(dirname(path))?.[0].match(/\d+/g) ?? [];
  const mark = numbers.map((number) => number.padStart(2, "0")).join("-");
  return { path, name: learnedName(logPath, { mark, form: logPath }) };
}
