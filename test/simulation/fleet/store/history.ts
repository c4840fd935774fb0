import { toBuffer } from "../../../../store/client/key-range.ts";
import type {
  Bytes,
  Header,
  KeyValue,
  Operation,
  OperationResult,
  RangeOptions,
  RangeResult,
  Transaction,
  TxnResult,
  WatchEvent,
} from "../../../../store/client/types.ts";
import { KeyVersions, keyOf, spanOf } from "./key-versions.ts";
import { checkTransaction, holds, rangeResult, refusal } from "./transactions.ts";
import { Watchers } from "./watchers.ts";

/** The changes of one revision. */
export interface Commit {
  readonly revision: number;
  readonly events: readonly WatchEvent[];
  /** The client that made the write. Undefined for the simulation itself and for lease revocations. */
  readonly writer: string | undefined;
}

interface Lease {
  readonly ttlSeconds: number;
  leftSeconds: number;
  readonly keys: Set<string>;
}

/** A transaction with its branch chosen. Like etcd, the model evaluates nested comparisons before any write. */
interface Path {
  readonly succeeded: boolean;
  readonly steps: readonly (Exclude<Operation, { kind: "txn" }> | ({ readonly kind: "txn" } & Path))[];
}

/** An in-memory model of the store: keys with their full history, and leases. All instances share one cluster id. */
export class History {
  readonly watchers = new Watchers();
  /** Called for each revision, before the watchers are notified. */
  onCommit: (commit: Commit) => void = () => undefined;
  #versions = new KeyVersions();
  #leases = new Map<bigint, Lease>();
  /** The commits that are not compacted, oldest first. */
  #commits: Commit[] = [];
  #revision = 1;
  #compactedTo = 0;

  get header(): Header {
    return { clusterId: 1n, memberId: 1n, revision: this.#revision, raftTerm: 1 };
  }

  get compactedTo(): number {
    return this.#compactedTo;
  }

  get leases(): ReadonlyMap<bigint, Readonly<Lease>> {
    return this.#leases;
  }

  backup(): History {
    const copy = new History();
    copy.#versions = this.#versions.copy();
    copy.#leases = structuredClone(this.#leases);
    copy.#commits = [...this.#commits];
    copy.#revision = this.#revision;
    copy.#compactedTo = this.#compactedTo;
    return copy;
  }

  compact(): void {
    this.#compactedTo = this.#revision;
    this.#commits = this.#commits.slice(-1);
  }

  commitsFrom(revision: number): readonly Commit[] {
    return this.#commits.slice(Math.max(0, revision - (this.#commits[0]?.revision ?? 0)));
  }

  range(key: Bytes, options: RangeOptions): RangeResult {
    this.#checkRevision(options);
    const kvs = this.#versions.read(spanOf({ key, ...options }), options.revision || undefined);
    return { header: this.header, ...rangeResult(kvs, options) };
  }

  get(key: string): KeyValue | undefined {
    return this.#versions.read({ from: key, to: undefined })[0];
  }

  /** For invariant checkers: ignores compaction. */
  lastChange(key: string, revision: number): WatchEvent | undefined {
    return this.#versions.lastChange(key, revision);
  }

  below(prefix: string): readonly KeyValue[] {
    return this.range(prefix, { prefix: true }).kvs;
  }

  put(key: string, value: Bytes): void {
    this.txn({ success: [{ kind: "put", key, value }] });
  }

  delete(key: string): void {
    this.txn({ success: [{ kind: "delete", key }] });
  }

  /** Applies the transaction atomically, in one revision. */
  txn(transaction: Transaction, writer?: string): TxnResult {
    checkTransaction(transaction);
    const events: WatchEvent[] = [];
    const { succeeded, responses } = this.#run(this.#decide(transaction), events);
    this.#commit(events, writer);
    return { header: this.header, succeeded, responses };
  }

  grant(id: bigint, ttlSeconds: number): void {
    this.#leases.set(id, { ttlSeconds, leftSeconds: ttlSeconds, keys: new Set() });
  }

  /** Returns the TTL in seconds, or 0 if the lease does not exist. */
  renew(id: bigint): number {
    const lease = this.#leases.get(id);
    if (lease !== undefined) lease.leftSeconds = lease.ttlSeconds;
    return lease?.ttlSeconds ?? 0;
  }

  revoke(id: bigint): void {
    const lease = this.#leases.get(id);
    if (lease === undefined) throw refusal("LeaseNotFound");
    const events: WatchEvent[] = [];
    for (const key of [...lease.keys].sort()) this.#delete({ kind: "delete", key }, events);
    this.#leases.delete(id);
    this.#commit(events, undefined);
  }

  pass(seconds: number): void {
    for (const [id, lease] of this.#leases) {
      lease.leftSeconds -= seconds;
      if (lease.leftSeconds <= 0) this.revoke(id);
    }
  }

  #decide({ compare = [], success = [], failure = [] }: Transaction): Path {
    const succeeded = compare.every((one) => holds(one, this.#versions.read(spanOf(one))));
    const steps = (succeeded ? success : failure).map((step) => {
      if (step.kind === "range") this.#checkRevision(step);
      if (step.kind === "put" && step.lease && !this.#leases.has(step.lease)) throw refusal("LeaseNotFound");
      return step.kind === "txn" ? { kind: step.kind, ...this.#decide(step) } : step;
    });
    return { succeeded, steps };
  }

  #run({ succeeded, steps }: Path, events: WatchEvent[]): TxnResult {
    const responses = steps.map((step): OperationResult => {
      if (step.kind === "txn") return { kind: "txn", ...this.#run(step, events) };
      if (step.kind === "range") return { kind: "range", ...this.range(step.key, step) };
      return step.kind === "put" ? this.#put(step, events) : this.#delete(step, events);
    });
    return { header: this.header, succeeded, responses };
  }

  #put(put: Extract<Operation, { kind: "put" }>, events: WatchEvent[]): OperationResult {
    const [prevKv] = this.#versions.read(spanOf(put));
    const modRevision = this.#revision + 1;
    const kv = {
      key: toBuffer(put.key),
      value: (put.ignoreValue ? prevKv?.value : undefined) ?? Buffer.from(put.value),
      createRevision: prevKv?.createRevision ?? modRevision,
      modRevision,
      version: (prevKv?.version ?? 0) + 1,
      lease: (put.ignoreLease ? prevKv?.lease : put.lease) ?? 0n,
    };
    this.#change({ type: "put", kv, prevKv }, events);
    const header = { ...this.header, revision: modRevision };
    return { kind: "put", header, prevKv: put.prevKv ? prevKv : undefined };
  }

  #delete(deletion: Extract<Operation, { kind: "delete" }>, events: WatchEvent[]): OperationResult {
    const kvs = this.#versions.read(spanOf(deletion));
    const gone = { value: Buffer.alloc(0), createRevision: 0, version: 0, lease: 0n };
    for (const prevKv of kvs) {
      const kv = { ...gone, key: prevKv.key, modRevision: this.#revision + 1 };
      this.#change({ type: "delete", kv, prevKv }, events);
    }
    return { kind: "delete", header: this.header, deleted: kvs.length, prevKvs: deletion.prevKv ? kvs : [] };
  }

  #change(event: WatchEvent, events: WatchEvent[]): void {
    const { kv, prevKv } = event;
    this.#leases.get(prevKv?.lease ?? 0n)?.keys.delete(keyOf(kv));
    this.#leases.get(kv.lease)?.keys.add(keyOf(kv));
    this.#versions.add(event);
    events.push(event);
  }

  #commit(events: readonly WatchEvent[], writer: string | undefined): void {
    if (events.length === 0) return;
    this.#revision += 1;
    const commit = { revision: this.#revision, events, writer };
    this.#commits.push(commit);
    this.onCommit(commit);
    this.watchers.notify(events);
  }

  #checkRevision({ revision = 0 }: RangeOptions): void {
    if (revision > this.#revision) throw refusal("FutureRev");
    if (revision !== 0 && revision < this.#compactedTo) throw refusal("Compacted");
  }
}
