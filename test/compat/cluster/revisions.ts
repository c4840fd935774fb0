/** The state of a key from one revision on. */
export interface KeyAt {
  readonly key: string;
  readonly revision: number;
  /** Undefined for a deletion. The numbers below are then 0. */
  readonly value: string | undefined;
  readonly createRevision: number;
  readonly version: number;
  readonly lease: bigint;
}

export type OnViolation = (invariant: string, text: string) => void;

/**
 * The reference history of the store. The first watcher to receive a revision defines its events. All other watchers
 * and all responses are checked against that.
 */
export class Revisions {
  readonly #onViolation: OnViolation;
  readonly #onRevision: (revision: number, changes: readonly KeyAt[]) => void;
  readonly #byRevision = new Map<number, { readonly changes: readonly KeyAt[]; readonly digest: string }>();
  readonly #keys = new Map<string, KeyAt[]>();
  #first: number;
  #last: number;

  /** `start` is a revision at which the store is empty. `onRevision` is called for each later one, in order. */
  constructor(options: {
    readonly start: number;
    readonly onViolation: OnViolation;
    readonly onRevision: (revision: number, changes: readonly KeyAt[]) => void;
  }) {
    this.#first = options.start;
    this.#last = options.start;
    this.#onViolation = options.onViolation;
    this.#onRevision = options.onRevision;
  }

  /** The newest revision that any watcher has received. */
  get last(): number {
    return this.#last;
  }

  /** The oldest revision that can still be queried. */
  get first(): number {
    return this.#first;
  }

  /** Creates a reader for a watch on all keys that starts at revision `after + 1`. */
  reader(name: string, after: number): RevisionReader {
    return new RevisionReader(name, after, {
      record: (revision, changes) => this.#record(name, revision, changes),
      onViolation: this.#onViolation,
    });
  }

  changes(revision: number): readonly KeyAt[] {
    return this.#byRevision.get(revision)?.changes ?? [];
  }

  /** The key's state at a revision, or undefined if it did not exist. */
  at(key: string, revision: number): KeyAt | undefined {
    const states = this.#keys.get(key) ?? [];
    for (let i = states.length - 1; i >= 0; i -= 1) {
      const state = states[i] as KeyAt;
      if (state.revision <= revision) return state.value === undefined ? undefined : state;
    }
    return undefined;
  }

  /** All keys with the prefix at a revision, sorted. */
  range(prefix: string, revision: number): readonly KeyAt[] {
    const found: KeyAt[] = [];
    for (const key of this.#keys.keys()) {
      const state = key.startsWith(prefix) ? this.at(key, revision) : undefined;
      if (state !== undefined) found.push(state);
    }
    return found.sort((a, b) => (a.key < b.key ? -1 : 1));
  }

  /** Discards older history. The state at `revision` is kept. */
  forgetBefore(revision: number): void {
    for (let old = this.#first; old < revision; old += 1) this.#byRevision.delete(old);
    this.#first = Math.max(this.#first, revision);
    for (const [key, states] of this.#keys) {
      const newer = states.findIndex((state) => state.revision > revision);
      const kept = newer === -1 ? states.length - 1 : newer - 1;
      if (kept > 0) states.splice(0, kept);
      if (states.length === 1 && states[0]?.value === undefined) this.#keys.delete(key);
    }
  }

  #record(name: string, revision: number, changes: readonly KeyAt[]): void {
    if (revision < this.#first) return;
    const digest = digestOf(changes);
    if (revision <= this.#last) {
      const known = this.#byRevision.get(revision)?.digest;
      if (known !== undefined && known !== digest) {
        this.#onViolation("one truth", `${name} received ${digest} at ${revision}, another watcher ${known}`);
      }
      return;
    }
    this.#byRevision.set(revision, { changes, digest });
    for (const change of changes) {
      const states = this.#keys.get(change.key);
      if (states === undefined) this.#keys.set(change.key, [change]);
      else states.push(change);
    }
    this.#last = revision;
    this.#onRevision(revision, changes);
  }
}

/** Checks that one watcher receives each revision once, in order and complete, across streams and members. */
export class RevisionReader {
  readonly #name: string;
  readonly #record: (revision: number, changes: readonly KeyAt[]) => void;
  readonly #onViolation: OnViolation;
  #last: number;

  constructor(
    name: string,
    after: number,
    options: {
      readonly record: (revision: number, changes: readonly KeyAt[]) => void;
      readonly onViolation: OnViolation;
    },
  ) {
    this.#name = name;
    this.#last = after;
    this.#record = options.record;
    this.#onViolation = options.onViolation;
  }

  get name(): string {
    return this.#name;
  }

  /** The last revision received. */
  get last(): number {
    return this.#last;
  }

  /** Takes the events of one watch response, which may span several revisions. */
  receive(events: readonly KeyAt[]): void {
    for (let from = 0; from < events.length;) {
      const revision = events[from]?.revision ?? 0;
      let to = from + 1;
      while (events[to]?.revision === revision) to += 1;
      this.#receiveRevision(revision, events.slice(from, to));
      from = to;
    }
  }

  #receiveRevision(revision: number, changes: readonly KeyAt[]): void {
    // All keys are watched and every revision has an event, so revisions must be consecutive.
    if (revision !== this.#last + 1) {
      const invariant = revision > this.#last ? "watch complete" : "watch ordered and unique";
      this.#onViolation(invariant, `${this.#name} received revision ${revision} after ${this.#last}`);
      if (revision <= this.#last) return;
    }
    this.#last = revision;
    this.#record(revision, changes);
  }
}

function digestOf(changes: readonly KeyAt[]): string {
  return changes
    .map(
      ({ key, value, createRevision, version, lease }) =>
        `${key}=${value ?? "(deleted)"} c${createRevision} v${version} l${lease.toString(16)}`,
    )
    .join("; ");
}
