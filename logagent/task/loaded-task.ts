import { errorMessage } from "../../base/errors.ts";
import type { Entry } from "../../conf/collect-config.ts";
import { newTotals } from "../source/context/totals.ts";
import type { StartTask, TailDeps, TailTask, TaskStatus } from "./types.ts";

/** A task whose code has yet to be loaded. It is "starting" until then. If it is stopped before, it never starts. */
export function startLoadedTask<Kind extends Entry, Deps extends Pick<TailDeps, "logger">>(
  entry: Kind,
  deps: Deps,
  load: () => Promise<StartTask<Kind, Deps>>,
): TailTask {
  let task: TailTask | undefined;
  let status = idleStatus(entry);
  const loaded = load()
    .then((start) => {
      if (status.state !== "stopped") task = start(entry, deps);
    })
    .catch((error: unknown) => {
      const reason = errorMessage(error);
      deps.logger.error({ path: entry.path, reason }, "task not started");
      status = { ...status, problems: [`Cannot start the task: ${reason}`] };
    });
  return {
    entry,
    get status() {
      return task?.status ?? status;
    },
    stop(options) {
      status = { ...status, state: "stopped" };
      return task?.stop(options) ?? loaded;
    },
  };
}

/** Of a task that has done nothing yet. */
export function idleStatus({ path, topic }: Entry): TaskStatus {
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
    bytesBehind: 0,
    oldestUnackedAgeMs: 0,
    heldDeletedBytes: 0,
  };
}
