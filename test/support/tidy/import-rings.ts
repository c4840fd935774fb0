import path from "node:path";
import { importsOf, type SourceText } from "./source-text.ts";

/**
 * Files among `sources` that import one another in a ring, so that none of them can be read first. Imports of types count.
 * Returns a sentence per import that closes a ring, with the way around it.
 */
export function importRings(sources: readonly SourceText[]): string[] {
  const imports = new Map(sources.map((source) => [source.path, filesImportedBy(source)]));
  const seen = new Set<string>();
  const ringsFrom = (file: string, way: readonly string[]): string[] => {
    const start = way.indexOf(file);
    if (start !== -1) return [`imports go in a ring: ${[...way.slice(start), file].join(" → ")}`];
    if (seen.has(file)) return [];
    seen.add(file);
    return (imports.get(file) ?? []).flatMap((next) => ringsFrom(next, [...way, file]));
  };
  return sources.flatMap((source) => ringsFrom(source.path, []));
}

function filesImportedBy(source: SourceText): string[] {
  const names = importsOf(source).filter((name) => name.startsWith("."));
  return [...new Set(names.map((name) => path.posix.join(path.posix.dirname(source.path), name)))];
}
