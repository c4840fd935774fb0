import { ClientError } from "../../store/client/client-error.ts";
import type { Bytes, Transaction } from "../../store/client/operations.ts";
import type { TxnResult } from "../../store/client/results.ts";
import type { ClientErrorCode, Header, KeyValue, WatchEvent } from "../../store/client/types.ts";

interface State {
  revision: number;
  compactedTo: number;
  /** Every change, the oldest first. Undefined: the key was deleted. */
  changes: readonly { readonly key: string; readonly revision: number; readonly kv: KeyValue | undefined }[];
  readonly keys: Map<string, KeyValue>;
  /** Seconds that each lease has left. */
  readonly leases: Map<bigint, number>;
}

/** The keys and leases of one store, as far as an agent uses them. Every history has the same cluster id. */
export class History {
  readonly watchers = new Set<(event: WatchEvent) => void>();
  readonly #state: State;

  constructor(
    state: State = { revision: 1, compactedTo: 0, changes: [], keys: new Map(), leases: new Map() },
  ) {
    this.#state = state;
  }

  get header(): Header {
    return { clusterId: 1n, memberId: 1n, revision: this.#state.revision, raftTerm: 1 };
  }

  backup(): History {
    return new History({
      ...this.#state,
      keys: new Map(this.#state.keys),
      leases: new Map(this.#state.leases),
    });
  }

  compact(): void {
    this.#state.compactedTo = this.#state.revision;
  }

  get(key: string, revision?: number): KeyValue | undefined {
    const state = this.#state;
    if (revision === undefined) return state.keys.get(key);
    if (revision < state.compactedTo) throw refusal("Compacted");
    if (revision > state.revision) throw refusal("FutureRev");
    return state.changes.findLast((change) => change.key === key && change.revision <= revision)?.kv;
  }

  below(prefix: string): KeyValue[] {
    return [...this.#state.keys].flatMap(([key, kv]) => (key.startsWith(prefix) ? kv : []));
  }

  put(key: string, value: Bytes, lease = 0n): void {
    if (lease !== 0n && !this.#state.leases.has(lease)) throw refusal("LeaseNotFound");
    const modRevision = this.#state.revision + 1;
    const { createRevision = modRevision, version = 0 } = this.get(key) ?? {};
    this.#change("put", {
      key: Buffer.from(key),
      value: Buffer.from(value),
      createRevision,
      modRevision,
      version: version + 1,
      lease,
    });
  }

  delete(key: string): void {
    const kv = this.get(key);
    if (kv !== undefined) this.#change("delete", { ...kv, modRevision: this.#state.revision + 1 });
  }

  txn({ compare = [], success = [], failure = [] }: Transaction): TxnResult {
    const succeeded = compare.every(({ key, target, result, operand }) => {
      const actual = this.get(String(key))?.[target === "create" ? "createRevision" : "modRevision"] ?? 0;
      return result === ">" ? actual > Number(operand) : actual === operand;
    });
    const responses = (succeeded ? success : failure).flatMap((operation) => {
      if (operation.kind === "put") this.put(String(operation.key), operation.value, operation.lease);
      if (operation.kind === "delete") this.delete(String(operation.key));
      if (operation.kind !== "range") return [];
      const kvs = operation.prefix
        ? this.below(String(operation.key))
        : [this.get(String(operation.key)) ?? []].flat();
      return { kind: "range" as const, header: this.header, kvs, more: false, count: kvs.length };
    });
    return { header: this.header, succeeded, responses };
  }

  get leases(): Map<bigint, number> {
    return this.#state.leases;
  }

  revoke(id: bigint): void {
    if (!this.leases.delete(id)) throw refusal("LeaseNotFound");
    for (const [key, { lease }] of this.#state.keys) if (lease === id) this.delete(key);
  }

  pass(seconds: number): void {
    for (const [id, left] of this.leases) {
      if (left > seconds) this.leases.set(id, left - seconds);
      else this.revoke(id);
    }
  }

  #change(type: WatchEvent["type"], kv: KeyValue): void {
    const state = this.#state;
    const key = kv.key.toString();
    state.revision = kv.modRevision;
    state.changes = [
      ...state.changes,
      { key, revision: state.revision, kv: type === "put" ? kv : undefined },
    ];
    if (type === "put") state.keys.set(key, kv);
    else state.keys.delete(key);
    for (const watcher of this.watchers) watcher({ type, kv, prevKv: undefined });
  }
}

function refusal(code: ClientErrorCode): ClientError {
  return new ClientError(code, code, { detail: code, retryable: false });
}
