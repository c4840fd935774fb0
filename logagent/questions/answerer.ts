import { errorMessage } from "../../base/errors.ts";
import type { Logger } from "../../base/log.ts";
import type { StoreClient } from "../../store/client/client.ts";
import type { KeyValue } from "../../store/client/types.ts";

/** Questions that wait, the newest ones. Who asked an older one has mostly given up. */
export const WAITING_MAX = 8;

/** The text of the answer to what a key holds. Undefined: that is no question. */
export type AnswerOf = (question: Uint8Array, signal: AbortSignal) => Promise<string | undefined>;

export interface AnswererDeps {
  readonly store: Pick<StoreClient, "txn">;
  /** The host's folder of questions, with a slash at its end. */
  readonly folder: string;
  readonly answerOf: AnswerOf;
  /** Aborted: nothing more is answered. */
  readonly signal: AbortSignal;
  readonly log: Logger;
}

/** Answers the questions of `logctl plan`, one at a time and each once. Nothing waits for it, and no failure leaves it. */
export class Answerer {
  readonly #deps: AnswererDeps;
  #waiting: KeyValue[] = [];
  /** The revisions of the questions of the last read that have had their turn. */
  #taken = new Set<number>();
  #working: Promise<void> | undefined;

  constructor(deps: AnswererDeps) {
    this.#deps = deps;
  }

  /** `keys`: those of the host as they are now. A question that has gone meanwhile is not answered. */
  notice(keys: ReadonlyMap<string, KeyValue>): void {
    // The answer is the second version of its key.
    const open = [...keys]
      .flatMap(([key, kv]) => (key.startsWith(this.#deps.folder) && kv.version === 1 ? kv : []))
      .sort((a, b) => a.modRevision - b.modRevision)
      .slice(-WAITING_MAX);
    this.#taken = this.#taken.intersection(new Set(open.map(({ modRevision }) => modRevision)));
    this.#waiting = open.filter(({ modRevision }) => !this.#taken.has(modRevision));
    if (this.#waiting.length > 0) this.#working ??= this.#work();
  }

  /** Resolves when no question is being answered. */
  async settled(): Promise<void> {
    await this.#working;
  }

  async #work(): Promise<void> {
    for (let next = this.#waiting.shift(); next !== undefined; next = this.#waiting.shift()) {
      this.#taken.add(next.modRevision);
      await this.#answer(next);
    }
    this.#working = undefined;
  }

  async #answer({ key, value: question, modRevision }: KeyValue): Promise<void> {
    const { store, answerOf, signal, log } = this.#deps;
    try {
      signal.throwIfAborted();
      const value = await answerOf(question, signal);
      if (value === undefined) return;
      // Without the compare, the answer to a question whose lease has ended would be refused as an error.
      const compare = [{ key, target: "mod", result: "=", operand: modRevision }] as const;
      await store.txn({ compare, success: [{ kind: "put", key, value, ignoreLease: true }] }, { signal });
    } catch (error) {
      if (!signal.aborted)
        log.warn({ key: key.toString(), reason: errorMessage(error) }, "question not answered");
    }
  }
}
