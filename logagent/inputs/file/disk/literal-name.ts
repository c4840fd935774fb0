import { compileGlob, escapeGlob, matchesAny } from "../../../../base/patterns/glob.ts";
import type { MountTable } from "./mount-table.ts";
import { statOf } from "./stat-of.ts";

/** Wildcard characters. Real file names may contain them too. */
const WILD = /[[\]{}?*]/;

/**
 * Detects a file that is named exactly like the pattern, but does not match it: `[shop].log`. Returns a clause with the
 * correct spelling, or undefined if there is no such file.
 */
export function literalNameProblem(
  pattern: string,
  mounts: Pick<MountTable, "refusalBehind">,
): string | undefined {
  if (!WILD.test(pattern) || matchesAny(compileGlob(pattern), pattern)) return undefined;
  if (mounts.refusalBehind(pattern) !== undefined) return undefined;
  if (statOf(pattern) === undefined) return undefined;
  const spelling = JSON.stringify(escapeGlob(pattern));
  return `a file with exactly this name exists, but the path is a glob that does not match it; escape it as ${spelling}`;
}
