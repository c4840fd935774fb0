import type { PositionWrite, StagedChanges } from "../../outputs/transactional-port.ts";
import type { CheckpointStore } from "../checkpoints/checkpoint-store.ts";
import type { CheckpointRecord } from "../checkpoints/record.ts";
import {
  type Decoded,
  encodeEntry,
  encodeFile,
  encodeHead,
  entryKey,
  fileKey,
  gistOf,
  headKey,
  idOfKey,
  type Stamp,
  sharedOf,
} from "./format.ts";
import type { Merged } from "./merge.ts";

export interface MirrorOptions {
  readonly identity: string;
  /** Unique to this session. */
  readonly writer: string;
  readonly checkpoints: CheckpointStore;
  /** The mode of the entry with this path. Undefined: the config has no such entry. */
  readonly isExactlyOnce: (entryPath: string) => boolean | undefined;
  readonly stage: (changes: StagedChanges) => void;
}

/** Writes that one attempt of a transaction carries. */
export interface Attempt {
  readonly writes: readonly PositionWrite[];
  committed(): void;
}

/** What the topic has of one content. */
interface Held {
  /** Every key that may have a value. */
  readonly keys: Set<string>;
  /** The key of the newest attempt. */
  newestKey: string | undefined;
  /** The gist of the committed value. */
  gist: string | undefined;
}

/**
 * Keeps the positions topic equal to the checkpoints of the exactly-once entries, for one session. A transaction carries all changes up
 * to its moment. So the topic always holds a state that the checkpoints once had, and a start from it is like a start after a crash.
 */
export class Mirror implements StagedChanges {
  readonly #options: MirrorOptions;
  /** By the id of the content. */
  readonly #held = new Map<string, Held>();
  /** The committed time of each entry's mark. */
  readonly #marks = new Map<string, number>();
  readonly #changedIds = new Set<string>();
  readonly #changedEntries = new Set<string>();
  readonly #unchecked = new Set<string>();
  #attempts: readonly Attempt[] = [];
  /** The head that the merge found, as a record's `mirrored` names it. */
  readonly #base: Readonly<Record<string, number>>;
  #serial: number;
  #isClosed = false;

  /** Stages all in which the merged checkpoints differ from the topic. */
  constructor(options: MirrorOptions, positions: readonly Decoded[], merged: Merged) {
    this.#options = options;
    const head = positions.find(({ kind }) => kind === "head");
    this.#base = head?.kind === "head" ? { [head.writer]: head.serial } : {};
    this.#serial = merged.serial;
    for (const position of positions) {
      if (position.kind === "entry") this.#marks.set(position.path, position.appliedAtMs);
      // An unreadable position is written anew or deleted, like any that differs from the checkpoints.
      const damagedId = position.kind === "unreadable" ? idOfKey(position.key) : undefined;
      if (damagedId !== undefined) this.#heldOf(damagedId).keys.add(position.key);
      if (position.kind !== "file") continue;
      const { key, record } = position;
      const held = this.#heldOf(record.id);
      held.keys.add(key);
      if (merged.files.get(record.id) === position) held.gist = gistOf(record);
    }
    options.checkpoints.onChange = (changed) =>
      typeof changed === "string" ? this.#entryChanged(changed) : this.#recordChanged(changed);
    for (const id of this.#held.keys()) this.#checkSoon(id);
    for (const record of options.checkpoints.records()) this.#recordChanged(record);
    for (const path of this.#marks.keys()) this.#entryChanged(path);
  }

  /** Call this when an entry begins to ship exactly once. It may have shipped at least once before. */
  include(entryPath: string): void {
    for (const record of this.#options.checkpoints.recordsOf(entryPath)) this.#recordChanged(record);
    this.#entryChanged(entryPath);
  }

  /** The writes for `record` as it will be after a commit, which `state` describes. */
  put(record: CheckpointRecord, state: CheckpointRecord = record): Attempt {
    const { identity, writer } = this.#options;
    const shared = sharedOf(state);
    const [key, stamp, held] = [fileKey(identity, shared), this.#stamp(), this.#heldOf(record.id)];
    const { serial } = stamp;
    const old = [...held.keys].filter((other) => other !== key);
    held.keys.add(key);
    held.newestKey = key;
    record.mirrored = { ...record.mirrored, [writer]: serial };
    return {
      writes: [{ key: Buffer.from(key), value: encodeFile(shared, stamp) }, ...old.map(deletion)],
      committed: () => {
        for (const other of old) if (other !== held.newestKey) held.keys.delete(other);
        held.gist = gistOf(shared);
        this.#held.set(record.id, held);
        record.committed = { identity, serial };
        this.#checkSoon(record.id);
      },
    };
  }

  /** A change stays noted until the topic is seen to have it, because any attempt may be aborted. */
  writes(): readonly PositionWrite[] {
    this.#check();
    for (const id of this.#changedIds) if (!this.#differs(id)) this.#changedIds.delete(id);
    const changes = this.#changedIds.size + this.#changedEntries.size;
    this.#attempts = [
      ...(changes > 0 ? [this.#head()] : []),
      ...this.#changedIds.values().map((id) => this.#attemptOf(id)),
      ...this.#changedEntries.values().map((path) => this.#mark(path)),
    ];
    return this.#attempts.flatMap(({ writes }) => writes);
  }

  committed(): void {
    for (const attempt of this.#attempts) attempt.committed();
    this.#attempts = [];
  }

  /** It stages nothing more. It still stamps the records that the session's tasks make, until the caller removes `onChange`. */
  close(): void {
    this.#isClosed = true;
  }

  #entryChanged(path: string): void {
    const { isExactlyOnce, checkpoints, stage } = this.#options;
    const atMs = checkpoints.appliedAtMs(path);
    if (atMs === this.#marks.get(path) || (atMs !== undefined && isExactlyOnce(path) !== true)) return;
    this.#changedEntries.add(path);
    if (!this.#isClosed) stage(this);
  }

  /** A record without a position is stamped before it can reach the disk. A merge then knows whether a head came before or after it. */
  #recordChanged(record: CheckpointRecord): void {
    const { isExactlyOnce, writer } = this.#options;
    if (!this.#held.has(record.id)) {
      if (!(isExactlyOnce(record.entry) ?? record.mirrored !== undefined)) delete record.mirrored;
      else if (record.mirrored?.[writer] === undefined)
        record.mirrored = { ...this.#base, [writer]: this.#serial };
    }
    if (record.mirrored !== undefined || this.#held.has(record.id)) this.#checkSoon(record.id);
  }

  /** A record changes in several steps, so it is compared after the last one. */
  #checkSoon(id: string): void {
    if (this.#unchecked.size === 0)
      queueMicrotask(() => {
        if (!this.#isClosed && this.#check()) this.#options.stage(this);
      });
    this.#unchecked.add(id);
  }

  /** Returns true if a record differs from the topic. */
  #check(): boolean {
    const differing = [...this.#unchecked].filter((id) => this.#differs(id));
    this.#unchecked.clear();
    for (const id of differing) this.#changedIds.add(id);
    return differing.length > 0;
  }

  /** The position of a file that ships at least once stays as it is, until its record goes. */
  #differs(id: string): boolean {
    const { checkpoints, isExactlyOnce } = this.#options;
    const [record, held] = [checkpoints.get(id), this.#held.get(id)];
    if (record === undefined) return held !== undefined || checkpoints.graves.get(id) !== undefined;
    if (!(isExactlyOnce(record.entry) ?? (held ?? record.mirrored) !== undefined)) return false;
    return held === undefined || held.keys.size > 1 || held.gist !== gistOf(sharedOf(record));
  }

  #attemptOf(id: string): Attempt {
    const record = this.#options.checkpoints.get(id);
    if (record !== undefined) return this.put(record);
    const committed = () => {
      this.#held.delete(id);
      this.#options.checkpoints.graves.delete(id);
    };
    return { writes: [...this.#heldOf(id).keys].map(deletion), committed };
  }

  #head(): Attempt {
    const key = Buffer.from(headKey(this.#options.identity));
    return { writes: [{ key, value: encodeHead(this.#stamp()) }], committed: () => undefined };
  }

  #mark(path: string): Attempt {
    const { identity, checkpoints } = this.#options;
    const appliedAtMs = checkpoints.appliedAtMs(path);
    const value = appliedAtMs === undefined ? undefined : encodeEntry({ path, appliedAtMs }, this.#stamp());
    return {
      writes: [{ key: Buffer.from(entryKey(identity, path)), value }],
      committed: () => {
        if (appliedAtMs === undefined) this.#marks.delete(path);
        else this.#marks.set(path, appliedAtMs);
        this.#changedEntries.delete(path);
        this.#entryChanged(path);
      },
    };
  }

  #stamp(): Stamp {
    this.#serial += 1;
    return { writer: this.#options.writer, serial: this.#serial };
  }

  #heldOf(id: string): Held {
    const held = this.#held.get(id) ?? { keys: new Set(), newestKey: undefined, gist: undefined };
    this.#held.set(id, held);
    return held;
  }
}

function deletion(key: string): PositionWrite {
  return { key: Buffer.from(key), value: undefined };
}
