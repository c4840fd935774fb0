import type { TaskStatus } from "./task.ts";

/** The task counters that are also summed for the whole agent. */
export type TaskCounts = Pick<
  TaskStatus,
  "bytesAcked" | "linesAcked" | "bytesLost" | "lossesUnknown" | "copyTruncations" | "linesRejected"
>;

export const NO_COUNTS: TaskCounts = {
  bytesAcked: 0,
  linesAcked: 0,
  bytesLost: 0,
  lossesUnknown: 0,
  copyTruncations: 0,
  linesRejected: 0,
};

export function addCounts(sum: TaskCounts, more: TaskCounts): TaskCounts {
  return {
    bytesAcked: sum.bytesAcked + more.bytesAcked,
    linesAcked: sum.linesAcked + more.linesAcked,
    bytesLost: sum.bytesLost + more.bytesLost,
    lossesUnknown: sum.lossesUnknown + more.lossesUnknown,
    copyTruncations: sum.copyTruncations + more.copyTruncations,
    linesRejected: sum.linesRejected + more.linesRejected,
  };
}
