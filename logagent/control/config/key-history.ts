import { CodedError } from "../../../base/errors.ts";
import { type Host, rolloutAt, sourceOf } from "../../../conf/fleet/host-lists.ts";
import { seenKey, stagedKey } from "../../../conf/fleet/keys.ts";
import { readStaged } from "../../../conf/fleet/staging.ts";
import type { StoreClient } from "../../../store/client/client.ts";
import { ignoreRefusal, isDenied } from "../../../store/client/client-error.ts";
import type { CallOptions, KeyValue } from "../../../store/client/types.ts";
import type { HostRead } from "./host-follower.ts";
import type { KeptSource } from "./last-good.ts";

type Store = Pick<StoreClient, "get" | "txn">;

/**
 * The value of a marker while the store has had the key only as a staged one; otherwise it is empty. A rollout may be filling a store
 * that was lost, and the hosts that it has not reached must not take the missing plain key for a deleted one.
 */
const ONLY_STAGED = "staged";

/**
 * Leaves a marker in the store that says: this history has had the key. Compaction removes every other trace of a deleted key.
 * Throws what the client throws.
 */
export async function markSeen(
  store: Store,
  source: Pick<KeptSource, "key" | "isStaged">,
  options: CallOptions,
): Promise<void> {
  const marker = seenKey(source.key);
  // A transaction goes through the log even if it changes nothing, and a whole fleet may reconnect at once.
  const { kv } = await store.get(marker, options);
  if (isProof(kv, source)) return;
  await store.txn(
    {
      compare: [
        { key: placeOfValue(source), target: "create", result: ">", operand: 0 },
        // All hosts of a new group come here at once.
        { key: marker, target: "mod", result: "=", operand: kv?.modRevision ?? 0 },
      ],
      success: [{ kind: "put", key: marker, value: source.isStaged ? ONLY_STAGED : "" }],
    },
    options,
  );
}

/**
 * Of the keys that an agent has kept, those that the store lacks without proof that it once had them. In doubt the tasks go on: lines
 * that nobody wants do less harm than lines that are missing. Throws when the store does not answer, or when the read
 * turns out to be of no use any more.
 */
export async function lostKeys(
  store: Store,
  {
    host,
    kept,
    read,
  }: { readonly host: Host; readonly kept: readonly KeptSource[]; readonly read: HostRead },
  options: CallOptions,
): Promise<readonly KeptSource[]> {
  const lost: KeptSource[] = [];
  const now = { snapshot: read.keys, rollout: rolloutAt(host, read.keys) };
  for (const source of kept) {
    const isKnown =
      [source.key, placeOfValue(source)].some((key) => read.keys.has(key) || read.deleted.has(key)) ||
      sourceOf(source.key, now) !== undefined;
    if (isKnown || !read.covers(source.key) || /^\s*\[\s*\]\s*$/.test(source.value)) continue;
    if (!(await wasDeleted(store, source, { ...options, revision: read.revision }))) lost.push(source);
    // The proof may be of a store that was restored since the read. The tasks of a key that it has must not stop.
    else if ((await store.get(source.key, options)).kv !== undefined)
      throw new CodedError(
        "ECHANGED",
        `Cannot use the keys that were read: ${source.key} has come back since`,
      );
  }
  return lost;
}

/** The marker is read at the revision of the keys. Since then another host may have set it, or another store may answer. */
async function wasDeleted(
  store: Store,
  source: KeptSource,
  options: CallOptions & { readonly revision: number },
): Promise<boolean> {
  const { key, revision, value, isStaged } = source;
  if (isProof((await store.get(seenKey(key), options).catch(ignoreDenial))?.kv, source)) return true;
  // An older agent has left no marker, or this one may not write it.
  const past = (await store.get(placeOfValue(source), { ...options, revision }).catch(ignoreRefusal))?.kv;
  if (past?.modRevision !== revision) return false;
  return (isStaged ? readStaged(past.value)?.value : past.value.toString("utf8")) === value;
}

function ignoreDenial(error: unknown): undefined {
  if (!isDenied(error)) throw error;
}

function isProof(marker: KeyValue | undefined, { isStaged }: Pick<KeptSource, "isStaged">): boolean {
  return marker !== undefined && (isStaged || marker.value.toString("utf8") !== ONLY_STAGED);
}

/** The key in which the value lies: the plain one, or the staged one. */
export function placeOfValue({ key, isStaged }: Pick<KeptSource, "key" | "isStaged">): string {
  return isStaged ? stagedKey(key) : key;
}
