import {
  TASK_FILES_MAX,
  TASKS_ANSWER_BYTES_MAX,
  type TaskFigures,
  type TasksAnswer,
} from "../../conf/fleet/tasks-question.ts";
import type { Sink } from "../sink/port.ts";
import { problemsOf } from "../status/build-status.ts";
import { isOfJournal } from "../task/journal-status.ts";
import type { TailTask, TaskStatus } from "../task/types.ts";

const PROBLEMS_OF_TASK_MAX = 5;
/** For all of an answer but its tasks. */
const FRAME_BYTES = 100;

/** The tasks as they are now, the worst first, as many as fit. It asks the disk nothing. */
export function tasksAnswer(
  tasks: readonly Pick<TailTask, "status" | "files">[],
  { sink, atMs }: { readonly sink: Pick<Sink, "topic">; readonly atMs: number },
): TasksAnswer {
  const worstFirst = tasks
    .map((task) => {
      const { status } = task;
      return { task, status, problems: problemsOf(status, sink.topic(status.topic)) };
    })
    .sort(
      (a, b) =>
        Math.sign(b.problems.length) - Math.sign(a.problems.length) ||
        b.status.bytesBehind - a.status.bytesBehind,
    );
  const told: TaskFigures[] = [];
  let bytes = FRAME_BYTES;
  for (const { task, status, problems } of worstFirst) {
    const files = (task.files?.() ?? []).toSorted((a, b) => b.size - b.offset - (a.size - a.offset));
    const figures = {
      ...figuresOf(status),
      problems: problems.slice(0, PROBLEMS_OF_TASK_MAX),
      files: files.slice(0, TASK_FILES_MAX),
    };
    bytes += Buffer.byteLength(JSON.stringify(figures)) + 1;
    if (bytes > TASKS_ANSWER_BYTES_MAX) break;
    told.push(figures);
  }
  return { atMs, tasks: told, leftOut: tasks.length - told.length };
}

function figuresOf(status: TaskStatus): Omit<TaskFigures, "problems" | "files"> {
  const { path, topic, state, bytesBehind, linesAcked, linesDropped, linesRejected } = status;
  return {
    path,
    topic,
    state,
    isHeldByRate: status.isHeldByRate === true,
    bytesBehind,
    ...(isOfJournal(status) && { entriesBehind: Math.round(status.journal.entriesBehind) }),
    oldestUnackedAgeMs: Math.round(status.oldestUnackedAgeMs),
    linesAcked,
    linesDropped,
    linesRejected,
    fileCount: status.files,
  };
}
