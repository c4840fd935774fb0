import { type Entry, type FileEntry, isFileEntry, isOfKind } from "../../conf/collect/entry.ts";
import { isExactlyOnce } from "../../conf/collect/inputs/file.ts";
import type { JournalEntry } from "../../conf/collect/inputs/journal.ts";
import type { Taps } from "../control/queries/taps.ts";
import type { LazyExactlyOnce } from "../runtime/lazy-exactly-once.ts";
import { startLazyTask } from "../runtime/lazy-task.ts";
import type { Scheduler } from "../runtime/scheduler.ts";
import type { InputTask, Sender, StartTask, TaskDeps } from "../runtime/task.ts";
import { startTailTask } from "./file/tail-task.ts";
import type { LazySyslog } from "./syslog/lazy-syslog.ts";

interface InputDeps {
  readonly syslog: LazySyslog;
  readonly exactlyOnce: LazyExactlyOnce;
  readonly taps: Taps;
  /** The same object until the identity changes. */
  readonly sender: Sender;
}

/** Starts the right kind of task for an entry. The journal, syslog and exactly-once code is loaded on demand. */
export function startTask(entry: Entry, deps: TaskDeps & InputDeps, scheduler: Scheduler): InputTask {
  if (isFileEntry(entry) && isExactlyOnce(entry)) return startExactlyOnce(entry, deps, scheduler);
  if (isFileEntry(entry)) return startTailTask(entry, deps, scheduler);
  if (isOfKind(entry, "journal")) return startLazyTask(entry, deps, loadJournal);
  return startLazyTask(entry, deps, () => deps.syslog.load());
}

function startExactlyOnce(entry: FileEntry, deps: TaskDeps & InputDeps, scheduler: Scheduler): InputTask {
  return startLazyTask(entry, deps, async (options) => {
    const { exactlyOnce, sender, taps } = deps;
    const start = await exactlyOnce.load();
    await exactlyOnce.recordBeginning(entry, deps, options);
    return () =>
      start(entry, sender, (sink) => {
        const beginning = exactlyOnce.enterBeginning(entry, deps);
        return startTailTask(entry, { ...deps, beginning, sink: taps.wrap(sink) }, scheduler);
      });
  });
}

async function loadJournal(): Promise<StartTask<JournalEntry>> {
  return (await import("./journal/journal-task.ts")).startJournalTask;
}
