import { compileGlob, type Glob, matcherIn, matchesAny } from "../../base/patterns/glob.ts";
import { clearNamesBefore } from "../../base/patterns/rotated-names.ts";
import type { Entry } from "./entry.ts";

/** What the field `excludePaths` of an entry leaves out of its `path`. */
export interface ExcludedPaths {
  /** Is a file at this path left out: by its own name, or by one that it had before rotation? */
  has(path: string): boolean;
  /** Is all left out that is in this folder, and below it? */
  hasAllIn(folder: string): boolean;
}

/** Undefined: nothing is left out. Throws GlobError. */
export function excludedPaths({
  excludePaths,
}: Partial<Pick<Entry, "excludePaths">>): ExcludedPaths | undefined {
  if (excludePaths === undefined || excludePaths.length === 0) return undefined;
  const globs = excludePaths.flatMap(compileExcluded);
  const wholeFolders = globs.filter(({ segments }) => segments.at(-1)?.kind === "any-depth");
  // One folder after another is asked about, with up to 100,000 names each.
  let folder: string | undefined;
  let matches: ReturnType<typeof matcherIn>;
  return {
    has: (path) => {
      const nameAt = path.lastIndexOf("/") + 1;
      if (folder?.length !== nameAt || !path.startsWith(folder)) {
        folder = path.slice(0, nameAt);
        matches = matcherIn(folder, globs);
      }
      if (matches === undefined) return false;
      const name = path.slice(nameAt);
      return matches(name) || clearNamesBefore(name).some(matches);
    },
    hasAllIn: (path) => matchesAny(wholeFolders, path),
  };
}

/** With dot files, and with all that is in a folder that is named, or ends in "/". Throws GlobError. */
export function compileExcluded(pattern: string): readonly Glob[] {
  const globs = compileGlob(pattern, { dot: true });
  const isFolder = pattern.endsWith("/") || globs.every(({ isLiteral }) => isLiteral);
  return isFolder ? [...globs, ...compileGlob(`${pattern}/**`, { dot: true })] : globs;
}
