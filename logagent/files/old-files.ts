import type { FileEntry } from "../../conf/collect/entry.ts";
import type { WalkOptions } from "./glob-walk.ts";
import { statOf } from "./stat.ts";
import type { NamedFile } from "./times.ts";

/** The first matches are all kept, so that a small entry tracks each old file, and `explain` names it. */
export const KEPT_MATCHES = 1_000;
/** With `from: end`, only a file that is kept gets a checkpoint at its end. Any other ships whole if it is written again. */
const KEPT_MATCHES_FROM_END = 50_000;
/** Further old files count as matches, which bounds the time of a scan. */
const SKIPPED_MAX = 2_000_000;
const FOLDERS_MAX = 200_000;

/** The options for one walk that keep the files which `ignoreOlderThanSeconds` excludes from using up its limits. */
export function withoutOldFiles(
  entry: Partial<Pick<FileEntry, "ignoreOlderThanSeconds" | "from">>,
  isIgnored: (file: NamedFile) => boolean,
): Pick<WalkOptions, "skips" | "foldersMax"> {
  if (entry.ignoreOlderThanSeconds === undefined) return {};
  const kept = entry.from === "end" ? KEPT_MATCHES_FROM_END : KEPT_MATCHES;
  let matches = 0;
  const skips = (path: string) => {
    matches += 1;
    if (matches <= kept || matches > SKIPPED_MAX) return false;
    const stats = statOf(path);
    return stats?.isFile() === true && isIgnored({ path, stats });
  };
  return { skips, foldersMax: FOLDERS_MAX };
}
