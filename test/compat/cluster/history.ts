import { type KeyAt, Revisions } from "./revisions.ts";

/** The outcome of a call. "failed": it definitely had no effect. "unknown": it may have taken effect, or may still. */
export type Reply<Result> =
  | ({ readonly kind: "done" } & Result)
  | { readonly kind: "failed"; readonly code: string }
  | { readonly kind: "unknown"; readonly code: string };

/** A write, from its invocation on. */
export interface Write {
  readonly what: string;
  readonly keys: readonly string[];
  /** Unique, so that it identifies the write in the history. Undefined for a delete. */
  readonly value: string | undefined;
  readonly invokedMs: number;
  /** The highest revision that any client had observed at invocation. The write must come after it. */
  readonly floor: number;
  outcome: "pending" | "done" | "failed" | "unknown";
  code: string;
  /** The revision at which a watcher saw it. */
  revision: number | undefined;
}

export interface Read {
  readonly what: string;
  readonly floor: number;
}

/** A key as a client saw it. */
export type SeenKey = Omit<KeyAt, "value"> & { readonly value: string };

export interface Violation {
  readonly invariant: string;
  readonly text: string;
}

const VIOLATIONS_KEPT = 20;
/** Prefix of the keys that clients use as registers. Leased keys are outside it. */
export const REGISTERS = "register/";

/**
 * Checks the operations of all clients for linearizability. Revisions give the linearization order, so no search is
 * needed: a write is placed at the revision it created, a read at the revision it saw. An operation must not be placed
 * before one that completed before its invocation, and every response must match the history at its revision.
 *
 * A put of unknown outcome is identified by its unique value. A delete of unknown outcome is matched to a deletion that
 * no other operation accounts for.
 */
export class History {
  readonly revisions: Revisions;
  readonly violations: Violation[] = [];
  readonly counts = { writes: 0, reads: 0, failed: 0, unknown: 0, violations: 0 };
  readonly #now: () => number;
  readonly #byValue = new Map<string, Write>();
  /** Checks that wait until the watched history reaches a revision. */
  readonly #deferredChecks = new Map<number, (() => void)[]>();
  readonly #unknownDeletes: Write[] = [];
  readonly #pendingDeletes = new Set<Write>();
  readonly #deletedAt: { readonly key: string; readonly revision: number; readonly atMs: number }[] = [];
  readonly #listeners: ((change: KeyAt, atMs: number) => void)[] = [];
  #floor: number;

  constructor(options: { readonly start: number; readonly now?: () => number }) {
    this.#floor = options.start;
    this.#now = options.now ?? (() => performance.now());
    this.revisions = new Revisions({
      start: options.start,
      onViolation: (invariant, text) => this.violate(invariant, text),
      onRevision: (revision, changes) => this.#inHistory(revision, changes),
    });
  }

  violate(invariant: string, text: string): void {
    this.counts.violations += 1;
    if (this.violations.length < VIOLATIONS_KEPT) this.violations.push({ invariant, text });
  }

  /** The listener is called once per change, when the first watcher receives it. */
  onChange(listener: (change: KeyAt, atMs: number) => void): void {
    this.#listeners.push(listener);
  }

  beginWrite(what: string, keys: readonly string[], value: string | undefined): Write {
    const write: Write = {
      what: `${what} ${keys.join(", ")}${value === undefined ? "" : `=${value}`}`,
      keys,
      value,
      invokedMs: this.#now(),
      floor: this.#floor,
      outcome: "pending",
      code: "",
      revision: undefined,
    };
    if (value !== undefined) this.#byValue.set(value, write);
    else this.#pendingDeletes.add(write);
    return write;
  }

  beginRead(what: string): Read {
    return { what, floor: this.#floor };
  }

  /** The write was acknowledged at this revision. */
  wrote(write: Write, revision: number): void {
    write.outcome = "done";
    this.counts.writes += 1;
    this.#pendingDeletes.delete(write);
    if (revision <= write.floor) {
      this.violate(
        "linearizable",
        `${write.what} is at ${revision}; ${write.floor} was known before it began`,
      );
    }
    this.observed(revision);
    this.#when(revision, () => this.#assertKept(write, revision));
  }

  /** The write definitely had no effect: it was rejected, its comparison failed, or there was nothing to delete. */
  notWritten(write: Write, code: string): void {
    write.outcome = "failed";
    write.code = code;
    this.counts.failed += 1;
    this.#pendingDeletes.delete(write);
    if (write.revision !== undefined) {
      this.violate("honest errors", `${write.what} failed (${code}), and is at ${write.revision}`);
    }
  }

  /** The write may have taken effect, or may still. */
  outcomeUnknown(write: Write, code: string): void {
    write.outcome = "unknown";
    write.code = code;
    this.counts.unknown += 1;
    if (this.#pendingDeletes.delete(write)) this.#unknownDeletes.push(write);
  }

  /** `read` returned these keys for `prefix` or `key` at this revision. `stale` marks a serializable read. */
  saw(
    read: Read,
    seen: { readonly revision: number; readonly kvs: readonly SeenKey[]; readonly stale: boolean } & (
      | { readonly prefix: string }
      | { readonly key: string }
    ),
  ): void {
    const { revision, kvs } = seen;
    this.counts.reads += 1;
    if (!seen.stale) {
      if (revision < read.floor) {
        this.violate("linearizable", `${read.what} saw ${revision}; ${read.floor} was known before it began`);
      }
      this.observed(revision);
    }
    this.#when(revision, () => {
      if (revision < this.revisions.first) return;
      const expected =
        "prefix" in seen
          ? this.revisions.range(seen.prefix, revision)
          : [this.revisions.at(seen.key, revision)].filter((state) => state !== undefined);
      const found = textOf(kvs);
      const wanted = textOf(expected);
      if (found !== wanted) {
        this.violate("linearizable", `${read.what} at ${revision} saw [${found}], expected [${wanted}]`);
      }
    });
  }

  /** Checks the result of a compare-and-swap on the key's mod revision. `expected` is 0 for an absent key. */
  compared(
    write: Write,
    found: { readonly expected: number; readonly revision: number; readonly succeeded: boolean },
  ): void {
    const { expected, revision, succeeded } = found;
    const place = succeeded ? revision - 1 : revision;
    this.#when(revision, () => {
      if (place < this.revisions.first) return;
      const before = this.revisions.at(write.keys[0] ?? "", place)?.revision ?? 0;
      if ((before === expected) !== succeeded) {
        this.violate(
          "linearizable",
          `${write.what} ${succeeded ? "swapped" : "did not swap"} ${expected} at ${revision}, where it was ${before}`,
        );
      }
    });
  }

  /** Records that a client has observed this revision. */
  observed(revision: number): void {
    this.#floor = Math.max(this.#floor, revision);
  }

  /** Number of revisions named in responses that the watched history has not reached yet. */
  get waiting(): number {
    return this.#deferredChecks.size;
  }

  /**
   * Checks that each unacknowledged deletion of a register matches an earlier delete of unknown outcome. Call it when
   * no operation is in flight and all acknowledged ones have been checked.
   */
  assertDeletesExplained(): void {
    for (const { key, revision, atMs } of this.#deletedAt.splice(0)) {
      // Greedy matching is enough: a delete that fits this revision also fits every later one.
      const at = this.#unknownDeletes.findIndex(
        (write) => write.keys[0] === key && write.floor < revision && write.invokedMs <= atMs,
      );
      if (at === -1) this.violate("history", `nobody deleted ${key}, which is gone at ${revision}`);
      else this.#unknownDeletes.splice(at, 1);
    }
  }

  #when(revision: number, check: () => void): void {
    if (revision <= this.revisions.last) {
      check();
      return;
    }
    const waiting = this.#deferredChecks.get(revision);
    if (waiting === undefined) this.#deferredChecks.set(revision, [check]);
    else waiting.push(check);
  }

  #inHistory(revision: number, changes: readonly KeyAt[]): void {
    const atMs = this.#now();
    const writes = new Set<Write>();
    for (const change of changes) {
      for (const listener of this.#listeners) listener(change, atMs);
      if (!change.key.startsWith(REGISTERS)) continue;
      if (change.value === undefined) {
        this.#deletedAt.push({ key: change.key, revision, atMs });
        continue;
      }
      const write = this.#byValue.get(change.value);
      if (write !== undefined) writes.add(write);
      else this.violate("history", `nobody put ${change.value}, which ${change.key} is at ${revision}`);
    }
    for (const write of writes) this.#place(write, revision, changes);
    this.observed(revision);
    for (const check of this.#deferredChecks.get(revision) ?? []) check();
    this.#deferredChecks.delete(revision);
  }

  #place(write: Write, revision: number, changes: readonly KeyAt[]): void {
    const put = changes.filter(({ value }) => value === write.value).map(({ key }) => key);
    if (put.toSorted().join() !== write.keys.toSorted().join()) {
      this.violate("atomic", `${write.what} changed ${put.join(", ")} at ${revision}`);
    }
    if (write.revision !== undefined) {
      this.violate("once", `${write.what} is in the history at ${write.revision} and at ${revision}`);
    }
    if (write.outcome === "failed") {
      this.violate("honest errors", `${write.what} failed (${write.code}), and is at ${revision}`);
    }
    if (revision <= write.floor) {
      this.violate(
        "linearizable",
        `${write.what} is at ${revision}; ${write.floor} was known before it began`,
      );
    }
    write.revision = revision;
  }

  #assertKept(write: Write, revision: number): void {
    if (write.value !== undefined) {
      if (write.revision !== revision) {
        this.violate(
          "acknowledged",
          `${write.what} was acknowledged at ${revision}, it is at ${write.revision}`,
        );
      }
      // If the value appears again, it is reported as one that nobody put.
      this.#byValue.delete(write.value);
      return;
    }
    const at = this.#deletedAt.findIndex((one) => one.revision === revision && one.key === write.keys[0]);
    if (at === -1)
      this.violate("acknowledged", `${write.what} was acknowledged at ${revision}, it is not there`);
    else this.#deletedAt.splice(at, 1);
  }
}

function textOf(states: readonly KeyAt[]): string {
  return states
    .map(({ key, value, revision, version }) => `${key}=${value}@${revision} v${version}`)
    .join(" ");
}
