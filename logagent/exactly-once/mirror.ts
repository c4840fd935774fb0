import type { PositionWrite } from "../../kafka/records/committed-records.ts";
import type { StagedChanges } from "../outputs/output.ts";
import type { Checkpoint } from "../state/checkpoints/checkpoint.ts";
import type { CheckpointStore } from "../state/checkpoints/checkpoint-store.ts";
import {
  changeKeyOf,
  type Decoded,
  encodeEntry,
  encodeFile,
  encodeHead,
  encodeUnsavedLoss,
  entryKey,
  fileKey,
  headKey,
  idOfKey,
  lossKey,
  type Stamp,
  sharedOf,
} from "./format.ts";
import type { Merged } from "./merge.ts";

export interface MirrorOptions {
  readonly identity: string;
  /** Unique to this session. */
  readonly writer: string;
  readonly checkpoints: CheckpointStore;
  /** Undefined if the entry is not in the config. */
  readonly isExactlyOnce: (entryPath: string) => boolean | undefined;
  readonly stage: (changes: StagedChanges) => void;
}

/** The position writes of one transaction attempt. */
export interface Attempt {
  readonly writes: readonly PositionWrite[];
  committed(): void;
}

/** What the topic holds for one checkpoint. */
interface TopicState {
  /** Every key that may have a value. */
  readonly keys: Set<string>;
  newestKey: string | undefined;
  /** The {@link changeKeyOf} of the committed value. */
  changeKey: string | undefined;
}

/**
 * Mirrors the checkpoints of exactly-once entries into the positions topic, for one session. Each transaction carries
 * all changes so far, so the topic always holds a state that the checkpoints once had. Starting from it is like
 * recovering from a crash.
 */
export class Mirror implements StagedChanges {
  readonly #options: MirrorOptions;
  /** By checkpoint id. */
  readonly #inTopic = new Map<string, TopicState>();
  /** Entry path → the committed `appliedAtMs`. */
  readonly #marks = new Map<string, number>();
  /** The keys of the loss records in the topic. */
  readonly #lossKeys = new Set<string>();
  readonly #changedIds = new Set<string>();
  readonly #changedEntries = new Set<string>();
  readonly #unchecked = new Set<string>();
  #attempts: readonly Attempt[] = [];
  /** The head that the merge found, in the form of a checkpoint's `mirrored` field. */
  readonly #base: Readonly<Record<string, number>>;
  #serial: number;
  #isClosed = false;

  /** Stages every difference between the merged checkpoints and the topic. */
  constructor(options: MirrorOptions, positions: readonly Decoded[], merged: Merged) {
    this.#options = options;
    const head = positions.find(({ kind }) => kind === "head");
    this.#base = head?.kind === "head" ? { [head.writer]: head.serial } : {};
    this.#serial = merged.serial;
    for (const position of positions) {
      if (position.kind === "entry") this.#marks.set(position.path, position.appliedAtMs);
      if (position.kind === "loss") this.#lossKeys.add(position.key);
      // An unreadable position is rewritten or deleted, like any other that differs from the checkpoints.
      const damagedId = position.kind === "unreadable" ? idOfKey(position.key) : undefined;
      if (damagedId !== undefined) this.#topicStateOf(damagedId).keys.add(position.key);
      if (position.kind !== "file") continue;
      const { key, checkpoint } = position;
      const inTopic = this.#topicStateOf(checkpoint.id);
      inTopic.keys.add(key);
      if (merged.files.get(checkpoint.id) === position) inTopic.changeKey = changeKeyOf(checkpoint);
    }
    options.checkpoints.onChange = (changed) =>
      typeof changed === "string" ? this.#entryChanged(changed) : this.#checkpointChanged(changed);
    for (const id of this.#inTopic.keys()) this.#checkSoon(id);
    for (const checkpoint of options.checkpoints.all()) this.#checkpointChanged(checkpoint);
    for (const path of this.#marks.keys()) this.#entryChanged(path);
  }

  /** Call this when an entry starts shipping exactly once. It may have checkpoints from at-least-once delivery. */
  include(entryPath: string): void {
    for (const checkpoint of this.#options.checkpoints.ofEntry(entryPath))
      this.#checkpointChanged(checkpoint);
    this.#entryChanged(entryPath);
  }

  get writer(): string {
    return this.#options.writer;
  }

  /** The writes that store `state`, which is what `checkpoint` will be after the commit. */
  put(checkpoint: Checkpoint, state: Checkpoint = checkpoint): Attempt {
    const { identity, writer } = this.#options;
    const shared = sharedOf(state);
    const [key, stamp, inTopic] = [
      fileKey(identity, shared),
      this.#stamp(),
      this.#topicStateOf(checkpoint.id),
    ];
    const { serial } = stamp;
    const old = [...inTopic.keys].filter((other) => other !== key);
    inTopic.keys.add(key);
    inTopic.newestKey = key;
    checkpoint.mirrored = { ...checkpoint.mirrored, [writer]: serial };
    return {
      writes: [{ key: Buffer.from(key), value: encodeFile(shared, stamp) }, ...old.map(deletion)],
      committed: () => {
        for (const other of old) if (other !== inTopic.newestKey) inTopic.keys.delete(other);
        inTopic.changeKey = changeKeyOf(shared);
        this.#inTopic.set(checkpoint.id, inTopic);
        checkpoint.committed = { identity, serial };
        this.#checkSoon(checkpoint.id);
      },
    };
  }

  /** A change stays pending until the topic is known to have it, because any attempt may be aborted. */
  writes(): readonly PositionWrite[] {
    this.#check();
    for (const id of this.#changedIds) if (!this.#differs(id)) this.#changedIds.delete(id);
    const changes = this.#changedIds.size + this.#changedEntries.size;
    this.#attempts = [
      ...(changes > 0 ? [this.#head()] : []),
      ...this.#changedIds.values().map((id) => this.#attemptOf(id)),
      ...this.#changedEntries.values().map((path) => this.#mark(path)),
      ...this.#lossAttempts(),
    ];
    return this.#attempts.flatMap(({ writes }) => writes);
  }

  committed(): void {
    for (const attempt of this.#attempts) attempt.committed();
    this.#attempts = [];
  }

  /** Stops staging. New checkpoints of the session's tasks are still stamped until the caller removes `onChange`. */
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

  /** Stamps a checkpoint without a position before it reaches the disk, so that a merge can order it against the head. */
  #checkpointChanged(checkpoint: Checkpoint): void {
    const { isExactlyOnce, writer } = this.#options;
    if (!this.#inTopic.has(checkpoint.id)) {
      if (!(isExactlyOnce(checkpoint.entry) ?? checkpoint.mirrored !== undefined)) delete checkpoint.mirrored;
      else if (checkpoint.mirrored?.[writer] === undefined)
        checkpoint.mirrored = { ...this.#base, [writer]: this.#serial };
    }
    if (checkpoint.mirrored !== undefined || this.#inTopic.has(checkpoint.id)) this.#checkSoon(checkpoint.id);
  }

  /** A checkpoint changes in several synchronous steps, so the comparison is deferred to a microtask. */
  #checkSoon(id: string): void {
    if (this.#unchecked.size === 0)
      queueMicrotask(() => {
        if (this.#isClosed) return;
        const mayHaveLosses = this.#lossKeys.size + this.#options.checkpoints.unsavedLosses.length > 0;
        if (this.#check() || mayHaveLosses) this.#options.stage(this);
      });
    this.#unchecked.add(id);
  }

  /** Returns true if a checkpoint differs from the topic. */
  #check(): boolean {
    const differing = [...this.#unchecked].filter((id) => this.#differs(id));
    this.#unchecked.clear();
    for (const id of differing) this.#changedIds.add(id);
    return differing.length > 0;
  }

  /** The position of a file that now ships at least once is left alone until its checkpoint is removed. */
  #differs(id: string): boolean {
    const { checkpoints, isExactlyOnce } = this.#options;
    const [checkpoint, inTopic] = [checkpoints.get(id), this.#inTopic.get(id)];
    if (checkpoint === undefined)
      return inTopic !== undefined || checkpoints.tombstones.get(id) !== undefined;
    if (!(isExactlyOnce(checkpoint.entry) ?? (inTopic ?? checkpoint.mirrored) !== undefined)) return false;
    return (
      inTopic === undefined ||
      inTopic.keys.size > 1 ||
      inTopic.changeKey !== changeKeyOf(sharedOf(checkpoint))
    );
  }

  #attemptOf(id: string): Attempt {
    const checkpoint = this.#options.checkpoints.get(id);
    if (checkpoint !== undefined) return this.put(checkpoint);
    const committed = () => {
      this.#inTopic.delete(id);
      this.#options.checkpoints.tombstones.delete(id);
    };
    return { writes: [...this.#topicStateOf(id).keys].map(deletion), committed };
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

  /** The topic keeps each loss record for as long as the disk can't. */
  #lossAttempts(): readonly Attempt[] {
    const { identity, checkpoints, isExactlyOnce } = this.#options;
    const unsaved = new Map(
      checkpoints.unsavedLosses
        .filter(({ entry }) => isExactlyOnce(entry) !== false)
        .map((loss) => [lossKey(identity, loss), loss]),
    );
    return [...this.#lossKeys.symmetricDifference(unsaved)].map((key) => {
      const loss = unsaved.get(key);
      return {
        writes: [{ key: Buffer.from(key), value: loss && encodeUnsavedLoss(loss, this.#stamp()) }],
        committed: () => (loss === undefined ? this.#lossKeys.delete(key) : this.#lossKeys.add(key)),
      };
    });
  }

  #stamp(): Stamp {
    this.#serial += 1;
    return { writer: this.#options.writer, serial: this.#serial };
  }

  #topicStateOf(id: string): TopicState {
    const inTopic = this.#inTopic.get(id) ?? { keys: new Set(), newestKey: undefined, changeKey: undefined };
    this.#inTopic.set(id, inTopic);
    return inTopic;
  }
}

function deletion(key: string): PositionWrite {
  return { key: Buffer.from(key), value: undefined };
}
