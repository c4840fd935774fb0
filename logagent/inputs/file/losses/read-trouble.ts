import { errorCode, errorMessage } from "../../../../base/errors.ts";
import { problem } from "../../../../conf/diagnostics/problems.ts";
import type { SourceContext } from "../context/source-context.ts";
import { ROTATE_WAIT_MAX_MS } from "../held/rotation-times.ts";
import type { TailedFile } from "../held/tailed-file.ts";
import type { Generation } from "../lanes/generation.ts";
import { RULE_WORKER_FAILED } from "../shared/rule-workers.ts";

/** A file that can't be read is tried again after this time. The time doubles with each failure, up to the maximum. */
export const READ_RETRY_MS = 1_000;
export const READ_RETRY_MAX_MS = 30_000;

/** The prefix of the subject of a read problem. */
export const ABOUT_READ = "read of ";

/** A file could not be looked at, read or delivered. It is tried again at the same offset, for as long as it takes. */
export function readFailed(file: TailedFile, error: unknown, context: SourceContext): void {
  const { cursor, generation } = file;
  const params = { path: generation.lane, reason: errorMessage(error) };
  context.problems.set(
    aboutRead(generation),
    errorCode(error) === RULE_WORKER_FAILED
      ? problem("rule-worker-failed", params)
      : problem("file-read-failed", { ...params, offset: cursor.offset }),
  );
  retryLater(file, context);
}

/** A look failed. An error without a code is a bug of the agent, and is reported as one. Either way only this file waits. */
export function lookFailed(file: TailedFile, error: unknown, context: SourceContext): void {
  if (errorCode(error) !== undefined) {
    readFailed(file, error, context);
    return;
  }
  const { generation } = file;
  const bug = problem("internal-error", { path: generation.lane, reason: errorMessage(error) });
  context.problems.set(aboutRead(generation), bug, error);
  retryLater(file, context);
}

export function readWorked(file: TailedFile, { problems }: SourceContext): void {
  if (file.failedReads > 0) problems.clear(aboutRead(file.generation));
  file.failedReads = 0;
  // The lane had a problem if its lines waited for a topic.
  problems.clear(file.generation.lane);
}

/** The subject of a read problem. Each generation has one, so a healthy file never clears the problem of another. */
export function aboutRead({ lane, key }: Generation): string {
  return `${ABOUT_READ}${lane} (${key})`;
}

function retryLater(file: TailedFile, { deps }: SourceContext): void {
  const { cursor, failedReads } = file;
  const { movedAtMs } = file.generation;
  cursor.rewind();
  cursor.flushed = undefined;
  const nowMs = deps.clock.monotonicMs();
  const retryMs = nowMs + Math.min(READ_RETRY_MS * 2 ** failedReads, READ_RETRY_MAX_MS);
  const waitEndsMs = movedAtMs === undefined ? retryMs : movedAtMs + ROTATE_WAIT_MAX_MS;
  file.lookAt(waitEndsMs > nowMs ? Math.min(retryMs, waitEndsMs) : retryMs);
  file.failedReads += 1;
}
