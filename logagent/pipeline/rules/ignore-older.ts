import type { Entry } from "../../../conf/collect/entry.ts";

/**
 * Whether `ignoreOlderThanSeconds` excludes a file. It never excludes a known file, whose rest must still be shipped.
 * Times are milliseconds since the Unix epoch.
 */
export function isIgnoredByAge(
  { ignoreOlderThanSeconds }: Pick<Entry, "ignoreOlderThanSeconds">,
  file: { readonly mtimeMs: number; readonly nowMs: number; readonly isKnown: boolean },
): boolean {
  if (ignoreOlderThanSeconds === undefined || file.isKnown) return false;
  return file.nowMs - file.mtimeMs > ignoreOlderThanSeconds * 1000;
}
