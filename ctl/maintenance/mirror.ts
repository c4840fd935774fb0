import type { StoreClient } from "../../store/client/client.ts";
import type { ClientError } from "../../store/client/client-error.ts";
import { keyRange } from "../../store/client/key-range.ts";
import { CommandFailed } from "../errors.ts";
import { type Change, type Rules, transactionsOf } from "../mirror/changes.ts";
import { persist } from "../retry.ts";

export interface Mirror extends Rules {
  readonly source: StoreClient;
  readonly destination: StoreClient;
  /** The first revision whose changes are copied. Below 2: all keys are copied first. */
  readonly startRevision: number;
  readonly signal: AbortSignal;
  /** So many more keys were put or deleted. */
  readonly onCopied: (keys: number) => void;
  /** A store is away, and is waited for. */
  readonly onTrouble: (error: ClientError) => void;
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
