import type { Entry } from "../../../conf/collect/entry.ts";

/**
 * Whether `ignoreOlderThanSeconds` excludes a file that is discovered at `atMs`. It doesn't apply to a known file, whose rest must
 * still be shipped. Times are milliseconds since the Unix epoch.
 */
export function isIgnoredByAge(
  { ignoreOlderThanSeconds }: Pick<Entry, "ignoreOlderThanSeconds">,
  { mtimeMs, atMs }: { readonly mtimeMs: number; readonly atMs: number },
): boolean {
  return ignoreOlderThanSeconds !== undefined && atMs - mtimeMs > ignoreOlderThanSeconds * 1000;
}
