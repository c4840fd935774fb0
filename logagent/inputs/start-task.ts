import { type Entry, type FileEntry, isFileEntry, type JournalEntry } from "../../conf/collect/entry.ts";
import { isExactlyOnce } from "../../conf/collect/inputs/file.ts";
import type { Taps } from "../control/queries/taps.ts";
import type { ExactlyOnceOnDemand } from "../exactly-once-on-demand.ts";
import { startLoadedTask } from "../runtime/loaded-task.ts";
import type { Scheduler } from "../runtime/pulse.ts";
import type { Sender, StartTask, TailTask, TaskDeps } from "../runtime/types.ts";
import { startTailTask } from "./file/tail-task.ts";
import type { SyslogOnDemand } from "./syslog/syslog-on-demand.ts";

interface Parts {
  readonly syslog: SyslogOnDemand;
  readonly exactlyOnce: ExactlyOnceOnDemand;
  readonly taps: Taps;
  /** The same object until the identity changes. */
  readonly sender: Sender;
}

/** Starts the right kind of task for an entry. The journal, syslog and exactly-once code is loaded on demand. */
export function startTask(entry: Entry, deps: TaskDeps & Parts, scheduler: Scheduler): TailTask {
  if (isFileEntry(entry) && isExactlyOnce(entry)) return startExactlyOnce(entry, deps, scheduler);
  if (isFileEntry(entry)) return startTailTask(entry, deps, scheduler);
  if (entry.journal !== undefined) return startLoadedTask(entry, deps, loadJournal);
  return startLoadedTask(entry, deps, () => deps.syslog.load());
}

function startExactlyOnce(entry: FileEntry, deps: TaskDeps & Parts, scheduler: Scheduler): TailTask {
  return startLoadedTask(entry, deps, async (options) => {
    const { exactlyOnce, sender, taps } = deps;
    const start = await exactlyOnce.load();
    await exactlyOnce.noteBeginning(entry, deps, options);
    return () =>
      start(entry, sender, (sink) => {
        const beginning = exactlyOnce.enterBeginning(entry, deps);
        return startTailTask(entry, { ...deps, beginning, sink: taps.before(sink) }, scheduler);
      });
  });
}

async function loadJournal(): Promise<StartTask<JournalEntry>> {
  return (await import("./journal/journal-task.ts")).startJournalTask;
}
