import { type Clock, sleepUnlessAborted } from "../../../base/async/clock.ts";
import { hostKeys } from "../../../conf/fleet/keys.ts";
import { type Matches, readMatchResponse } from "../../../conf/fleet/query.ts";
import type { StoreClient } from "../../../store/client/client.ts";
import { ClientError, isDenied } from "../../../store/client/client-error.ts";
import type { Operation } from "../../../store/client/types.ts";
import { printedError } from "../../errors.ts";
import { byName } from "../../format/text.ts";
import { inBatches } from "../batches.ts";
import { type QueriedEntry, type Queries, queryText } from "./choose-queries.ts";

/** If logctl is killed, its queries expire this long after the timeout. */
const LEASE_SPARE_SECONDS = 10;
/** Timeout for revoking the lease, which deletes the queries. */
const REVOKE_MS = 2_000;

export interface QueryOptions {
  readonly client: Pick<StoreClient, "txn" | "watch" | "leaseGrant" | "leaseRevoke">;
  readonly prefix: string;
  /** For all queries together. */
  readonly timeoutMs: number;
  readonly clock: Clock;
  readonly signal: AbortSignal;
}

export interface EntryMatches extends QueriedEntry {
  readonly responses: readonly (Matches & { readonly ip: string })[];
}

export interface QueryResults {
  readonly entries: readonly EntryMatches[];
  /** Hosts that didn't respond in time. */
  readonly silent: readonly string[];
  /** Why the queries failed, as a clause. */
  readonly failure: string | undefined;
}

/** What to write for one host. `id` is the last part of the query's key. */
type QueryOf = (id: string) => {
  readonly query: string;
  /** A key that the query refers to. It is written in the same transaction, and expires with the query. */
  readonly attachment?: Put;
};

interface Put {
  readonly key: string;
  readonly value: string;
}

/** Sends the match queries. Rejects with the signal's reason. */
export async function queryHosts({ entries, byHost }: Queries, options: QueryOptions): Promise<QueryResults> {
  const queries = new Map([...byHost].map(([ip, some]) => [ip, () => ({ query: queryText(some) })]));
  const denied = "this user has no permission to write their query keys";
  const { responses, silent, failure } = await sendQueries(queries, {
    ...options,
    read: readMatchResponse,
    denied,
  });
  const responsesFor = (queried: QueriedEntry) =>
    queried.asked.toSorted(byName).flatMap((ip) => {
      const matches = responses.get(ip)?.matches[byHost.get(ip)?.indexOf(queried) ?? -1];
      return matches === undefined ? [] : [{ ip, ...matches }];
    });
  return {
    entries: entries.map((queried) => ({ ...queried, responses: responsesFor(queried) })),
    silent,
    failure,
  };
}

interface SendOptions<Response> extends QueryOptions {
  /** Undefined if the value is not a final response. */
  readonly read: (value: Uint8Array) => Response | undefined;
  /** The failure if the store denies a call. */
  readonly denied: string;
}

/** A plan is useful without responses, so a store error is returned in the result. Rejects with the signal's reason. */
export async function sendQueries<Response>(
  byHost: ReadonlyMap<string, QueryOf>,
  options: SendOptions<Response>,
): Promise<Omit<QueryResults, "entries"> & { readonly responses: ReadonlyMap<string, Response> }> {
  const responses = new Map<string, Response>();
  try {
    if (byHost.size > 0) await collect(byHost, responses, options);
  } catch (error) {
    if (!(error instanceof ClientError)) throw error;
    return { responses, silent: [], failure: isDenied(error) ? options.denied : printedError(error) };
  }
  const silent = [...byHost.keys()].filter((ip) => !responses.has(ip)).sort(byName);
  return { responses, silent, failure: undefined };
}

async function collect<Response>(
  byHost: ReadonlyMap<string, QueryOf>,
  responses: Map<string, Response>,
  options: SendOptions<Response>,
): Promise<void> {
  const { client, prefix, timeoutMs, clock } = options;
  const ttlSeconds = Math.ceil(timeoutMs / 1000) + LEASE_SPARE_SECONDS;
  const { id: lease, header } = await client.leaseGrant(ttlSeconds, { signal: options.signal });
  const id = lease.toString(16);
  const keyOf = (ip: string) => hostKeys(prefix, ip).queries + id;
  const open = new Map([...byHost.keys()].map((ip) => [keyOf(ip), ip]));
  const over = new AbortController();
  const signal = AbortSignal.any([options.signal, over.signal]);
  const timer = sleepUnlessAborted(clock, timeoutMs, { signal }).then(() => over.abort());
  const put = async () => {
    const writes = [...byHost].map(([ip, queryOf]) => {
      const { query, attachment } = queryOf(id);
      const puts = [attachment ?? [], { key: keyOf(ip), value: query }].flat();
      return { compare: [], success: puts.map((one): Operation => ({ kind: "put", ...one, lease })) };
    });
    for (const { success } of inBatches(writes)) await client.txn({ success }, { signal });
  };
  const listen = async () => {
    const range = { key: `${prefix}/`, prefix: true, startRevision: header.revision + 1 };
    for await (const item of client.watch({ ...range, signal })) {
      for (const { kv } of item.kind === "events" ? item.events : []) {
        const ip = open.get(kv.key.toString("utf8"));
        const response = ip === undefined ? undefined : options.read(kv.value);
        if (ip !== undefined && response !== undefined) responses.set(ip, response);
      }
      if (responses.size === open.size) return;
    }
  };
  const work = [put(), listen()];
  try {
    await Promise.all(work);
  } catch (error) {
    options.signal.throwIfAborted();
    if (!over.signal.aborted) throw error;
  } finally {
    over.abort();
    // If the revoke fails, the lease expires.
    await Promise.allSettled([
      timer,
      ...work,
      client.leaseRevoke(lease, { signal: AbortSignal.timeout(REVOKE_MS) }),
    ]);
  }
}
