import { Event, Event_EventType } from "../../../../store/proto/gen/kv.ts";
import { Violation } from "../../../support/simulation/violation.ts";

/** The state of a key from `revision` until its next change. Strings are latin1. */
export interface KeyState {
  readonly key: string;
  readonly revision: number;
  /** Undefined if the key was deleted. */
  readonly value: string | undefined;
  readonly createRevision: number;
  readonly version: number;
  readonly lease: bigint;
}

export interface Changeset {
  readonly revision: number;
  /** When the first member applied it. */
  readonly atMs: number;
  readonly changes: readonly KeyState[];
  readonly events: readonly Uint8Array[];
}

/**
 * The reference history: the events of each revision, as reported by the first member to apply it. All other members
 * must report the same bytes. Client responses and watch events are checked against it.
 */
export class KvHistory {
  /** Revision r is at index r - 2, because revision 1 is the empty store. */
  readonly #changesets: Changeset[] = [];
  readonly #keys = new Map<string, KeyState[]>();
  readonly #onChangeset: (changeset: Changeset) => void;
  /** Deferred checks, by the revision that they wait for. */
  readonly #awaited = new Map<number, (() => void)[]>();

  constructor(onChangeset: (changeset: Changeset) => void) {
    this.#onChangeset = onChangeset;
  }

  get revision(): number {
    return this.#changesets.length + 1;
  }

  changeset(revision: number): Changeset | undefined {
    return this.#changesets[revision - 2];
  }

  /** Adds a member's events for a revision, or compares them if the revision is already known. */
  add(member: string, revision: number, events: readonly Uint8Array[], atMs: number): void {
    const known = this.changeset(revision);
    if (known !== undefined) {
      if (isSame(known.events, events)) return;
      throw new Violation(
        "equal state",
        `${member} tells other events of revision ${revision} than another did`,
      );
    }
    if (revision !== this.revision + 1) {
      throw new Violation("watch complete", `${member} tells of revision ${revision} after ${this.revision}`);
    }
    const changes = events.map((event) => this.#change(Event.decode(Buffer.from(event)), revision));
    const changeset = { revision, atMs, changes, events };
    this.#changesets.push(changeset);
    this.#onChangeset(changeset);
    const awaiting = this.#awaited.get(revision) ?? [];
    this.#awaited.delete(revision);
    for (const run of awaiting) run();
  }

  /**
   * Runs `check` once the history has `revision`. A member notifies its watchers one at a time, so a client can see a
   * revision before the history does.
   */
  whenApplied(revision: number, check: () => void): void {
    const awaiting = this.#awaited.get(revision);
    if (revision <= this.revision) check();
    else if (awaiting === undefined) this.#awaited.set(revision, [check]);
    else awaiting.push(check);
  }

  /** The lowest revision that a client has seen but that is not in the history. */
  get firstAwaited(): number | undefined {
    return this.#awaited.size === 0 ? undefined : Math.min(...this.#awaited.keys());
  }

  /** Returns a key's state at a revision, or undefined if the key did not exist then. */
  at(key: string, revision: number): KeyState | undefined {
    const states = this.#keys.get(key) ?? [];
    for (let i = states.length - 1; i >= 0; i -= 1) {
      const state = states[i] as KeyState;
      if (state.revision <= revision) return state.value === undefined ? undefined : state;
    }
    return undefined;
  }

  /** Returns the keys in a range at a revision, sorted. */
  range(range: Span, revision: number): readonly KeyState[] {
    const keys = [...this.#keys.keys()].filter((key) => isIn(range, key)).sort();
    return keys.flatMap((key) => this.at(key, revision) ?? []);
  }

  /** Returns the encoded events of one revision that fall in the range. */
  eventsOf(range: Span, revision: number): readonly Uint8Array[] {
    const changeset = this.changeset(revision);
    if (changeset === undefined) return [];
    return changeset.events.filter((_, i) => isIn(range, (changeset.changes[i] as KeyState).key));
  }

  /** Counts the keys in the range that one revision deleted. */
  deletedIn(range: Span, revision: number): number {
    const { changes } = this.changeset(revision) ?? { changes: [] };
    return changes.filter(({ key, value }) => value === undefined && isIn(range, key)).length;
  }

  /** Returns the first revision in [from, through] with an event in the range. */
  nextIn(range: Span, from: number, through: number): number | undefined {
    for (let revision = Math.max(from, 2); revision <= through; revision += 1) {
      const { changes } = this.changeset(revision) ?? { changes: [] };
      if (changes.some(({ key }) => isIn(range, key))) return revision;
    }
    return undefined;
  }

  #change({ type, kv }: Event, revision: number): KeyState {
    const key = kv?.key.toString("latin1") ?? "";
    const state =
      type === Event_EventType.DELETE || kv === undefined
        ? { key, revision, value: undefined, createRevision: 0, version: 0, lease: 0n }
        : { ...kv, key, revision, value: kv.value.toString("latin1") };
    if (kv?.modRevision !== revision) {
      throw new Violation(
        "watch atomic",
        `an event of revision ${kv?.modRevision} is told at revision ${revision}`,
      );
    }
    const states = this.#keys.get(key);
    if (states === undefined) this.#keys.set(key, [state]);
    else states.push(state);
    return state;
  }
}

/** The key range [start, end), or the single key `start` if `end` is undefined. Strings are latin1. */
export interface Span {
  readonly start: string;
  readonly end: string | undefined;
}

function isIn({ start, end }: Span, key: string): boolean {
  return end === undefined ? key === start : key >= start && key < end;
}

function isSame(one: readonly Uint8Array[], other: readonly Uint8Array[]): boolean {
  return (
    one.length === other.length &&
    one.every((event, i) => Buffer.compare(event, other[i] as Uint8Array) === 0)
  );
}
