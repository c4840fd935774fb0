import type { KeyValue } from "../../../store/client/types.ts";
import type { Reply, SeenKey } from "./history.ts";

/** The key or prefix to read. */
export type Span = { readonly key: string } | { readonly prefix: string };

/** Register operations through one kind of client. A failed call resolves with a Reply instead of rejecting. */
export interface RegisterClient extends Disposable {
  readonly name: string;
  /** Writes all keys atomically, in one revision. */
  put(keys: readonly string[], value: string): Promise<Reply<{ readonly revision: number }>>;
  delete(key: string): Promise<Reply<{ readonly revision: number; readonly deleted: number }>>;
  /** Puts if the key's mod revision is `expected` (0: absent), otherwise reads the key. */
  swap(
    key: string,
    expected: number,
    value: string,
  ): Promise<
    Reply<{ readonly revision: number; readonly succeeded: boolean; readonly kvs: readonly SeenKey[] }>
  >;
  read(
    span: Span,
    options: { readonly stale: boolean },
  ): Promise<Reply<{ readonly revision: number; readonly kvs: readonly SeenKey[] }>>;
}

/** Store errors that guarantee that a write was not applied, and never will be. */
const DEFINITE_FAILURES = new Set([
  "NoLeader",
  "TooManyRequests",
  "NoSpace",
  "LeaseNotFound",
  "Compacted",
  "FutureRev",
  "NotSupportedForLearner",
]);

export function isDefiniteFailure(code: string | undefined): boolean {
  return code !== undefined && DEFINITE_FAILURES.has(code);
}

export function seenKeys(kvs: readonly KeyValue[]): readonly SeenKey[] {
  return kvs.map(({ key, value, createRevision, modRevision: revision, version, lease }) => ({
    key: key.toString(),
    value: value.toString(),
    revision,
    createRevision,
    version,
    lease,
  }));
}

/** The range end for a prefix that ends in "/". */
export function endOfPrefix(prefix: string): string {
  return `${prefix.slice(0, -1)}0`;
}
