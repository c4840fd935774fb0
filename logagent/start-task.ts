import { type Entry, type FileEntry, isFileEntry, type JournalEntry } from "../conf/collect-config.ts";
import { isExactlyOnce } from "../conf/delivery-field.ts";
import type { ExactlyOnceOnDemand } from "./exactly-once-on-demand.ts";
import type { Taps } from "./questions/taps.ts";
import type { SyslogOnDemand } from "./syslog-on-demand.ts";
import { startLoadedTask } from "./task/loaded-task.ts";
import type { Pulse } from "./task/pulse.ts";
import { startTailTask } from "./task/tail-task.ts";
import type { Sender, StartTask, TailTask, TaskDeps } from "./task/types.ts";

interface Parts {
  readonly syslog: SyslogOnDemand;
  readonly exactlyOnce: ExactlyOnceOnDemand;
  readonly taps: Taps;
  /** The same object for as long as the identity lasts. */
  readonly sender: Sender;
}

/** The one place that chooses the kind of task. The code for the journal, syslog and transactions is loaded when an entry needs it. */
export function startTask(entry: Entry, deps: TaskDeps & Parts, pulse: Pulse): TailTask {
  if (isFileEntry(entry) && isExactlyOnce(entry)) return startExactlyOnce(entry, deps, pulse);
  if (isFileEntry(entry)) return startTailTask(entry, deps, pulse);
  if (entry.journal !== undefined) return startLoadedTask(entry, deps, loadJournal);
  return startLoadedTask(entry, deps, () => deps.syslog.load());
}

function startExactlyOnce(entry: FileEntry, deps: TaskDeps & Parts, pulse: Pulse): TailTask {
  return startLoadedTask(entry, deps, async () => {
    const start = await deps.exactlyOnce.load();
    return () =>
      start(entry, deps.sender, (sink) =>
        startTailTask(entry, { ...deps, sink: deps.taps.before(sink) }, pulse),
      );
  });
}

/** Needs `journalctl` only when it runs. */
async function loadJournal(): Promise<StartTask<JournalEntry>> {
  return (await import("./journal/journal-task.ts")).startJournalTask;
}
