import type { SourceContext } from "../context/source-context.ts";
import { type OpenedFile, peek } from "../disk/open-file.ts";
import { beginsWith, digestOfFile } from "../identity/digest.ts";
import type { NamedFile } from "../lanes/scan-result.ts";

/** A matched file that repeats the live file is left alone for this long. By then the truncation has followed, or never will. */
export const COPY_WAIT_MS = 60_000;

/** Is a file a copy of the live file's beginning? It may be a backup, or `copytruncate` is between its two steps. */
export function repeatsLiveFile(file: NamedFile, live: NamedFile, { openLimits }: SourceContext): boolean {
  const repeats = ({ fd, stats }: OpenedFile) =>
    peek(live, openLimits, (other) => beginsWith(other.fd, digestOfFile(fd, Number(stats.size))));
  return file.stats.birthtimeNs > live.stats.birthtimeNs && peek(file, openLimits, repeats) === true;
}
