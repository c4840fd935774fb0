import { errorMessage } from "../../../base/errors.ts";
import type { Logger } from "../../../base/log/logger.ts";
import type { StoreClient } from "../../../store/client/client.ts";
import type { Compare, KeyValue } from "../../../store/client/types.ts";

/** Questions that wait, the newest ones. Who asked an older one has mostly given up. */
export const WAITING_MAX = 8;

/** An answer that begins some work. */
export interface LastingAnswer {
  readonly text: string;
  /** Runs once the text is in the store. The signal is aborted when the key has gone. What it resolves with is the next answer. */
  afterwards(signal: AbortSignal): Promise<string | undefined>;
}

export type Answer = string | LastingAnswer;

/** The answer to what a key holds. Undefined: that is no question. */
export type AnswerOf = (question: Uint8Array, signal: AbortSignal) => Promise<Answer | undefined>;

export interface AnswererDeps {
  readonly store: Pick<StoreClient, "txn">;
  /** The host's folder of questions, with a slash at its end. */
  readonly folder: string;
  readonly answerOf: AnswerOf;
  /** Aborted: nothing more is answered. */
  readonly signal: AbortSignal;
  readonly log: Logger;
}

/** Answers the questions of `logctl plan` and of the console, one at a time and each once. Nothing waits for it, and no failure leaves it. */
export class Answerer {
  readonly #deps: AnswererDeps;
  #waiting: KeyValue[] = [];
  /** The revisions of the questions of the last read that have had their turn. */
  #taken = new Set<number>();
  #working: Promise<void> | undefined;
  /** The keys of the last read. */
  #keys: ReadonlyMap<string, KeyValue> = new Map();
  /** The work of lasting answers, by their questions. Those who give such answers limit their number. */
  readonly #lasting = new Map<KeyValue, { readonly gone: AbortController; readonly ended: Promise<void> }>();

  constructor(deps: AnswererDeps) {
    this.#deps = deps;
  }

  /** `keys`: those of the host as they are now. A question that has gone meanwhile is not answered. */
  notice(keys: ReadonlyMap<string, KeyValue>): void {
    this.#keys = keys;
    for (const [question, { gone }] of this.#lasting) if (!this.#stands(question)) gone.abort("gone");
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
    await Promise.all([...this.#lasting.values()].map(({ ended }) => ended));
  }

  async #work(): Promise<void> {
    for (let next = this.#waiting.shift(); next !== undefined; next = this.#waiting.shift()) {
      this.#taken.add(next.modRevision);
      await this.#answer(next);
    }
    this.#working = undefined;
  }

  async #answer(question: KeyValue): Promise<void> {
    const { answerOf, signal } = this.#deps;
    const { key, modRevision } = question;
    try {
      signal.throwIfAborted();
      const answer = await answerOf(question.value, signal);
      if (answer === undefined) return;
      const text = typeof answer === "string" ? answer : answer.text;
      const isWritten = await this.#write(text, { key, target: "mod", result: "=", operand: modRevision });
      if (typeof answer === "string" || !isWritten || !this.#stands(question)) return;
      const gone = new AbortController();
      const ended = this.#goOn(question, answer, gone.signal).finally(() => this.#lasting.delete(question));
      this.#lasting.set(question, { gone, ended });
    } catch (error) {
      this.#failed(question, error);
    }
  }

  async #goOn(question: KeyValue, answer: LastingAnswer, gone: AbortSignal): Promise<void> {
    const { key, createRevision } = question;
    try {
      const text = await answer.afterwards(AbortSignal.any([gone, this.#deps.signal]));
      if (text !== undefined)
        await this.#write(text, { key, target: "create", result: "=", operand: createRevision });
    } catch (error) {
      this.#failed(question, error);
    }
  }

  /** Without the compare, the answer to a question whose lease has ended would be refused as an error. */
  async #write(value: string, compare: Compare): Promise<boolean> {
    const { store, signal } = this.#deps;
    const put = { kind: "put", key: compare.key, value, ignoreLease: true } as const;
    return (await store.txn({ compare: [compare], success: [put] }, { signal })).succeeded;
  }

  #stands({ key, createRevision }: KeyValue): boolean {
    return this.#keys.get(key.toString("utf8"))?.createRevision === createRevision;
  }

  #failed({ key }: KeyValue, error: unknown): void {
    const { signal, log } = this.#deps;
    if (!signal.aborted)
      log.warn({ key: key.toString(), reason: errorMessage(error) }, "question not answered");
  }
}
