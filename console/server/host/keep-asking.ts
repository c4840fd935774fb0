import { sleepUnlessAborted } from "../../../base/async/clock.ts";
import { errorMessage } from "../../../base/errors.ts";
import { readTasksAnswer, TASKS_QUESTION, type TasksAnswer } from "../../../conf/fleet/tasks-query.ts";
import { isDenied } from "../../../store/client/client-error.ts";
import type { Visit } from "../http/part.ts";
import { Asker } from "./asker.ts";

const ASK_EVERY_MS = 2_000;
/** Answers stay in the store's history until that is compacted. So large ones are asked for less often. */
const ANSWER_BYTES_PER_SECOND_MAX = 2 * 1024;
const RETRY_MS = 10_000;

/** What asking an agent for its tasks has come to. */
export type Asked =
  | { readonly kind: "asking" | "denied" | "silent" }
  | { readonly kind: "failed"; readonly reason: string }
  /** `before` gives rates. */
  | { readonly kind: "answered"; readonly answer: TasksAnswer; readonly before: TasksAnswer | undefined };

/** Asks again and again until the visit's signal is aborted. Never rejects. */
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
