import { doubledMs } from "../../../base/async/backoff.ts";
import { sleepUnlessAborted } from "../../../base/async/clock.ts";
import { errorMessage } from "../../../base/errors.ts";
import { hostKeys } from "../../../conf/fleet/keys.ts";
import { readTasksResponse, TASKS_QUERY, type TasksResponse } from "../../../conf/fleet/tasks-query.ts";
import { isDenied } from "../../../store/client/client-error.ts";
import { LeaseKeeper } from "../../../store/client/lease-keeper.ts";
import type { Operation } from "../../../store/client/types.ts";
import { ApiError } from "../http/api-error.ts";
import type { RequestContext } from "../http/module.ts";
import { checkQuota } from "../http/store-quota.ts";

const POLL_INTERVAL_MS = 2_000;
/** Responses stay in the store's history until compaction, so large ones are polled less often. */
const RESPONSE_BYTES_PER_SECOND_MAX = 2 * 1024;
const RETRY_MS = 10_000;
/** Rates are averaged over at least this long, as in the status. A task may ship less often than it is polled. */
const RATE_WINDOW_MS = 10_000;

/** The latest result of polling an agent for its tasks. */
export type TaskPoll =
  | { readonly kind: "asking" | "denied" | "silent" }
  | { readonly kind: "failed"; readonly reason: string }
  /** `before` is an earlier response, for computing rates. */
  | {
      readonly kind: "responded";
      readonly response: TasksResponse;
      readonly before: TasksResponse | undefined;
    };

/** How long the queries of a killed console remain in the store. */
const LEASE_SECONDS = 15;
/** An agent responds at once to a query that it supports, and ignores any other. */
const SILENT_AFTER_MS = 5_000;
/** An agent writes each response once, and a member failure can lose it, so an unanswered query is resent. */
const RESEND_BACKOFF = { baseMs: 5_000, maxMs: 60_000 };

/** Queries one agent through the store, one query at a time. Disposing of it deletes its keys. */
export class AgentQueryClient implements AsyncDisposable {
  readonly #context: RequestContext;
  readonly #folder: string;
  readonly #lease: LeaseKeeper;
  /** Aborts the wait for a lease. Replaced whenever the lease's state changes, so that past errors don't count. */
  #leaseError = new AbortController();
  #lastKey: string | undefined;

  constructor(context: RequestContext, id: string) {
    const { client, clock, random, prefix } = context;
    this.#context = context;
    this.#folder = hostKeys(prefix, id).queries;
    const onError = (reason: string) => this.#leaseError.abort(new ApiError("failed", reason));
    const onState = () => {
      this.#leaseError = new AbortController();
    };
    this.#lease = LeaseKeeper.start({
      client,
      clock,
      random,
      ttlSeconds: LEASE_SECONDS,
      onError,
      onState,
    });
  }

  /**
   * Yields each response until the query's key is deleted. If the first response is late, yields "silent" once and
   * keeps waiting, since an agent that starts later finds the query. Throws ApiError, ClientError or the abort reason.
   */
  async *send(query: string, signal: AbortSignal): AsyncGenerator<Buffer | "silent"> {
    const { client, clock } = this.#context;
    for (let attempt = 0; ; attempt++) {
      const { key, revision } = await this.#put(query, signal);
      const done = new AbortController();
      const waiting = { signal: AbortSignal.any([signal, done.signal]) };
      const responses = responsesIn(client.watch({ key, startRevision: revision + 1, ...waiting }));
      try {
        const first = responses.next();
        const comesWithin = async (ms: number) =>
          (await Promise.race([first, sleepUnlessAborted(clock, ms, waiting)])) !== undefined ||
          signal.aborted;
        if (attempt === 0 && !(await comesWithin(SILENT_AFTER_MS))) yield "silent";
        if (!(await comesWithin(doubledMs(attempt, RESEND_BACKOFF)))) continue;
        for (let next = await first; !next.done; next = await responses.next()) yield next.value;
        return;
      } finally {
        done.abort(new Error("the query was closed"));
        await responses.return();
      }
    }
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.#lease[Symbol.asyncDispose]();
  }

  /** An agent responds to a key only once, so each query gets a new key. */
  async #put(
    value: string,
    signal: AbortSignal,
  ): Promise<{ readonly key: string; readonly revision: number }> {
    const { client, random } = this.#context;
    const quotaError = checkQuota(this.#context, value === TASKS_QUERY ? "stats" : "lines");
    if (quotaError !== undefined) throw new ApiError("busy", quotaError);
    const lease =
      this.#lease.id ??
      (await this.#lease.held({ signal: AbortSignal.any([signal, this.#leaseError.signal]) }));
    const key = this.#folder + random.uint64().toString(16);
    const success: Operation[] = [{ kind: "put", key, value, lease }];
    if (this.#lastKey !== undefined) success.push({ kind: "delete", key: this.#lastKey });
    this.#lastKey = key;
    return { key, revision: (await client.txn({ success }, { signal })).header.revision };
  }
}

async function* responsesIn(
  watch: ReturnType<RequestContext["client"]["watch"]>,
): AsyncGenerator<Buffer, void, void> {
  for await (const item of watch) {
    for (const { type, kv } of item.kind === "events" ? item.events : []) {
      if (type === "delete") return;
      yield kv.value;
    }
  }
}

/** Polls until the context's signal aborts. Never rejects. */
export async function pollTasks(
  context: RequestContext,
  id: string,
  report: (poll: TaskPoll) => void,
): Promise<void> {
  const { clock, signal } = context;
  while (!signal.aborted) {
    try {
      await pollWithLease(context, id, report);
    } catch (error) {
      if (signal.aborted) return;
      report(isDenied(error) ? { kind: "denied" } : { kind: "failed", reason: errorMessage(error) });
      await sleepUnlessAborted(clock, RETRY_MS, { signal });
    }
  }
}

async function pollWithLease(
  context: RequestContext,
  id: string,
  report: (poll: TaskPoll) => void,
): Promise<never> {
  const { clock, signal } = context;
  await using queries = new AgentQueryClient(context, id);
  /** Oldest first. */
  let earlier: readonly TasksResponse[] = [];
  for (;;) {
    let bytes = 0;
    for await (const value of queries.send(TASKS_QUERY, signal)) {
      if (value === "silent") {
        report({ kind: "silent" });
        continue;
      }
      const response = readTasksResponse(value);
      const oldest = earlier.findLastIndex(({ atMs }) => (response?.atMs ?? 0) - atMs >= RATE_WINDOW_MS);
      earlier = earlier.slice(Math.max(0, oldest)).slice(-RATE_WINDOW_MS / POLL_INTERVAL_MS - 1);
      const [before] = earlier;
      report(
        response ? { kind: "responded", response, before } : { kind: "failed", reason: "invalid response" },
      );
      [earlier, bytes] = [response ? [...earlier, response] : [], value.length];
      break;
    }
    await clock.sleep(Math.max(POLL_INTERVAL_MS, (1000 * bytes) / RESPONSE_BYTES_PER_SECOND_MAX), { signal });
  }
}
