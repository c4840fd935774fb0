import type { StoreClient } from "../../store/client/client.ts";
import type { ClientError } from "../../store/client/client-error.ts";
import { keyRange } from "../../store/client/key-range.ts";
import type { Operation, WatchEvent } from "../../store/client/types.ts";
import { CommandFailed } from "../errors.ts";
import { persist } from "../retry.ts";

/** How the changes of the source are made at the destination. */
export interface Rules {
  /** Every mirrored key begins with it. */
  readonly prefix: Buffer;
  /** Takes its place. */
  readonly destinationPrefix: Buffer;
  /** Of one transaction; at least 1. */
  readonly operationsMax: number;
}

/** A put or a delete. Those of one revision belong together. */
export interface Change extends Pick<WatchEvent, "type"> {
  readonly kv: Pick<WatchEvent["kv"], "key" | "value" | "modRevision">;
}

/** Keys and values of one transaction. With its framing it stays below the 1.5 MiB that a store takes. */
const TRANSACTION_BYTES_MAX = 1400 * 1024;

export interface Mirror extends Rules {
  readonly source: StoreClient;
  readonly destination: StoreClient;
  /** The first revision whose changes are copied. Below 2: all keys are copied first. */
  readonly startRevision: number;
  readonly signal: AbortSignal;
  /** So many more keys were put or deleted. */
  readonly onCopied: (keys: number) => void;
  /** A store is away, and is waited for. */
  readonly onRetry: (error: ClientError) => void;
}

/** Keys that are read at once. */
const PAGE_KEYS_MAX = 1000;

/** Copies keys and then their changes, without their leases. Ends only by throwing. */
export async function runMirror(mirror: Mirror): Promise<never> {
  const { source, prefix, signal } = mirror;
  const startRevision = mirror.startRevision > 1 ? mirror.startRevision : (await copyKeys(mirror)) + 1;
  for await (const item of source.watch({ key: prefix, prefix: true, startRevision, signal })) {
    if (item.kind === "events") await write(mirror, item.events);
  }
  throw new CommandFailed("etcdserver: mvcc: required revision has been compacted");
}

/** Copies all keys as they are at one revision, and returns it. */
async function copyKeys(mirror: Mirror): Promise<number> {
  const { source, signal } = mirror;
  const { key, rangeEnd } = keyRange(mirror.prefix, { prefix: true });
  const pageOptions = { rangeEnd, limit: PAGE_KEYS_MAX, signal };
  let page = await source.range(key, pageOptions);
  const { revision } = page.header;
  for (;;) {
    // The keys of a page count as one revision, so that many share a transaction.
    await write(
      mirror,
      page.kvs.map((kv) => ({ type: "put", kv: { ...kv, modRevision: revision } })),
    );
    const last = page.kvs.at(-1);
    if (!page.more || last === undefined) return revision;
    const next = Buffer.concat([last.key, Buffer.from([0])]);
    page = await persist(() => source.range(next, { ...pageOptions, revision }), mirror);
  }
}

async function write(mirror: Mirror, changes: readonly Change[]): Promise<void> {
  const { destination, signal } = mirror;
  for (const operations of transactionsOf(changes, mirror)) {
    await persist(() => destination.txn({ success: operations }, { signal }), mirror);
    mirror.onCopied(operations.length);
  }
}

/** The operations of each transaction. A revision stays one transaction, unless it is too large for one. */
export function transactionsOf(changes: readonly Change[], rules: Rules): Operation[][] {
  const transactions: Operation[][] = [];
  let last: { readonly revision: number; readonly operations: Operation[]; bytes: number } | undefined;
  for (const { type, kv } of changes) {
    const key = Buffer.concat([rules.destinationPrefix, kv.key.subarray(rules.prefix.length)]);
    const bytes = key.length + kv.value.length;
    if (
      last?.revision !== kv.modRevision ||
      last.operations.length === rules.operationsMax ||
      last.bytes + bytes > TRANSACTION_BYTES_MAX
    ) {
      last = { revision: kv.modRevision, operations: [], bytes: 0 };
      transactions.push(last.operations);
    }
    last.operations.push(type === "put" ? { kind: "put", key, value: kv.value } : { kind: "delete", key });
    last.bytes += bytes;
  }
  return transactions;
}
