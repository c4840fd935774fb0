import type { InputStats, InputTask, TaskStatus } from "../../runtime/task.ts";
import type { JournalLoss } from "./losses.ts";

/** These count all journal entries, including those that the filters exclude. */
export interface JournalStats {
  /** An estimate of the unread entries. */
  readonly entriesBehind: number;
  readonly entriesLost: number;
  /** Newest first, including earlier runs. Each reason starts with the number of entries. */
  readonly losses: readonly JournalLoss[];
}

/** `/tasks` shows the field `journal`. */
export type JournalStatus = TaskStatus & { readonly journal: JournalStats };
export type JournalTask = InputTask & { readonly status: JournalStatus };

export function inputStatsOf({ entriesBehind, entriesLost, losses }: JournalStats): InputStats {
  return {
    entriesBehind,
    losses,
    metrics: [
      {
        name: "logagent_journal_entries_behind",
        help: "Entries of the journal that are not read yet, whether the filters take them or not",
        kind: "gauge",
        value: entriesBehind,
      },
      {
        name: "logagent_journal_entries_lost_total",
        help: "Entries of the journal that were gone before they were read, whether the filters take them or not",
        kind: "counter",
        value: entriesLost,
      },
    ],
  };
}
