import { backoffMs } from "../../../base/async/backoff.ts";
import type { Clock } from "../../../base/async/clock.ts";
import { errorCode, errorMessage } from "../../../base/errors.ts";
import type { Logger } from "../../../base/log/logger.ts";
import type { Random } from "../../../base/random.ts";
import { epochsKey, watermarkKey } from "../../../conf/fleet/keys.ts";
import type { StoreClient } from "../../../store/client/client.ts";
import type { Compare, KeyValue } from "../../../store/client/types.ts";

/** Only the newest queries are queued. The client of an older one has probably given up. */
export const WAITING_MAX = 8;
/** When a whole fleet responds at once, the store rejects some of the writes as too many. */
export const OVERLOAD_RETRY = { baseMs: 200, maxMs: 1_000, attemptsMax: 10 } as const;

/** A response that starts long-running work, such as a live tail. */
export interface LongRunningResponse {
  /** Absent if only the result is written. */
  readonly text?: string;
  /** Runs once `text` is stored. The signal aborts when the key is deleted. The result replaces the response. */
  run(signal: AbortSignal): Promise<string | undefined>;
}

export type QueryResponse = string | LongRunningResponse;

/** Returns the response to a key's value, or undefined if that is not a query. */
export type QueryHandler = (query: Uint8Array, signal: AbortSignal) => Promise<QueryResponse | undefined>;

export interface QueryResponderDeps {
  readonly store: Pick<StoreClient, "txn">;
  /** The host's query prefix, with a trailing slash. */
  readonly folder: string;
  readonly handler: QueryHandler;
  /** Aborting it stops all responses. */
  readonly signal: AbortSignal;
  readonly clock: Pick<Clock, "sleep">;
  readonly random: Pick<Random, "next">;
  readonly log: Logger;
}

/** Responds to queries from `logctl` and the console, one at a time and once each. Errors are only logged. */
export class QueryResponder {
  readonly #deps: QueryResponderDeps;
  #waiting: KeyValue[] = [];
  /** The revisions of the open queries that have already been started. */
  #started = new Set<number>();
  #working: Promise<void> | undefined;
  #keys: ReadonlyMap<string, KeyValue> = new Map();
  /** The running work of long-running responses, by query. Their handlers limit the number. */
  readonly #longRunning = new Map<
    KeyValue,
    { readonly deleted: AbortController; readonly ended: Promise<void> }
  >();

  constructor(deps: QueryResponderDeps) {
    this.#deps = deps;
  }

  /** Takes the host's current keys. A query that has been deleted gets no response. */
  update(keys: ReadonlyMap<string, KeyValue>): void {
    this.#keys = keys;
    for (const [query, { deleted }] of this.#longRunning) if (!this.#exists(query)) deleted.abort("gone");
    const { folder } = this.#deps;
    const stateKeys = [watermarkKey({ queries: folder }), epochsKey({ queries: folder })];
    const isQuery = (key: string) => key.startsWith(folder) && !stateKeys.includes(key);
    // The response overwrites the query, so an open query has version 1.
    const open = [...keys]
      .flatMap(([key, kv]) => (isQuery(key) && kv.version === 1 ? kv : []))
      .sort((a, b) => a.modRevision - b.modRevision)
      .slice(-WAITING_MAX);
    this.#started = this.#started.intersection(new Set(open.map(({ modRevision }) => modRevision)));
    this.#waiting = open.filter(({ modRevision }) => !this.#started.has(modRevision));
    if (this.#waiting.length > 0) this.#working ??= this.#work();
  }

  /** Resolves when no query is in progress. */
  async settled(): Promise<void> {
    await this.#working;
    await Promise.all([...this.#longRunning.values()].map(({ ended }) => ended));
  }

  async #work(): Promise<void> {
    for (let next = this.#waiting.shift(); next !== undefined; next = this.#waiting.shift()) {
      this.#started.add(next.modRevision);
      await this.#respond(next);
    }
    this.#working = undefined;
  }

  async #respond(query: KeyValue): Promise<void> {
    const { handler, signal } = this.#deps;
    const { key, modRevision } = query;
    try {
      signal.throwIfAborted();
      const response = await handler(query.value, signal);
      if (response === undefined) return;
      const text = typeof response === "string" ? response : response.text;
      const compare = { key, target: "mod", result: "=", operand: modRevision } as const;
      const isWritten = text === undefined || (await this.#write(text, compare));
      if (typeof response === "string" || !isWritten || !this.#exists(query)) return;
      const deleted = new AbortController();
      const ended = this.#runLong(query, response, deleted.signal).finally(() =>
        this.#longRunning.delete(query),
      );
      this.#longRunning.set(query, { deleted, ended });
    } catch (error) {
      this.#failed(query, error);
    }
  }

  async #runLong(query: KeyValue, response: LongRunningResponse, deleted: AbortSignal): Promise<void> {
    const { key, createRevision } = query;
    try {
      const text = await response.run(AbortSignal.any([deleted, this.#deps.signal]));
      if (text !== undefined)
        await this.#write(text, { key, target: "create", result: "=", operand: createRevision });
    } catch (error) {
      this.#failed(query, error);
    }
  }

  /** Without the compare, the put would fail with an error if the query's lease had expired. */
  async #write(value: string, compare: Compare): Promise<boolean> {
    const { store, signal, clock, random } = this.#deps;
    const put = { kind: "put", key: compare.key, value, ignoreLease: true } as const;
    for (let attempt = 1; ; attempt++) {
      try {
        return (await store.txn({ compare: [compare], success: [put] }, { signal })).succeeded;
      } catch (error) {
        if (errorCode(error) !== "TooManyRequests" || attempt === OVERLOAD_RETRY.attemptsMax) throw error;
        await clock.sleep(backoffMs(attempt - 1, OVERLOAD_RETRY, random), { signal });
      }
    }
  }

  #exists({ key, createRevision }: KeyValue): boolean {
    return this.#keys.get(key.toString("utf8"))?.createRevision === createRevision;
  }

  #failed({ key }: KeyValue, error: unknown): void {
    const { signal, log } = this.#deps;
    if (!signal.aborted)
      log.warn({ key: key.toString(), reason: errorMessage(error) }, "cannot respond to a query");
  }
}
