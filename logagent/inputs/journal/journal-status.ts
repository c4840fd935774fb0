import type { InputTask, TaskStatus } from "../../runtime/task.ts";
import type { JournalLoss } from "./losses.ts";

/** These count all journal entries, including those that the filters exclude. */
export interface JournalStats {
  /** An estimate of the unread entries. */
  readonly entriesBehind: number;
  readonly entriesLost: number;
  /** Newest first, including earlier runs. Each reason starts with the number of entries. */
  readonly losses: readonly JournalLoss[];
}

export type JournalStatus = TaskStatus & { readonly journal: JournalStats };
export type JournalTask = InputTask & { readonly status: JournalStatus };

export function isJournalStatus(status: TaskStatus): status is JournalStatus {
  return "journal" in status;
}
