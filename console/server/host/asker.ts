import { doubledMs } from "../../../base/async/backoff.ts";
import { sleepUnlessAborted } from "../../../base/async/clock.ts";
import { hostKeys } from "../../../conf/fleet/keys.ts";
import { TASKS_QUESTION } from "../../../conf/fleet/tasks-query.ts";
import { LeaseKeeper } from "../../../store/client/lease-keeper.ts";
import type { Operation } from "../../../store/client/types.ts";
import type { Visit } from "../http/part.ts";
import { Refusal } from "../http/refusal.ts";
import { lackOfRoom } from "../http/store-room.ts";

/** The questions of a console that was killed stand for so long. */
const LEASE_SECONDS = 15;
/** An agent that knows a question answers at once. One that does not know it says nothing. */
const SILENT_AFTER_MS = 5_000;
/** An agent tries each answer once, and the store may lose it with a member. So a silent agent is asked again. */
export const ASK_AGAIN = { baseMs: 5_000, maxMs: 60_000 };

/** Asks one agent, one question at a time. Its questions and their answers go with it. */
export class Asker implements AsyncDisposable {
  readonly #visit: Visit;
  readonly #folder: string;
  readonly #lease: LeaseKeeper;
  /** Ends the wait for a lease. Each lease that comes or goes begins a new one, so a trouble that has passed does not count. */
  #trouble = new AbortController();
  #lastKey: string | undefined;

  constructor(visit: Visit, id: string) {
    const { client, clock, random, prefix } = visit;
    this.#visit = visit;
    this.#folder = hostKeys(prefix, id).questions;
    const onTrouble = (reason: string) => this.#trouble.abort(new Refusal("failed", reason));
    const onState = () => {
      this.#trouble = new AbortController();
    };
    this.#lease = LeaseKeeper.start({ client, clock, random, ttlSeconds: LEASE_SECONDS, onTrouble, onState });
  }

  /**
   * Gives each answer, and ends when the question has gone. It gives "silent" once if the first answer is late, and goes on: an agent
   * that starts later finds the question. Throws Refusal, what the client throws, and the signal's reason.
   */
  async *ask(question: string, signal: AbortSignal): AsyncGenerator<Buffer | "silent"> {
    const { client, clock } = this.#visit;
    for (let attempt = 0; ; attempt++) {
      const { key, revision } = await this.#put(question, signal);
      const over = new AbortController();
      const waiting = { signal: AbortSignal.any([signal, over.signal]) };
      const answers = answersIn(client.watch({ key, startRevision: revision + 1, ...waiting }));
      try {
        const first = answers.next();
        const comesWithin = async (ms: number) =>
          (await Promise.race([first, sleepUnlessAborted(clock, ms, waiting)])) !== undefined ||
          signal.aborted;
        if (attempt === 0 && !(await comesWithin(SILENT_AFTER_MS))) yield "silent";
        if (!(await comesWithin(doubledMs(attempt, ASK_AGAIN)))) continue;
        for (let next = await first; !next.done; next = await answers.next()) yield next.value;
        return;
      } finally {
        over.abort(new Error("the question is over"));
        await answers.return();
      }
    }
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.#lease[Symbol.asyncDispose]();
  }

  /** An agent answers a key once, so each question has a new one. */
  async #put(
    value: string,
    signal: AbortSignal,
  ): Promise<{ readonly key: string; readonly revision: number }> {
    const { client, random } = this.#visit;
    const lack = lackOfRoom(this.#visit, value === TASKS_QUESTION ? "figures" : "lines");
    if (lack !== undefined) throw new Refusal("busy", lack);
    const lease =
      this.#lease.id ?? (await this.#lease.held({ signal: AbortSignal.any([signal, this.#trouble.signal]) }));
    const key = this.#folder + random.uint64().toString(16);
    const success: Operation[] = [{ kind: "put", key, value, lease }];
    if (this.#lastKey !== undefined) success.push({ kind: "delete", key: this.#lastKey });
    this.#lastKey = key;
    return { key, revision: (await client.txn({ success }, { signal })).header.revision };
  }
}

async function* answersIn(watch: ReturnType<Visit["client"]["watch"]>): AsyncGenerator<Buffer, void, void> {
  for await (const item of watch) {
    for (const { type, kv } of item.kind === "events" ? item.events : []) {
      if (type === "delete") return;
      yield kv.value;
    }
  }
}
