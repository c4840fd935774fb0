import { errorMessage } from "../../../base/errors.ts";
import type { SourceContext } from "../context/source-context.ts";
import { ROTATE_WAIT_MAX_MS } from "../held/rotation-times.ts";
import type { TailedFile } from "../held/tailed-file.ts";

/** A file that can't be read is tried again after this time. The time doubles with each failure, up to the maximum. */
export const READ_RETRY_MS = 1_000;
export const READ_RETRY_MAX_MS = 30_000;

/** A file could not be looked at, read or delivered. It is tried again at the same offset, for as long as it takes. */
export function readFailed(file: TailedFile, error: unknown, { deps, problems }: SourceContext): void {
  const { cursor, failedReads } = file;
  const { lane, movedAtMs } = file.generation;
  problems.set(
    lane,
    `Cannot ship ${lane} from byte ${cursor.offset} on: ${errorMessage(error)}; it is tried again, and nothing is skipped`,
  );
  cursor.rewind();
  cursor.flushed = undefined;
  const nowMs = deps.clock.monotonicMs();
  const retryMs = nowMs + Math.min(READ_RETRY_MS * 2 ** failedReads, READ_RETRY_MAX_MS);
  const waitEndsMs = movedAtMs === undefined ? retryMs : movedAtMs + ROTATE_WAIT_MAX_MS;
  file.lookAt(waitEndsMs > nowMs ? Math.min(retryMs, waitEndsMs) : retryMs);
  file.failedReads += 1;
}

export function readWorked(file: TailedFile, { problems }: SourceContext): void {
  file.failedReads = 0;
  problems.clear(file.generation.lane);
}
