import { sleepUnlessAborted } from "../../../base/async/clock.ts";
import { errorMessage } from "../../../base/errors.ts";
import { readTasksAnswer, TASKS_QUESTION, type TasksAnswer } from "../../../conf/fleet/tasks-query.ts";
import { isDenied } from "../../../store/client/client-error.ts";
import type { Visit } from "../http/module.ts";
import { Asker } from "./agent-query.ts";

const ASK_EVERY_MS = 2_000;
/** Responses stay in the store's history until compaction, so large ones are polled less often. */
const ANSWER_BYTES_PER_SECOND_MAX = 2 * 1024;
const RETRY_MS = 10_000;

/** The latest result of polling an agent for its tasks. */
export type Asked =
  | { readonly kind: "asking" | "denied" | "silent" }
  | { readonly kind: "failed"; readonly reason: string }
  /** `before` is the previous response, for computing rates. */
  | { readonly kind: "answered"; readonly answer: TasksAnswer; readonly before: TasksAnswer | undefined };

/** Polls until the context's signal aborts. Never rejects. */
export async function keepAsking(visit: Visit, id: string, tell: (asked: Asked) => void): Promise<void> {
  const { clock, signal } = visit;
  while (!signal.aborted) {
    try {
      await askUnderOneLease(visit, id, tell);
    } catch (error) {
      if (signal.aborted) return;
      tell(isDenied(error) ? { kind: "denied" } : { kind: "failed", reason: errorMessage(error) });
      await sleepUnlessAborted(clock, RETRY_MS, { signal });
    }
  }
}

async function askUnderOneLease(visit: Visit, id: string, tell: (asked: Asked) => void): Promise<never> {
  const { clock, signal } = visit;
  await using asker = new Asker(visit, id);
  let before: TasksAnswer | undefined;
  for (;;) {
    let bytes = 0;
    for await (const value of asker.ask(TASKS_QUESTION, signal)) {
      if (value === "silent") {
        tell({ kind: "silent" });
        continue;
      }
      const answer = readTasksAnswer(value);
      tell(
        answer
          ? { kind: "answered", answer, before }
          : { kind: "failed", reason: "its answer cannot be read" },
      );
      [before, bytes] = [answer, value.length];
      break;
    }
    await clock.sleep(Math.max(ASK_EVERY_MS, (1000 * bytes) / ANSWER_BYTES_PER_SECOND_MAX), { signal });
  }
}
