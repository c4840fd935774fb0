import type { TailTask, TaskStatus } from "../../runtime/types.ts";
import type { JournalLoss } from "../../state/checkpoints/lost-entries.ts";

/** They count all entries of the journal, whether the filters take them or not. */
export interface JournalFigures {
  /** Not read yet; an estimate. */
  readonly entriesBehind: number;
  readonly entriesLost: number;
  /** The newest first, those of earlier runs among them. Each reason has the number of entries in front. */
  readonly losses: readonly JournalLoss[];
}

export type JournalStatus = TaskStatus & { readonly journal: JournalFigures };
export type JournalTask = TailTask & { readonly status: JournalStatus };

export function isOfJournal(status: TaskStatus): status is JournalStatus {
  return "journal" in status;
}
