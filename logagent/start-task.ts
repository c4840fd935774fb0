import { type Entry, isFileEntry, type JournalEntry } from "../conf/collect-config.ts";
import type { SyslogOnDemand } from "./syslog-on-demand.ts";
import { startLoadedTask } from "./task/loaded-task.ts";
import type { Pulse } from "./task/pulse.ts";
import { startTailTask } from "./task/tail-task.ts";
import type { StartTask, TailTask, TaskDeps } from "./task/types.ts";

/** The one place that chooses the kind of task. The code for the journal and for syslog is loaded when an entry needs it. */
export function startTask(
  entry: Entry,
  deps: TaskDeps & { readonly syslog: SyslogOnDemand },
  pulse: Pulse,
): TailTask {
  if (isFileEntry(entry)) return startTailTask(entry, deps, pulse);
  if (entry.journal !== undefined) return startLoadedTask(entry, deps, loadJournal);
  return startLoadedTask(entry, deps, () => deps.syslog.load());
}

/** Needs `journalctl` only when it runs. */
async function loadJournal(): Promise<StartTask<JournalEntry>> {
  return (await import("./journal/journal-task.ts")).startJournalTask;
}
