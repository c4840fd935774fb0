import { decodeConfChange } from "../../../store/raft/conf-change.ts";
import { RawNode } from "../../../store/raft/raw-node.ts";
import type {
  ConfState,
  Entry,
  EntryId,
  HardState,
  Message,
  RaftOptions,
  ReadState,
  Ready,
  SnapshotMeta,
  Write,
} from "../../../store/raft/types.ts";

/** What survives a crash: the member's log and its applied state. */
export interface MemberDisk {
  hardState: HardState;
  compacted: EntryId;
  entries: Entry[];
  applied: number;
  confState: ConfState;
  /** The data of the applied normal entries, excluding empty ones. */
  state: readonly string[];
}

/** A member's interface to the test network. */
export interface NetworkLink {
  send(message: Message): void;
  appliedEntry(member: RaftMember, entry: Entry): void;
  /** The contents of the snapshots created so far, by index. */
  readonly snapshots: Map<number, readonly string[]>;
}

/** A Raft core with a disk and a state machine, either of which can be stalled. */
export class RaftMember {
  readonly id: bigint;
  readonly disk: MemberDisk;
  readonly readStates: ReadState[] = [];
  core: RawNode;
  /** Writes wait for {@link flush}. */
  isDiskSlow = false;
  /** Committed entries wait for {@link applyAll}. */
  isApplyingSlow = false;
  /** Whether a snapshot is available when the core requests one. */
  hasSnapshot = true;
  readonly #network: NetworkLink;
  readonly #options: RaftOptions;
  #writes: Write[] = [];
  #committed: Entry[] = [];

  constructor(id: bigint, disk: MemberDisk, options: Omit<RaftOptions, "snapshot">, network: NetworkLink) {
    this.id = id;
    this.disk = disk;
    this.#network = network;
    this.#options = { ...options, snapshot: () => this.#makeSnapshot() };
    this.core = this.#start();
  }

  /** Handles one Ready, as far as the disk and state machine are not stalled. Returns false if there was none. */
  work(): boolean {
    const ready = this.core.ready();
    if (ready === undefined) return false;
    this.take(ready);
    return true;
  }

  take({ messages, readStates, write, committed }: Ready): void {
    for (const message of messages) this.#network.send(message);
    this.readStates.push(...readStates);
    if (write !== undefined) this.#writes.push(write);
    this.#committed.push(...committed);
    if (!this.isDiskSlow) this.flush();
    if (!this.isApplyingSlow) this.applyAll();
  }

  /** Pending writes, oldest first. */
  get writes(): readonly Write[] {
    return this.#writes;
  }

  /** Persists the oldest `count` writes. */
  flush(count = this.#writes.length): void {
    for (const write of this.#writes.splice(0, count)) this.#persist(write);
  }

  /** Applies all committed entries. */
  applyAll(): void {
    for (const entry of this.#committed.splice(0)) this.#apply(entry);
  }

  /** Simulates a crash and restart. Everything that was not persisted is lost. */
  restart(): void {
    this.#writes = [];
    this.#committed = [];
    this.core = this.#start();
  }

  /** Compacts the log up to `index`, retaining no older entries. */
  compact(index: number): void {
    this.core.compact(index, { entries: 0, bytes: 0 });
    const { disk } = this;
    const last = disk.entries[index - disk.compacted.index - 1];
    if (last === undefined) return;
    disk.entries = disk.entries.slice(index - disk.compacted.index);
    disk.compacted = { term: last.term, index };
  }

  /** Terms of the entries on disk. */
  get terms(): readonly number[] {
    return this.disk.entries.map(({ term }) => term);
  }

  #start(): RawNode {
    return new RawNode({ id: this.id, ...this.disk, entries: [...this.disk.entries] }, this.#options);
  }

  #persist(write: Write): void {
    const { disk } = this;
    if (write.snapshot !== undefined) this.#install(write.snapshot);
    const first = write.entries[0];
    if (first !== undefined) {
      const kept = disk.entries.slice(0, first.index - disk.compacted.index - 1);
      disk.entries = [...kept, ...write.entries];
    }
    disk.hardState = write.hardState ?? disk.hardState;
    const own = write.responses.filter(({ to }) => to === this.id);
    for (const message of own) this.core.step(message);
    this.core.persisted(write);
    for (const message of write.responses) if (message.to !== this.id) this.#network.send(message);
  }

  #install({ term, index, confState }: SnapshotMeta): void {
    const { disk } = this;
    const state = this.#network.snapshots.get(index);
    if (state === undefined) throw new Error(`Cannot install snapshot ${index}: it was never made`);
    disk.compacted = { term, index };
    disk.entries = [];
    disk.applied = index;
    disk.confState = confState;
    disk.state = state;
  }

  #apply(entry: Entry): void {
    const { disk } = this;
    if (entry.kind === "confChange") {
      disk.confState = this.core.applyConfChange(decodeConfChange(entry.data));
    } else if (entry.data.length > 0) {
      disk.state = [...disk.state, Buffer.from(entry.data).toString()];
    }
    disk.applied = entry.index;
    this.#network.appliedEntry(this, entry);
    this.core.applied(entry.index);
  }

  #makeSnapshot(): SnapshotMeta | undefined {
    const { applied: index, compacted, entries, confState, state } = this.disk;
    const term = index === compacted.index ? compacted.term : entries[index - compacted.index - 1]?.term;
    if (!this.hasSnapshot || term === undefined) return undefined;
    this.#network.snapshots.set(index, state);
    return { term, index, confState };
  }
}
