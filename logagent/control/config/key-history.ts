import { CodedError } from "../../../base/errors.ts";
import { type Host, rolloutAt, sourceOf } from "../../../conf/fleet/host-lists.ts";
import { seenKey, stagedKey } from "../../../conf/fleet/keys.ts";
import { readStaged } from "../../../conf/fleet/staging.ts";
import type { StoreClient } from "../../../store/client/client.ts";
import { ignoreRefusal, isDenied } from "../../../store/client/client-error.ts";
import type { CallOptions, KeyValue } from "../../../store/client/types.ts";
import type { HostRead } from "./host-follower.ts";
import type { SavedSource } from "./last-good.ts";

type Store = Pick<StoreClient, "get" | "txn">;

/**
 * A marker's value while the key has only ever been staged; otherwise it is empty. A rollout may be refilling a lost
 * store, and hosts it has not reached must not mistake the missing plain key for a deleted one.
 */
const ONLY_STAGED = "staged";

/**
 * Writes a marker that proves this store once had the key. Compaction removes every other trace of a deleted key.
 * Client errors propagate.
 */
export async function markSeen(
  store: Store,
  source: Pick<SavedSource, "key" | "isStaged">,
  options: CallOptions,
): Promise<void> {
  const marker = seenKey(source.key);
  // Read first: even a no-op transaction goes through the Raft log, and a whole fleet may reconnect at once.
  const { kv } = await store.get(marker, options);
  if (isProof(kv, source)) return;
  await store.txn(
    {
      compare: [
        { key: valueKey(source), target: "create", result: ">", operand: 0 },
        // All hosts of a new group race to write this marker.
        { key: marker, target: "mod", result: "=", operand: kv?.modRevision ?? 0 },
      ],
      success: [{ kind: "put", key: marker, value: source.isStaged ? ONLY_STAGED : "" }],
    },
    options,
  );
}

/**
 * Returns the saved keys that the store lacks, with no proof that they were deleted. Their tasks keep running, because
 * unwanted lines do less harm than missing ones. Throws if the store does not respond or the read is stale.
 */
export async function lostKeys(
  store: Store,
  {
    host,
    saved,
    read,
  }: { readonly host: Host; readonly saved: readonly SavedSource[]; readonly read: HostRead },
  options: CallOptions,
): Promise<readonly SavedSource[]> {
  const lost: SavedSource[] = [];
  const now = { snapshot: read.keys, rollout: rolloutAt(host, read.keys) };
  for (const source of saved) {
    const isKnown =
      [source.key, valueKey(source)].some((key) => read.keys.has(key) || read.deleted.has(key)) ||
      sourceOf(source.key, now) !== undefined;
    if (isKnown || !read.covers(source.key) || /^\s*\[\s*\]\s*$/.test(source.value)) continue;
    if (!(await wasDeleted(store, source, { ...options, revision: read.revision }))) lost.push(source);
    // The store may have been restored since the read. If it has the key now, its tasks must not stop.
    else if ((await store.get(source.key, options)).kv !== undefined)
      throw new CodedError(
        "ECHANGED",
        `Cannot use the keys that were read: ${source.key} was restored in the meantime`,
      );
  }
  return lost;
}

/** Reads the marker at the revision of the keys: since then another host may have set it, or the store been replaced. */
async function wasDeleted(
  store: Store,
  source: SavedSource,
  options: CallOptions & { readonly revision: number },
): Promise<boolean> {
  const { key, revision, value, isStaged } = source;
  if (isProof((await store.get(seenKey(key), options).catch(ignoreDenial))?.kv, source)) return true;
  // No marker: an older agent wrote none, or this one lacks permission. Look for the value in the key's history.
  const past = (await store.get(valueKey(source), { ...options, revision }).catch(ignoreRefusal))?.kv;
  if (past?.modRevision !== revision) return false;
  return (isStaged ? readStaged(past.value)?.value : past.value.toString("utf8")) === value;
}

function ignoreDenial(error: unknown): undefined {
  if (!isDenied(error)) throw error;
}

function isProof(marker: KeyValue | undefined, { isStaged }: Pick<SavedSource, "isStaged">): boolean {
  return marker !== undefined && (isStaged || marker.value.toString("utf8") !== ONLY_STAGED);
}

/** The key that holds the value: the plain one or the staged one. */
export function valueKey({ key, isStaged }: Pick<SavedSource, "key" | "isStaged">): string {
  return isStaged ? stagedKey(key) : key;
}
