import type { StoreClient } from "../../store/client/client.ts";
import type { ClientError } from "../../store/client/client-error.ts";
import { keyRange } from "../../store/client/key-range.ts";
import type { Operation, WatchEvent } from "../../store/client/types.ts";
import { CommandFailed } from "../errors.ts";
import { retryWhileUnavailable } from "../retry.ts";

/** How changes at the source map to transactions at the destination. */
interface Rules {
  /** Only keys with this prefix are mirrored. */
  readonly prefix: Buffer;
  /** Replaces `prefix`. */
  readonly destinationPrefix: Buffer;
  /** Per transaction. At least 1. */
  readonly operationsMax: number;
}

/** A put or a delete. */
interface Change extends Pick<WatchEvent, "type"> {
  readonly kv: Pick<WatchEvent["kv"], "key" | "value" | "modRevision">;
}

/** Limit on keys and values per transaction. Leaves room for framing below the server's default of 1.5 MiB. */
const TRANSACTION_BYTES_MAX = 1400 * 1024;

export interface Mirror extends Rules {
  readonly source: StoreClient;
  readonly destination: StoreClient;
  /** The first revision to replay. Below 2, all existing keys are copied first. */
  readonly startRevision: number;
  readonly signal: AbortSignal;
  /** Called with the number of keys that a transaction put or deleted. */
  readonly onCopied: (keys: number) => void;
  /** Called before each retry while a store is unavailable. */
  readonly onRetry: (error: ClientError) => void;
}

const PAGE_KEYS_MAX = 1000;

/** Copies the keys and then follows their changes. Leases aren't copied. Ends only by throwing. */
export async function runMirror(mirror: Mirror): Promise<never> {
  const { source, prefix, signal } = mirror;
  const startRevision = mirror.startRevision > 1 ? mirror.startRevision : (await copyKeys(mirror)) + 1;
  for await (const item of source.watch({ key: prefix, prefix: true, startRevision, signal })) {
    if (item.kind === "events") await write(mirror, item.events);
  }
  throw new CommandFailed("etcdserver: mvcc: required revision has been compacted");
}

/** Copies a consistent snapshot of the keys and returns its revision. */
async function copyKeys(mirror: Mirror): Promise<number> {
  const { source, signal } = mirror;
  const { key, rangeEnd } = keyRange(mirror.prefix, { prefix: true });
  const pageOptions = { rangeEnd, limit: PAGE_KEYS_MAX, signal };
  let page = await source.range(key, pageOptions);
  const { revision } = page.header;
  for (;;) {
    // Give all keys the same revision, so that they're batched.
    await write(
      mirror,
      page.kvs.map((kv) => ({ type: "put", kv: { ...kv, modRevision: revision } })),
    );
    const last = page.kvs.at(-1);
    if (!page.more || last === undefined) return revision;
    const next = Buffer.concat([last.key, Buffer.from([0])]);
    page = await retryWhileUnavailable(() => source.range(next, { ...pageOptions, revision }), mirror);
  }
}

async function write(mirror: Mirror, changes: readonly Change[]): Promise<void> {
  const { destination, signal } = mirror;
  for (const operations of transactionsOf(changes, mirror)) {
    await retryWhileUnavailable(() => destination.txn({ success: operations }, { signal }), mirror);
    mirror.onCopied(operations.length);
  }
}

/** Groups changes into one transaction per revision, and splits a revision that exceeds the limits. */
function transactionsOf(changes: readonly Change[], rules: Rules): Operation[][] {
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
