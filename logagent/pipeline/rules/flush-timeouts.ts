import { containerFormat } from "../../../conf/collect/containers.ts";
import type { Entry } from "../../../conf/collect/entry.ts";
import { type Flush, NO_FLUSH } from "../framing/types.ts";

/** Default wait for the rest of a line in a container log. The program may have died or be drawing a progress bar. */
export const CONTAINER_LINE_TIMEOUT_MS = 5000;

/** How long pending text at the end of a file waits for more. */
export type FlushTimeouts = Pick<Entry, "partialLineTimeoutMs" | "multiline">;

/** The timeouts for one file. An entry can match both container logs and plain files. */
export function timeoutsOfFile(entry: FlushTimeouts & Pick<Entry, "container">, path: string): FlushTimeouts {
  const { partialLineTimeoutMs, multiline, container } = entry;
  if (partialLineTimeoutMs !== undefined || containerFormat(container, path) === "none") return entry;
  return { partialLineTimeoutMs: CONTAINER_LINE_TIMEOUT_MS, multiline };
}

/** Which pending text to flush after a file that was read to its end has not grown for `quietMs`. */
export function flushDue({ partialLineTimeoutMs, multiline }: FlushTimeouts, quietMs: number): Flush {
  const partialLine = quietMs >= (partialLineTimeoutMs ?? Number.POSITIVE_INFINITY);
  const group = quietMs >= (multiline?.timeoutMs ?? Number.POSITIVE_INFINITY);
  return partialLine || group ? { final: false, partialLine, group } : NO_FLUSH;
}

/** The total quiet time after which the next timeout that is not in `flushed` expires. */
export function nextFlushMs({ partialLineTimeoutMs, multiline }: FlushTimeouts, flushed: Flush): number {
  const partialLineMs = flushed.partialLine ? undefined : partialLineTimeoutMs;
  const groupMs = flushed.group ? undefined : multiline?.timeoutMs;
  return Math.min(partialLineMs ?? Number.POSITIVE_INFINITY, groupMs ?? Number.POSITIVE_INFINITY);
}
