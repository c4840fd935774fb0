import { type BackoffLimits, doubledMs } from "../../base/async/backoff.ts";
import { sleepUnlessAborted } from "../../base/async/clock.ts";
import { errorMessage } from "../../base/errors.ts";
import type { Entry } from "../../conf/collect/entry.ts";
import { problem } from "../../conf/diagnostics/problems.ts";
import { NO_WATERMARK } from "./barrier.ts";
import { RedactionCounts } from "./shared/redaction-counts.ts";
import { newTotals } from "./shared/totals.ts";
import { startingBacklog } from "./stop-goal.ts";
import type { InputTask, StartTask, TailDeps, TaskStatus } from "./task.ts";

const RETRY: BackoffLimits = { baseMs: 1_000, maxMs: 30_000 };

/** Starts a task once its code is loaded, retrying on failure. If it is stopped first, it never starts. */
export function startLazyTask<Kind extends Entry, Deps extends Pick<TailDeps, "logger" | "clock">>(
  entry: Kind,
  deps: Deps,
  load: (options: { readonly signal: AbortSignal }) => Promise<StartTask<Kind, Deps>>,
): InputTask {
  let task: InputTask | undefined;
  let status = initialStatus(entry);
  const stopping = new AbortController();
  const { signal } = stopping;
  async function startWithRetries(): Promise<void> {
    for (let failures = 0; !signal.aborted; failures++) {
      try {
        const start = await load({ signal });
        if (!signal.aborted) task = start(entry, deps);
        return;
      } catch (error) {
        if (signal.aborted) return;
        const reason = errorMessage(error);
        const failure = problem("task-start-failed", { reason });
        if (status.problems[0]?.message !== failure.message)
          deps.logger.error({ path: entry.path, reason }, "task not started");
        status = { ...status, problems: [failure] };
        await sleepUnlessAborted(deps.clock, doubledMs(failures, RETRY), { signal });
      }
    }
  }
  const loaded = startWithRetries();
  return {
    entry,
    get status() {
      return task?.status ?? status;
    },
    files: () => task?.files?.() ?? [],
    rotatedFiles: () => task?.rotatedFiles?.() ?? [],
    catchUp: () => task?.catchUp() ?? startingBacklog(status.problems),
    watermark: (newest) => task?.watermark?.(newest) ?? NO_WATERMARK,
    stop(options) {
      status = { ...status, state: "stopped" };
      stopping.abort("stopped");
      return task?.stop(options) ?? loaded;
    },
  };
}

/** The status of a task that has done nothing yet. */
export function initialStatus({ path, topic, redact }: Entry): TaskStatus {
  return {
    path,
    topic,
    topics: [topic],
    state: "starting",
    problems: [],
    files: 0,
    openFiles: 0,
    closedFiles: 0,
    waitingFiles: 0,
    ...newTotals(),
    ...new RedactionCounts(redact).status,
    bytesBehind: 0,
    oldestUnackedAgeMs: 0,
    heldDeletedBytes: 0,
  };
}
