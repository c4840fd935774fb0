import { dirname } from "node:path";
import { unambiguousLivePaths, uncompressedPath } from "../../../../base/patterns/rotated-names.ts";
import { folderMtimeNs } from "../../../state/checkpoints/folder-inodes.ts";
import { msOf } from "../disk/kernel-tick.ts";
import { statOf } from "../disk/stat-of.ts";
import { byAge } from "../lanes/age.ts";
import type { Verdict } from "../lanes/evidence.ts";
import { isBornSince } from "../lanes/gap.ts";
import type { Relatives } from "./relatives.ts";

/**
 * Searches the compressed files beside these paths that are not named after them. One may have the rest of a known content. Or it was
 * written under a name of the pattern and compressed since the last search, as logs with a date in their name are.
 */
export async function findOtherNames(
  relatives: Relatives,
  searched: readonly string[],
  {
    patternFolders,
    searchedAtMs,
  }: { readonly patternFolders: Iterable<string>; readonly searchedAtMs: number },
): Promise<void> {
  const { view, context, findings } = relatives.parts;
  const folders = new Map<string, string[]>();
  // A whole folder may have come since, with compressed files alone.
  for (const folder of patternFolders)
    if (msOf(folderMtimeNs(folder) ?? 0n) >= searchedAtMs) folders.set(folder, []);
  for (const path of searched) {
    const orphans = relatives.origins.orphansAt(path);
    // An entry without wildcards has no other paths.
    if (path !== context.entry.path && !folders.has(dirname(path))) folders.set(dirname(path), []);
    if (orphans.length === 0) continue;
    for (const folder of await view.foldersFor(path, orphans)) {
      const lanes = folders.get(folder) ?? [];
      lanes.push(path);
      folders.set(folder, lanes);
    }
  }
  for (const [folder, orphanLanes] of folders) {
    const isSure = await findCompressedIn(folder, relatives, {
      hasOrphans: orphanLanes.length > 0,
      searchedAtMs,
    });
    if (!isSure) for (const lane of orphanLanes) findings.unsureLanes.add(lane);
  }
}

export const WAS_LIVE: Verdict = {
  kind: "generation",
  why: "the entry matches the name that it had before it was moved or compressed",
};

/** False: one of them was renamed meanwhile, or is still being written. */
async function findCompressedIn(
  folder: string,
  relatives: Relatives,
  { hasOrphans, searchedAtMs }: { readonly hasOrphans: boolean; readonly searchedAtMs: number },
): Promise<boolean> {
  const { view } = relatives.parts;
  const { compressed } = await view.names(folder);
  const unknown = compressed.filter(
    (file) => !relatives.isKnown(file) && (hasOrphans || mayHaveBeenLive(file.path, relatives)),
  );
  const files = unknown.flatMap((one) => view.stat(one) ?? []).sort(byAge);
  let isSure = files.length === unknown.length;
  for (const file of files) {
    const mayBeNew = mayHaveBeenLive(file.path, relatives) && isBornSince(file, searchedAtMs);
    if (!mayBeNew && !hasOrphans) continue;
    const lane = uncompressedPath(file.path);
    const origin = await relatives.origins.of({
      ...file,
      lane,
      mayBeNew,
      isDoubtful: isOfOtherLog(lane, relatives),
    });
    isSure &&= origin.kind !== "changing";
    if (mayBeNew || origin.kind === "copy")
      relatives.add({ ...file, lane, origin, verdict: mayBeNew ? WAS_LIVE : undefined });
  }
  return isSure;
}

/** Is the path named after a file that is there, and that misses no generation? */
function isOfOtherLog(path: string, { origins }: Relatives): boolean {
  return unambiguousLivePaths(path).some(
    (log) => origins.orphansAt(log).length === 0 && statOf(log) !== undefined,
  );
}

function mayHaveBeenLive(foundPath: string, relatives: Relatives): boolean {
  const { paths, context } = relatives.parts;
  const path = uncompressedPath(foundPath);
  return context.matches(path) && !paths.has(path) && !relatives.isGenerationName(path);
}
