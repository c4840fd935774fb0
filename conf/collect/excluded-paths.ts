import { compileGlob, type Glob, matcherIn, matchesAny } from "../../base/patterns/glob.ts";
import { ARCHIVE_FOLDER, unambiguousActiveNames } from "../../base/patterns/rotated-names.ts";
import type { Entry } from "./entry.ts";

/** What editors and scripts append to a file's name for its last or next version. */
const VERSION_MARK = /(?:~|\.(?:bak|orig|new|tmp))$/;

/** A matcher for an entry's `excludePaths`. */
export interface ExcludedPaths {
  /** Whether the file is excluded, by its current name, its name before rotation, or the name of the file that it is a version of. */
  has(path: string): boolean;
  /** Whether everything below this folder is excluded. */
  hasAllIn(folder: string): boolean;
}

/** Undefined if the entry excludes nothing. Throws GlobError. */
export function excludedPaths({
  excludePaths,
}: Partial<Pick<Entry, "excludePaths">>): ExcludedPaths | undefined {
  if (excludePaths === undefined || excludePaths.length === 0) return undefined;
  const globs = excludePaths.flatMap(compileExcluded);
  const wholeFolders = globs.filter(({ segments }) => segments.at(-1)?.kind === "any-depth");
  // These follow their logs into an `olddir`. A pattern such as `/var/log/*` would exclude that directory's own logs too.
  const namedLogs = globs.filter(({ segments }) => segments.at(-1)?.kind === "literal");
  // Queries arrive folder by folder, with up to 100,000 names each, so cache the last folder's matcher.
  let folder: string | undefined;
  let matches: ReturnType<typeof matcherIn>;
  let matchesAbove: typeof matches;
  return {
    has: (path) => {
      const nameAt = path.lastIndexOf("/") + 1;
      if (folder?.length !== nameAt || !path.startsWith(folder)) {
        folder = path.slice(0, nameAt);
        matches = matcherIn(folder, globs);
        const aboveTo = folder.lastIndexOf("/", nameAt - 2) + 1;
        // `db-backup` has logs of its own.
        const isOldDir = ARCHIVE_FOLDER.exec(folder.slice(aboveTo, -1))?.index === 0;
        matchesAbove = isOldDir ? matcherIn(folder.slice(0, aboveTo), namedLogs) : undefined;
      }
      if (matches === undefined && matchesAbove === undefined) return false;
      const name = path.slice(nameAt);
      // `mysql` may be a directory, and `app-20270101.log` a log of its own.
      const isMoved = (log: string) =>
        log.includes(".") && name.startsWith(log) && matchesAbove?.(log) === true;
      const isExcluded = (log: string) => matches?.(log) === true || isMoved(log);
      const hasName = (one: string) =>
        matches?.(one) === true || unambiguousActiveNames(one).some(isExcluded);
      const original = name.replace(VERSION_MARK, "");
      return hasName(name) || (original !== name && hasName(original));
    },
    hasAllIn: (path) => matchesAny(wholeFolders, path),
  };
}

/** Matches dot files too. A literal path, or one that ends in "/", also covers all below it. Throws GlobError. */
export function compileExcluded(pattern: string): readonly Glob[] {
  const globs = compileGlob(pattern, { dot: true });
  const isFolder = pattern.endsWith("/") || globs.every(({ isLiteral }) => isLiteral);
  return isFolder ? [...globs, ...compileGlob(`${pattern}/**`, { dot: true })] : globs;
}
