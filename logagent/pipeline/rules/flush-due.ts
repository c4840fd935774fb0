import type { Entry } from "../../../conf/collect/entry.ts";
import { containerFormat } from "../../../conf/collect/inputs/file.ts";
import { type Flush, NO_FLUSH } from "../framing/types.ts";

/** In a container's log the rest of a line is waited for so long, unless the entry says otherwise: a program has died, or shows its progress. */
export const CONTAINER_LINE_TIMEOUT_MS = 5000;

/** How long text at the end of a file waits for more. */
export type FlushTimeouts = Pick<Entry, "partialLineTimeoutMs" | "multiline">;

/** For one file of an entry, which may have logs of containers among others. */
export function timeoutsOfFile(entry: FlushTimeouts & Pick<Entry, "container">, path: string): FlushTimeouts {
  const { partialLineTimeoutMs, multiline, container } = entry;
  if (partialLineTimeoutMs !== undefined || containerFormat(container, path) === "none") return entry;
  return { partialLineTimeoutMs: CONTAINER_LINE_TIMEOUT_MS, multiline };
}

/** What of a file that is at its end, and not finished, has waited long enough after so long without growth. */
export function flushDue({ partialLineTimeoutMs, multiline }: FlushTimeouts, quietMs: number): Flush {
  const partialLine = quietMs >= (partialLineTimeoutMs ?? Number.POSITIVE_INFINITY);
  const group = quietMs >= (multiline?.timeoutMs ?? Number.POSITIVE_INFINITY);
  return partialLine || group ? { final: false, partialLine, group } : NO_FLUSH;
}

/** After how long without growth, in all, there is more to flush than was. */
export function nextFlushMs({ partialLineTimeoutMs, multiline }: FlushTimeouts, flushed: Flush): number {
  const partialLineMs = flushed.partialLine ? undefined : partialLineTimeoutMs;
  const groupMs = flushed.group ? undefined : multiline?.timeoutMs;
  return Math.min(partialLineMs ?? Number.POSITIVE_INFINITY, groupMs ?? Number.POSITIVE_INFINITY);
}
