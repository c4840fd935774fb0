import { Violation } from "../../../support/simulation/violation.ts";
import type { Changeset, KvHistory } from "./history.ts";

/** A write that a client has invoked. Its value is unique, which identifies it in the history. */
export interface WriteOperation {
  readonly what: string;
  readonly invokedMs: number;
  /** The highest revision that any client had seen at invocation. The write must get a higher one. */
  readonly floor: number;
  /** "failed": the write was definitely not applied. "unknown": it may or may not have been. */
  outcome: "pending" | "done" | "failed" | "unknown";
  /** The error code, if the outcome is "failed" or "unknown". */
  code: string;
  /** Its revision in the history. */
  revision: number | undefined;
}

export interface DeleteOperation extends WriteOperation {
  readonly key: string;
}

/**
 * Checks all client operations for linearizability. An operation's linearization point is the revision that it created
 * or read. These points must respect real-time order, and each response must match the history at its point. Puts
 * without a response are identified by their unique values, so only unacknowledged deletes need a search.
 */
export class Operations {
  /** The highest revision of any completed operation. */
  #floor = 1;
  readonly #byValue = new Map<string, WriteOperation>();
  readonly #deletes: DeleteOperation[] = [];
  /** Deletions by DeleteRange requests, as opposed to lease expiry. */
  readonly #deletedAt: { readonly key: string; readonly revision: number; readonly atMs: number }[] = [];
  done = 0;
  failed = 0;
  unknown = 0;

  get floor(): number {
    return this.#floor;
  }

  /** Begins a write that puts `value` under one or more keys. */
  beginPut(value: string, what: string, nowMs: number): WriteOperation {
    const operation = begin(what, nowMs, this.#floor);
    this.#byValue.set(value, operation);
    return operation;
  }

  beginDelete(key: string, nowMs: number): DeleteOperation {
    const operation = { ...begin(`delete ${key}`, nowMs, this.#floor), key };
    this.#deletes.push(operation);
    return operation;
  }

  /** Checks that each write in a new revision was requested, is applied once, and respects real-time order. */
  checkChangeset({ changes, revision }: Changeset): void {
    const operations = new Set<WriteOperation>();
    for (const { value, key } of changes) {
      if (value === undefined) continue;
      const operation = this.#byValue.get(value);
      if (operation === undefined)
        throw new Violation("history", `nobody put ${value}, which ${key} is at ${revision}`);
      operations.add(operation);
    }
    for (const operation of operations) assignRevision(operation, revision);
  }

  /** Records that a DeleteRange request was applied and deleted something. */
  deleted(key: string, revision: number, atMs: number): void {
    this.#deletedAt.push({ key, revision, atMs });
  }

  /** Records a successful response to a write that created `revision`. */
  endDone(operation: WriteOperation, revision: number, history: KvHistory): void {
    operation.outcome = "done";
    this.done += 1;
    if (operation.revision !== undefined && operation.revision !== revision) {
      throw new Violation(
        "linearizable",
        `${operation.what} was answered with revision ${revision}, it is at ${operation.revision}`,
      );
    }
    operation.revision = revision;
    if (revision <= operation.floor) {
      throw new Violation(
        "linearizable",
        `${operation.what} is at ${revision}; ${operation.floor} was known before it began`,
      );
    }
    if (history.changeset(revision) === undefined) {
      throw new Violation(
        "linearizable",
        `${operation.what} was answered with revision ${revision}, which nobody has applied`,
      );
    }
    this.observed(revision);
  }

  endUnknown(operation: WriteOperation, code: string): void {
    operation.outcome = "unknown";
    operation.code = code;
    this.unknown += 1;
  }

  /** `code` is an error code, or another reason why nothing was written. */
  endFailed(operation: WriteOperation, code: string): void {
    operation.outcome = "failed";
    operation.code = code;
    this.failed += 1;
    if (operation.revision !== undefined) {
      throw new Violation(
        "honest errors",
        `${operation.what} failed (${code}), and is at ${operation.revision}`,
      );
    }
  }

  /** Records a read or no-op write that was invoked at `floor` and served at `revision`. */
  read(what: string, floor: number, revision: number): void {
    if (revision < floor) {
      throw new Violation(
        "linearizable",
        `${what} saw revision ${revision}; ${floor} was known before it began`,
      );
    }
    this.observed(revision);
  }

  /** Records that a client has seen this revision. */
  observed(revision: number): void {
    this.#floor = Math.max(this.#floor, revision);
  }

  /** Checks at the end of a run that each deletion matches a distinct operation that could have caused it. */
  assertDeletesExplained(): void {
    const claimed = new Set(
      this.#deletes.flatMap(({ key, revision }) => (revision === undefined ? [] : `${revision} ${key}`)),
    );
    const unclaimed = this.#deletedAt.filter(({ key, revision }) => !claimed.has(`${revision} ${key}`));
    const free = new Set(
      this.#deletes.filter(({ outcome }) => outcome === "unknown" || outcome === "pending"),
    );
    // Greedy matching suffices: an operation that can explain a revision can explain every later one.
    for (const { key, revision, atMs } of unclaimed.sort((a, b) => a.revision - b.revision)) {
      const match = [...free].find((one) => one.key === key && one.floor < revision && one.invokedMs <= atMs);
      if (match === undefined)
        throw new Violation("history", `nobody deleted ${key}, which is gone at ${revision}`);
      free.delete(match);
    }
  }
}

function begin(what: string, invokedMs: number, floor: number): WriteOperation {
  return { what, invokedMs, floor, outcome: "pending", code: "", revision: undefined };
}

function assignRevision(operation: WriteOperation, revision: number): void {
  if (operation.revision !== undefined) {
    throw new Violation(
      "once",
      `${operation.what} is in the history at ${operation.revision} and at ${revision}`,
    );
  }
  if (operation.outcome === "failed") {
    throw new Violation(
      "honest errors",
      `${operation.what} failed (${operation.code}), and is at ${revision}`,
    );
  }
  if (revision <= operation.floor) {
    throw new Violation(
      "linearizable",
      `${operation.what} is at ${revision}; ${operation.floor} was known before it began`,
    );
  }
  operation.revision = revision;
}
