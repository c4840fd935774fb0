import { sleepUnlessAborted } from "../../../base/clock.ts";
import { hostKeys } from "../../../conf/fleet/keys.ts";
import { LeaseKeeper } from "../../../store/client/lease-keeper.ts";
import type { Operation } from "../../../store/client/operations.ts";
import type { Visit } from "../http/part.ts";
import { Refusal } from "../http/refusal.ts";

/** The questions of a console that was killed stand for so long. */
const LEASE_SECONDS = 15;
/** An agent that knows a question answers at once. One that does not know it says nothing. */
export const SILENT_AFTER_MS = 5_000;

/** Asks one agent, one question at a time. Its questions and their answers go with it. */
export class Asker implements AsyncDisposable {
  readonly #visit: Visit;
  readonly #folder: string;
  readonly #lease: LeaseKeeper;
  readonly #trouble = new AbortController();
  #lastKey: string | undefined;

  constructor(visit: Visit, id: string) {
    const { client, clock, random, prefix } = visit;
    this.#visit = visit;
    this.#folder = hostKeys(prefix, id).questions;
    const onTrouble = (reason: string) => this.#trouble.abort(new Refusal("failed", reason));
    this.#lease = LeaseKeeper.start({ client, clock, random, ttlSeconds: LEASE_SECONDS, onTrouble });
  }

  /**
   * Gives each answer, and ends when the question has gone. It gives "silent" once if the first answer is late, and waits on: an agent
   * that starts later finds the question. Throws what the client throws, and the signal's reason.
   */
  async *ask(question: string, signal: AbortSignal): AsyncGenerator<Buffer | "silent"> {
    const { client, clock } = this.#visit;
    const { key, revision } = await this.#put(question, signal);
    const over = new AbortController();
    const waiting = { signal: AbortSignal.any([signal, over.signal]) };
    const answers = answersIn(client.watch({ key, startRevision: revision + 1, ...waiting }));
    try {
      const first = answers.next();
      const late = sleepUnlessAborted(clock, SILENT_AFTER_MS, waiting).then(() => "silent" as const);
      if ((await Promise.race([first, late])) === "silent" && !signal.aborted) yield "silent";
      for (let next = await first; !next.done; next = await answers.next()) yield next.value;
    } finally {
      over.abort(new Error("the question is over"));
      await answers.return();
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
