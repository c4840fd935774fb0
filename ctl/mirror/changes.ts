import type { Operation } from "../../store/client/operations.ts";
import type { WatchEvent } from "../../store/client/types.ts";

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
