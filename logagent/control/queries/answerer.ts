import { errorMessage } from "../../../base/errors.ts";
import type { Logger } from "../../../base/log/logger.ts";
import type { StoreClient } from "../../../store/client/client.ts";
import type { Compare, KeyValue } from "../../../store/client/types.ts";

/** Only the newest queries are queued. The client of an older one has probably given up. */
export const WAITING_MAX = 8;

/** A response that starts long-running work, such as a live tail. */
export interface LastingAnswer {
  readonly text: string;
  /** Runs once `text` is stored. The signal aborts when the key is deleted. The result replaces the response. */
  afterwards(signal: AbortSignal): Promise<string | undefined>;
}

export type Answer = string | LastingAnswer;

/** Returns the response to a key's value, or undefined if that is not a query. */
export type AnswerOf = (question: Uint8Array, signal: AbortSignal) => Promise<Answer | undefined>;

export interface AnswererDeps {
  readonly store: Pick<StoreClient, "txn">;
  /** The host's query prefix, with a trailing slash. */
  readonly folder: string;
  readonly answerOf: AnswerOf;
  /** Aborting it stops all responses. */
  readonly signal: AbortSignal;
  readonly log: Logger;
}

/** Responds to queries from `logctl plan` and the console, one at a time and once each. Errors are only logged. */
export class Answerer {
  readonly #deps: AnswererDeps;
  #waiting: KeyValue[] = [];
  /** The revisions of the open queries that have already been started. */
  #taken = new Set<number>();
  #working: Promise<void> | undefined;
  /** The keys of the last read. */
  #keys: ReadonlyMap<string, KeyValue> = new Map();
  /** The running work of long-running responses, by query. Their handlers limit the number. */
  readonly #lasting = new Map<KeyValue, { readonly gone: AbortController; readonly ended: Promise<void> }>();

  constructor(deps: AnswererDeps) {
    this.#deps = deps;
  }

  /** Takes the host's current keys. A query that has been deleted gets no response. */
  notice(keys: ReadonlyMap<string, KeyValue>): void {
    this.#keys = keys;
    for (const [question, { gone }] of this.#lasting) if (!this.#stands(question)) gone.abort("gone");
    // The response overwrites the query, so an open query has version 1.
    const open = [...keys]
      .flatMap(([key, kv]) => (key.startsWith(this.#deps.folder) && kv.version === 1 ? kv : []))
      .sort((a, b) => a.modRevision - b.modRevision)
      .slice(-WAITING_MAX);
    this.#taken = this.#taken.intersection(new Set(open.map(({ modRevision }) => modRevision)));
    this.#waiting = open.filter(({ modRevision }) => !this.#taken.has(modRevision));
    if (this.#waiting.length > 0) this.#working ??= this.#work();
  }

  /** Resolves when no query is in progress. */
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

  /** Without the compare, the put would fail with an error if the query's lease had expired. */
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
