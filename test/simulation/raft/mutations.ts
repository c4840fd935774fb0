import { AppliedIndex } from "../../../store/apply/applied-index.ts";
import { EntryBoundary } from "../../../store/apply/state-flusher.ts";
import type { StateMachine } from "../../../store/apply/types.ts";
import type { Backend } from "../../../store/backend/backend.ts";
import { broadcastAppend, Raft } from "../../../store/raft/raft.ts";
import { ProgressTracker } from "../../../store/raft/tracker.ts";
import {
  type KeptEntries,
  NONE,
  type RaftCore,
  type ReadState,
  type Ready,
  type Write,
} from "../../../store/raft/types.ts";
import type { WatchHub } from "../../../store/watch/types.ts";
import { DelegatingCore } from "./checks/delegating-core.ts";
import type { Mutation } from "./checks/observer.ts";

/** Deliberate bugs for mutation testing: the simulator must detect each one. */
export const MUTATIONS = {
  /** The vote is not persisted, so a restarted member can vote twice in a term (Raft paper, figure 2). */
  voteNotPersisted: { core: (core) => new ForgetsVotes(core) },
  /** A leader serves reads without confirming its leadership with a quorum (Raft thesis §6.4). */
  readWithoutQuorum: { core: (core) => new ReadsAtOnce(core) },
  /** A resumed watch starts one revision too early. */
  eventSentTwice: { hub: (hub) => beginsTooEarly(hub) },
  /** WAL segments are deleted before the backend has flushed their entries. */
  walTruncatedTooFar: { core: (core) => new ForgetsAll(core) },
  /** A leader commits an entry from an earlier term by counting replicas (Raft paper §5.4.2). */
  earlierTermCommitted: { classes: countsReplicasOfAnyTerm },
  /** A flush does not wait for the end of an entry, so after a crash its first half is applied twice. */
  flushWithinEntry: { classes: ignoresEntryBoundaries },
  /** Such a flush also marks the entry as applied, so after a crash its second half is never applied. */
  appliedIndexTooEarly: { classes: ignoresEntryBoundaries, state: recordsIndexFirst },
} as const satisfies Record<string, Mutation>;

/** The Raft instance is private, so hook `sendAfterPersist()`, which every new leader calls for its first entry. */
function countsReplicasOfAnyTerm(): Disposable {
  const { sendAfterPersist } = Raft.prototype;
  return replaceMethod(Raft.prototype, "sendAfterPersist", function (this: Raft, message) {
    this.tracker.committed = () => {
      const index = ProgressTracker.prototype.committed.call(this.tracker);
      if (index > this.log.committed && this.log.term(index) !== this.term) {
        this.log.commitTo(index);
        broadcastAppend(this);
      }
      return index;
    };
    sendAfterPersist.call(this, message);
  });
}

function ignoresEntryBoundaries(): Disposable {
  return replaceMethod(EntryBoundary.prototype, "enter", () => undefined);
}

function recordsIndexFirst(state: StateMachine, backend: Backend): void {
  const apply = state.apply.bind(state);
  state.apply = function* (entry, configure) {
    if (entry.index > state.appliedIndex) new AppliedIndex(backend).advance(entry.index, entry.term);
    return yield* apply(entry, configure);
  };
}

function replaceMethod<Part, Name extends keyof Part>(
  prototype: Part,
  name: Name,
  faulty: Part[Name],
): Disposable {
  const original = prototype[name];
  prototype[name] = faulty;
  return {
    [Symbol.dispose]: () => {
      prototype[name] = original;
    },
  };
}

function beginsTooEarly(hub: WatchHub): WatchHub {
  return {
    watch: (spec, outlet) => {
      const startRevision = spec.startRevision > 2 ? spec.startRevision - 1 : spec.startRevision;
      return hub.watch({ ...spec, startRevision }, outlet);
    },
    catchUpStep: () => hub.catchUpStep(),
    onUnsynced: (listener) => hub.onUnsynced(listener),
    get counts() {
      return hub.counts;
    },
  };
}

class ForgetsVotes extends DelegatingCore {
  /** Maps each substituted write to the original. */
  readonly #writes = new Map<Write, Write>();

  override ready(): Ready | undefined {
    const ready = super.ready();
    if (ready?.write?.hardState === undefined) return ready;
    const write = { ...ready.write, hardState: { ...ready.write.hardState, vote: NONE } };
    this.#writes.set(write, ready.write);
    return { ...ready, write };
  }

  override persisted(write: Write): void {
    super.persisted(this.#writes.get(write) ?? write);
    this.#writes.delete(write);
  }
}

class ForgetsAll extends DelegatingCore {
  override compact(index: number, keep: KeptEntries): number {
    super.compact(index, keep);
    return Number.MAX_SAFE_INTEGER;
  }
}

class ReadsAtOnce extends DelegatingCore {
  #readStates: ReadState[] = [];

  override readIndex(context: bigint): ReturnType<RaftCore["readIndex"]> {
    const { role, commit } = this.status;
    if (role !== "leader") return super.readIndex(context);
    this.#readStates.push({ index: commit, context });
    return "accepted";
  }

  override ready(): Ready | undefined {
    const ready = super.ready();
    const pending = this.#readStates;
    if (pending.length === 0) return ready;
    this.#readStates = [];
    const nothing = { write: undefined, messages: [], committed: [], readStates: [], softState: undefined };
    return { ...(ready ?? nothing), readStates: [...(ready?.readStates ?? []), ...pending] };
  }
}
