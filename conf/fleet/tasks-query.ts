/** "How far is each task?" The console asks it while somebody looks at a host. It is asked and answered as question.ts says. */

import { z } from "zod";
import { problemFields } from "../diagnostics/reported-problems.ts";
import { boundedJson } from "./query.ts";
import { untrustedValue } from "./untrusted-json.ts";

export const TASKS_QUESTION = JSON.stringify({ tasks: {} });
/** An answer stays in the store's history until that is compacted. The least bad tasks are left out first. */
export const TASKS_ANSWER_BYTES_MAX = 32 * 1024;
/** Files that an answer names for each task, those furthest behind first. */
export const TASK_FILES_MAX = 8;
/** Rotated files with nothing left to ship that an answer names for each task, the newest first. */
export const TASK_ROTATED_MAX = 3;

const count = z.int().min(0);

const fileSchema = z.object({
  /** Where it was found. */
  path: z.string(),
  size: count,
  /** Every byte before it is acknowledged. */
  offset: count,
  /** It is no longer at its path. */
  isRotated: z.boolean(),
});

const rotatedSchema = z.object({
  /** Where it was found. */
  path: z.string(),
  /** By all runs of the agent. A byte that was sent again counts once. */
  bytesShipped: count,
  /** Its modification time, in milliseconds since the Unix epoch. */
  writtenAtMs: z.number().optional(),
});

const taskSchema = z.object({
  path: z.string(),
  topic: z.string(),
  /** TaskState; any text, so that a state of a newer agent can be read. */
  state: z.string(),
  ...problemFields,
  /** Reading waits for the entry's `rateLimit`. */
  isHeldByRate: z.boolean(),
  bytesBehind: count,
  /** Of a journal: entries that are not read yet; an estimate. */
  entriesBehind: count.optional(),
  oldestUnackedAgeMs: z.number().min(0),
  /** Counters since the task started. */
  linesAcked: count,
  linesDropped: count,
  linesRejected: count,
  fileCount: count,
  files: z.array(fileSchema),
  /** Absent: it has none, the answer has no room, or the agent is older. */
  rotated: z.object({ count, newest: z.array(rotatedSchema) }).optional(),
});

const answerSchema = z.object({
  /** When the figures were taken, by the agent's monotonic clock. Two answers so give a rate. */
  atMs: z.number(),
  /** The worst first. */
  tasks: z.array(taskSchema),
  /** Tasks for which there was no room. */
  leftOut: count,
  /** The run before this one did not close its checkpoints. Absent: it did, or the agent is older. */
  followsUncleanStop: z.boolean().optional(),
});

export type FileProgress = Readonly<z.output<typeof fileSchema>>;
export type RotatedFile = Readonly<z.output<typeof rotatedSchema>>;
export type TaskFigures = Readonly<z.output<typeof taskSchema>>;
export type TasksAnswer = Readonly<z.output<typeof answerSchema>>;

export function isTasksQuestion(value: Uint8Array): boolean {
  return z.object({ tasks: z.object({}) }).safeParse(boundedJson(value)).success;
}

/** Undefined: the value is something else, or too large. */
export function readTasksAnswer(value: Uint8Array): TasksAnswer | undefined {
  return untrustedValue(answerSchema, value);
}
