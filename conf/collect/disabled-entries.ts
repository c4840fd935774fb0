import { isDeepStrictEqual } from "node:util";
import { compileGlob, GlobError, matchesAny } from "../../base/patterns/glob.ts";
import type { MergedList } from "../fleet/merge-lists.ts";
import { type Entry, type FileEntry, isFileEntry } from "./entry.ts";
import { excludedPaths } from "./excluded-paths.ts";
import { parseEntry } from "./parse-entry.ts";

/** A disabled entry owns no files, so a catch-all entry ships them. Warns if that entry lacks some of the disabled one's redaction. */
export function lostRedactionWarnings(
  { off, hidden }: MergedList,
  running: readonly Entry[],
): readonly string[] {
  const disabled = [...off, ...hidden.flatMap(({ entry, by }) => (by.isOff ? entry : []))];
  const redacting = disabled.flatMap(({ written }) => {
    const parsed = parseEntry(written);
    return parsed.kind !== "invalid" && isFileEntry(parsed.value) && parsed.value.redact.length > 0
      ? parsed.value
      : [];
  });
  if (redacting.length === 0) return [];
  const owners = running.filter(isFileEntry).map((entry) => ({ entry, selects: selectorOf(entry) }));
  return redacting.flatMap(({ path, redact }) => {
    // A pattern stands for its files, because a wider pattern also matches its wildcards.
    const { entry } = owners.find(({ selects }) => selects(path)) ?? {};
    if (
      entry === undefined ||
      redact.every((rule) => entry.redact.some((own) => isDeepStrictEqual(own, rule)))
    )
      return [];
    return `${JSON.stringify(path)} is disabled, so the entry ${JSON.stringify(entry.path)} ships its files without their redaction: add them to that entry's excludePaths`;
  });
}

function selectorOf(entry: FileEntry): (path: string) => boolean {
  try {
    const [globs, excluded] = [compileGlob(entry.path), excludedPaths(entry)];
    return (path) => matchesAny(globs, path) && excluded?.has(path) !== true;
  } catch (error) {
    // Another check reports an invalid pattern.
    if (error instanceof GlobError) return () => false;
    throw error;
  }
}
