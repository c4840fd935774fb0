import type { StoreClient } from "../../store/client/client.ts";
import { ignoreRefusal } from "../../store/client/client-error.ts";
import type { CallOptions } from "../../store/client/operations.ts";
import type { LastGood } from "./last-good.ts";

/** Outside the fleet's prefix, so that it stays when an agent's keys are deleted, and is in no listing of them. */
const SEEN_PREFIX = "/.logagent/seen";

type Store = Pick<StoreClient, "get" | "txn">;

/**
 * Leaves a marker in the store that says: this history has had the key. Compaction removes every other trace of a deleted key.
 * Throws what the client throws.
 */
export async function markSeen(store: Store, key: string, options: CallOptions): Promise<void> {
  const marker = `${SEEN_PREFIX}${key}`;
  // A transaction goes through the log even if it changes nothing, and a whole fleet may reconnect at once.
  if ((await store.get(marker, options)).kv !== undefined) return;
  await store.txn(
    {
      compare: [{ key, target: "create", result: ">", operand: 0 }],
      success: [{ kind: "put", key: marker, value: "" }],
    },
    options,
  );
}

/** For a key that is absent: is there proof that this store once had it? Throws when the store does not answer. */
export async function wasDeleted(
  store: Store,
  { key, revision, value }: LastGood,
  options: CallOptions,
): Promise<boolean> {
  if ((await store.get(`${SEEN_PREFIX}${key}`, options).catch(ignoreRefusal))?.kv !== undefined) return true;
  // An older agent has left no marker, or this one may not write it.
  const past = await store.get(key, { ...options, revision }).catch(ignoreRefusal);
  return past?.kv?.modRevision === revision && past.kv.value.toString("utf8") === value;
}
