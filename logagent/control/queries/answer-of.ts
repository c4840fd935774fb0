import { readTailQuestion } from "../../../conf/fleet/tail-query.ts";
import { isTasksQuestion } from "../../../conf/fleet/tasks-query.ts";
import type { Sink } from "../../outputs/port.ts";
import type { Supervisor } from "../../runtime/supervisor.ts";
import type { CheckpointStore } from "../../state/checkpoints/checkpoint-store.ts";
import type { Answer } from "./answerer.ts";
import type { LiveTailDeps } from "./live-tail.ts";
import { type MatchDeps, matchFiles } from "./match-files.ts";
import { tasksAnswer } from "./task-figures.ts";

export interface AnswerDeps extends MatchDeps, Omit<LiveTailDeps, "hasTask"> {
  readonly supervisor: Pick<Supervisor, "tasks">;
  readonly sink: Pick<Sink, "topic">;
  readonly checkpoints: Pick<CheckpointStore, "wereLeftOpen">;
}

/** Dispatches a query by its kind. Returns undefined for an unknown query. */
export async function answerOf(question: Uint8Array, deps: AnswerDeps): Promise<Answer | undefined> {
  const { supervisor, sink, checkpoints, clock } = deps;
  if (isTasksQuestion(question)) {
    const answer = tasksAnswer(supervisor.tasks, { sink, atMs: clock.monotonicMs() });
    return JSON.stringify({ ...answer, ...(checkpoints.hadUncleanShutdown && { followsUncleanStop: true }) });
  }
  const tail = readTailQuestion(question);
  if (tail === undefined) return await matchFiles(question, deps);
  const { answerTail } = await import("./live-tail.ts");
  const hasTask = (path: string) => supervisor.tasks.some(({ entry }) => entry.path === path);
  return answerTail(tail, { ...deps, hasTask });
}
