import type { StoreClient } from "../../store/client/client.ts";
import type { CallOptions, Header, KeyValue, RangeResult } from "../../store/client/types.ts";
import { retryWhileUnavailable } from "../retry.ts";

/**
 * The client-side waiter queue behind locks and elections, compatible with etcd's clientv3/concurrency. Each waiter
 * puts `<name>/<lease ID in hex>` under its lease. The key with the lowest create revision is the owner.
 */
export interface Queue {
  readonly client: StoreClient;
  readonly name: string;
}

/** Enqueues the caller and waits for all earlier waiters. Returns its key, or an empty range if the lease was lost. */
export async function acquire(
  { client, name }: Queue,
  { lease, value, signal }: CallOptions & { readonly lease: bigint; readonly value: string },
): Promise<RangeResult> {
  const key = `${name}/${lease.toString(16)}`;
  const { header } = await retryWhileUnavailable(() => client.put(key, value, { lease, signal }), { signal });
  const before = {
    prefix: true,
    sortTarget: "create",
    sortOrder: "descend",
    limit: 1,
    maxCreateRevision: header.revision - 1,
    signal,
  } as const;
  for (;;) {
    const found = await retryWhileUnavailable(() => client.range(`${name}/`, before), { signal });
    const [last] = found.kvs;
    if (last === undefined) return retryWhileUnavailable(() => client.range(key, { signal }), { signal });
    // Watch only the predecessor, to avoid a thundering herd.
    const watch = client.watch({
      key: last.key,
      startRevision: found.header.revision + 1,
      filters: ["noput"],
      signal,
    });
    for await (const item of watch) if (item.kind === "events") break;
  }
}

/** A leader's key, and the header of the response that carried it. */
export interface Leader {
  readonly header: Header;
  readonly kv: KeyValue;
}

/** Yields the current leader, its proclamations, and each later leader. Ends only by throwing. */
export async function* leaders(queue: Queue, { signal }: CallOptions): AsyncGenerator<Leader, never> {
  const { client, name } = queue;
  const first = { prefix: true, sortTarget: "create", sortOrder: "ascend", limit: 1, signal } as const;
  // No retry here: as for other commands, an unreachable store at startup is an error.
  let found = await client.range(`${name}/`, first);
  for (;;) {
    const { header, kvs } = found;
    const leader =
      kvs[0] === undefined ? await nextCandidate(queue, header.revision, { signal }) : { header, kv: kvs[0] };
    if (leader !== undefined) yield* valuesOf(client, leader, { signal });
    found = await retryWhileUnavailable(() => client.range(`${name}/`, first), { signal });
  }
}

/** The first candidate after `revision`, when the queue was empty. Undefined if the watch was compacted. */
async function nextCandidate(
  { client, name }: Queue,
  revision: number,
  { signal }: CallOptions,
): Promise<Leader | undefined> {
  const watch = client.watch({
    key: `${name}/`,
    prefix: true,
    startRevision: revision + 1,
    filters: ["nodelete"],
    signal,
  });
  for await (const item of watch) {
    const kv = item.kind === "events" ? item.events[0]?.kv : undefined;
    if (kv !== undefined) return { header: { ...item.header, revision: kv.modRevision }, kv };
  }
  return undefined;
}

/** Ends when the leader's key is deleted or the watch is compacted. */
async function* valuesOf(
  client: StoreClient,
  leader: Leader,
  { signal }: CallOptions,
): AsyncGenerator<Leader, void> {
  yield leader;
  for await (const item of client.watch({
    key: leader.kv.key,
    startRevision: leader.header.revision + 1,
    signal,
  })) {
    for (const { type, kv } of item.kind === "events" ? item.events : []) {
      if (type === "delete") return;
      yield { header: item.header, kv };
    }
  }
}
