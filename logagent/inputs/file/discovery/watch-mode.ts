import { watchedFoldersMax } from "./watch-limits.ts";

/**
 * Why an entry is polled, as a clause. Undefined if it is watched. See ADR 16.
 * `whyUnwatched` says why events would miss a change in a directory.
 */
export function whyPolled(
  { folders, link }: { readonly folders: readonly string[]; readonly link?: string | undefined },
  whyUnwatched: (folder: string) => string | undefined,
): string | undefined {
  if (link !== undefined) return `${link} may be a symlink or a second hard link`;
  if (folders.length > watchedFoldersMax()) return `it has more than ${watchedFoldersMax()} directories`;
  for (const folder of folders) {
    const why = whyUnwatched(folder);
    if (why !== undefined) return `${folder} ${why}`;
  }
  return undefined;
}
