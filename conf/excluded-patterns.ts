import { compileGlob, type Glob, GlobError } from "../base/patterns/glob.ts";
import type { FileEntry } from "./collect/entry.ts";
import { compileExcluded, excludedPaths } from "./collect/excluded-paths.ts";
import type { EntryCheck } from "./collect/parse-config.ts";
import { shownValue } from "./schema/field-issues.ts";

/** Refuses what is no pattern in `excludePaths`, and warns of one that does not do what it is there for. */
export const excludedPatterns: EntryCheck<FileEntry> = (entry) => {
  const warnings: string[] = [];
  for (const [index, pattern] of entry.excludePaths.entries()) {
    const name = `excludePaths[${index}] is ${shownValue(pattern)}`;
    const compiled = compiledOr(() => compileExcluded(pattern));
    if (compiled instanceof GlobError) return { refusal: `${name}: ${compiled.why}` };
    const paths = compiledOr(() => compileGlob(entry.path));
    // Somebody else says what is wrong with the path.
    if (paths instanceof GlobError) return {};
    if (!paths.some((path) => compiled.some((excluded) => mayOverlap(path, excluded)))) {
      warnings.push(`${name} and leaves out nothing, for the path leads elsewhere`);
    } else if (paths.every((path) => path.isLiteral && excludedPaths(entry)?.has(path.literalPrefix))) {
      warnings.push(`${name} and leaves out the path itself: nothing is shipped`);
    }
  }
  return { warnings };
};

function compiledOr(compile: () => readonly Glob[]): readonly Glob[] | GlobError {
  try {
    return compile();
  } catch (error) {
    if (error instanceof GlobError) return error;
    throw error;
  }
}

function mayOverlap({ literalPrefix: a }: Glob, { literalPrefix: b }: Glob): boolean {
  return a.startsWith(b) || b.startsWith(a);
}
