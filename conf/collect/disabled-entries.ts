import { isDeepStrictEqual } from "node:util";
import {
  compileGlob,
  EXPANSIONS_MAX,
  expandBraces,
  GlobError,
  matchesAny,
  orGlobError,
} from "../../base/patterns/glob.ts";
import { type MergedList, pathValues } from "../fleet/merge-lists.ts";
import { type Entry, type FileEntry, isFileEntry } from "./entry.ts";
import { excludedPaths } from "./excluded-paths.ts";
import { parseEntry } from "./parse-entry.ts";
import { interpolate, type Variables } from "./variables.ts";

/** A disabled entry owns no files, so a catch-all entry ships them. Warns if that entry lacks some of the disabled one's redaction. */
export function lostRedactionWarnings(
  { off, hidden }: MergedList,
  running: readonly Entry[],
  variables: Variables = new Map(),
): readonly string[] {
  const disabled = [...off, ...hidden.flatMap(({ entry, by }) => (by.isOff ? entry : []))]
    .map(({ written }) => parseEntry(written))
    .flatMap((parsed) => (parsed.kind === "invalid" ? [] : parsed.value))
    .filter(isFileEntry)
    .filter(({ redact }) => redact.length > 0);
  if (disabled.length === 0) return [];
  const values = pathValues(variables);
  const resolve = (pattern: string) => interpolate(pattern, values);
  const owners = running.filter(isFileEntry).map((entry) => ({ entry, selects: selectorOf(entry, resolve) }));
  const warnings = disabled.flatMap(({ path, redact }) => {
    const isKept = (entry: FileEntry) =>
      redact.every((rule) => entry.redact.some((own) => isDeepStrictEqual(own, rule)));
    const patterns = orGlobError(() => expandBraces(resolve(path), EXPANSIONS_MAX));
    if (patterns instanceof GlobError) return [];
    return patterns
      .flatMap((pattern) => owners.find(({ selects }) => selects(pattern))?.entry ?? [])
      .filter((entry) => !isKept(entry))
      .map(
        (entry) =>
          `${JSON.stringify(path)} is disabled, so the entry ${JSON.stringify(entry.path)} ships its files without their redaction: add them to that entry's excludePaths`,
      );
  });
  return [...new Set(warnings)];
}

/** A pattern stands for its files, because a wider pattern also matches its wildcards. */
function selectorOf(entry: FileEntry, resolve: (pattern: string) => string): (pattern: string) => boolean {
  const selects = orGlobError(() => {
    const excludePaths = entry.excludePaths.map(resolve);
    const [globs, excluded] = [compileGlob(resolve(entry.path)), excludedPaths({ excludePaths })];
    const excludedAsIs = new Set(excludePaths.flatMap((one) => expandBraces(one, EXPANSIONS_MAX)));
    return (pattern: string) =>
      matchesAny(globs, pattern) && !excludedAsIs.has(pattern) && excluded?.has(pattern) !== true;
  });
  // Another check reports an invalid pattern.
  return selects instanceof GlobError ? () => false : selects;
}
