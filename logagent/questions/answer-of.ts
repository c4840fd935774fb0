import { readTailQuestion } from "../../conf/fleet/tail-question.ts";
import { isTasksQuestion } from "../../conf/fleet/tasks-question.ts";
import type { Sink } from "../sink/port.ts";
import type { Supervisor } from "../task/supervisor.ts";
import type { Answer } from "./answerer.ts";
import type { LiveTailDeps } from "./live-tail.ts";
import { type MatchDeps, matchFiles } from "./match-files.ts";
import { tasksAnswer } from "./task-figures.ts";

export interface AnswerDeps extends MatchDeps, Omit<LiveTailDeps, "hasTask"> {
  readonly supervisor: Pick<Supervisor, "tasks">;
  readonly sink: Pick<Sink, "topic">;
}

/** The one place that knows the kinds of questions. Undefined: this is none of them. */
export async function answerOf(question: Uint8Array, deps: AnswerDeps): Promise<Answer | undefined> {
  const { supervisor, sink, clock } = deps;
  if (isTasksQuestion(question))
    return JSON.stringify(tasksAnswer(supervisor.tasks, { sink, atMs: clock.monotonicMs() }));
  const tail = readTailQuestion(question);
  if (tail === undefined) return await matchFiles(question, deps);
  const { answerTail } = await import("./live-tail.ts");
  const hasTask = (path: string) => supervisor.tasks.some(({ entry }) => entry.path === path);
  return answerTail(tail, { ...deps, hasTask });
}
