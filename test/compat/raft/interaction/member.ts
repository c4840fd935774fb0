import { invariant } from "../../../../base/invariant.ts";
import { decodeConfChange } from "../../../../store/raft/conf-change.ts";
import { RawNode } from "../../../../store/raft/raw-node.ts";
import type {
  Entry,
  HardState,
  Message,
  RaftCore,
  RaftOptions,
  RaftStart,
  Ready,
  SnapshotMeta,
  SoftState,
  Write,
} from "../../../../store/raft/types.ts";
import type { ReferenceReady } from "./describe.ts";
import { MirrorLog } from "./mirror-log.ts";
import {
  APPEND_THREAD,
  APPLY_THREAD,
  isResponse,
  type ReferenceMessage,
  referenceMessage,
  toReference,
} from "./reference-message.ts";

export interface MemberOptions {
  readonly id: bigint;
  /** The snapshot that the state and the log start from. */
  readonly start: SnapshotMeta;
  readonly options: Omit<RaftOptions, "snapshot">;
  /** "async" is etcd's Config.AsyncStorageWrites. With "sync", each Ready is fully handled when it is taken. */
  readonly storage: "async" | "sync";
}

/** One Ready, both in etcd's form and in ours. */
export interface Round {
  readonly ready: ReferenceReady;
  readonly write: Write | undefined;
  readonly committed: readonly Entry[];
  /** Messages to send to other members now. */
  readonly envelopes: readonly Envelope[];
}

/** A member of the replayed cluster: our core, its simulated storage and state machine, and their work queues. */
export class Member {
  readonly id: bigint;
  readonly core: RaftCore;
  readonly log: MirrorLog;
  readonly storage: "async" | "sync";
  readonly appendWork: Work<Write>[] = [];
  readonly applyWork: Work<readonly Entry[]>[] = [];
  /** The snapshot metadata after each applied entry. The last one is current. */
  readonly #history: SnapshotMeta[];
  #hardState: HardState;
  #softState: Pick<SoftState, "role" | "leader"> = { role: "follower", leader: 0n };
  /** Writes that are not yet reported to the core, in Ready order. */
  readonly #outstanding: { readonly write: Write; isDone: boolean }[] = [];

  constructor({ id, start, options, storage }: MemberOptions) {
    this.id = id;
    this.storage = storage;
    this.log = new MirrorLog(start);
    this.#history = [start];
    const { hardState, ...rest } = raftStart(id, start);
    this.#hardState = hardState;
    this.core = new RawNode({ hardState, ...rest }, { ...options, snapshot: () => this.snapshot });
  }

  get snapshot(): SnapshotMeta {
    const last = this.#history.at(-1);
    invariant(last !== undefined, "the history begins with the start");
    return last;
  }

  /** Whether `id` is in this member's configuration. */
  knows(id: bigint): boolean {
    const { voters, votersOutgoing, learners } = this.core.confState;
    return [voters, votersOutgoing, learners].some((ids) => ids.includes(id));
  }

  get isVoter(): boolean {
    const { voters, votersOutgoing } = this.core.confState;
    return voters.includes(this.id) || votersOutgoing.includes(this.id);
  }

  /** Takes the next Ready, if there is one. */
  takeRound(): Round | undefined {
    const ready = this.core.ready();
    if (ready === undefined) return undefined;
    if (ready.write !== undefined) this.#outstanding.push({ write: ready.write, isDone: false });
    return this.storage === "async" ? this.#asyncRound(ready) : this.#syncRound(ready);
  }

  /** Persists a write. */
  append(write: Write): void {
    const { entries, snapshot } = write;
    invariant(snapshot === undefined || entries.length === 0, "no entries come with a snapshot");
    if (snapshot !== undefined) this.log.install(snapshot);
    this.log.append(entries);
    // No MsgStorageAppendResp will follow, so notify the core directly.
    if (this.storage === "async" && !isReported(write)) this.persisted(write);
  }

  /** Applies committed entries to the state machine. */
  apply(entries: readonly Entry[]): void {
    for (const { kind, data, index, term } of entries) {
      const changed = kind === "confChange" ? this.core.applyConfChange(decodeConfChange(data)) : undefined;
      this.#history.push({ index, term, confState: changed ?? this.snapshot.confState });
    }
  }

  /** Marks a write as durable, and reports durable writes to the core in Ready order. */
  persisted(write: Write): void {
    const reported = this.#outstanding.find((one) => one.write === write);
    invariant(reported !== undefined, "a write is reported once");
    reported.isDone = true;
    for (let first = this.#outstanding[0]; first?.isDone; first = this.#outstanding[0]) {
      this.#outstanding.shift();
      this.core.persisted(first.write);
    }
  }

  /** Finishes a Ready with synchronous storage, like etcd's RawNode.Advance. */
  advance({ write, committed }: Round): void {
    for (const response of write?.responses ?? []) {
      if (response.to === this.id) this.core.step(response);
    }
    if (write?.snapshot !== undefined) this.persisted(write);
    const last = committed.at(-1);
    if (last !== undefined) this.core.applied(last.index);
  }

  #asyncRound(ready: Ready): Round {
    const { write, committed } = ready;
    const { messages, responses } = outgoingMessages(ready);
    const envelopes = messages.map(envelopeOf);
    const shown = envelopes.map((envelope) => envelope.shown);
    if (write !== undefined) {
      const work = appendWork(this.id, write, responses);
      this.appendWork.push(work);
      shown.push(withResponses(work));
    }
    if (committed.length > 0) {
      const work = applyWork(this.id, committed);
      this.applyWork.push(work);
      shown.push(withResponses(work));
    }
    return { ready: this.#toReference(ready, shown), write, committed, envelopes };
  }

  /**
   * With synchronous storage, etcd lets entries be applied in the Ready that persists them. Our core releases them only
   * once they are durable, so the write is reported immediately and the resulting entries join this round. A snapshot
   * ends the round in both. Self-addressed responses wait for {@link advance}, as in etcd.
   */
  #syncRound(ready: Ready): Round {
    const { write } = ready;
    let { committed } = ready;
    if (write !== undefined && write.snapshot === undefined) {
      this.persisted(write);
      const rest = this.core.ready();
      invariant(
        rest === undefined ||
          (rest.write === undefined &&
            rest.softState === undefined &&
            rest.messages.length === 0 &&
            rest.readStates.length === 0),
        "a write on disk brings entries to apply, and no other work",
      );
      committed = [...committed, ...(rest?.committed ?? [])];
    }
    const { messages, responses } = outgoingMessages(ready);
    const others = responses.filter((response) => response.to !== this.id);
    const envelopes = [...messages, ...others].map(envelopeOf);
    const shown = envelopes.map((envelope) => envelope.shown);
    return { ready: this.#toReference({ ...ready, committed }, shown), write, committed, envelopes };
  }

  #toReference(ready: Ready, messages: ReferenceReady["messages"]): ReferenceReady {
    const { write, committed, readStates } = ready;
    return {
      softState: this.#changed(ready.softState),
      hardState: write?.hardState,
      readStates,
      entries: write?.entries ?? [],
      snapshot: write?.snapshot,
      committed,
      messages,
      mustSync: this.#mustSync(write),
    };
  }

  /**
   * etcd's MustSync ignores snapshots, which it persists separately. Ours is also set for a snapshot, so in that case
   * etcd's value is derived from the rest of the write.
   */
  #mustSync(write: Write | undefined): boolean {
    if (write === undefined) return false;
    const { hardState = this.#hardState, entries, snapshot, mustSync } = write;
    const isNew = hardState.term !== this.#hardState.term || hardState.vote !== this.#hardState.vote;
    this.#hardState = hardState;
    if (snapshot === undefined) return mustSync;
    invariant(mustSync, "a snapshot is to be on disk before what depends on it");
    return isNew || entries.length > 0;
  }

  /** etcd's SoftState has no term, so a change of only the term is not reported. */
  #changed(state: SoftState | undefined): ReferenceReady["softState"] {
    if (state === undefined) return undefined;
    const { role, leader } = state;
    const isSame = role === this.#softState.role && leader === this.#softState.leader;
    this.#softState = { role, leader };
    return isSame ? undefined : { role, leader };
  }
}

/**
 * Splits messages into those sent immediately and those sent after the write. etcd sends vote requests immediately,
 * while our core waits until its term and log are durable. The replay follows etcd.
 */
function outgoingMessages({ messages, write }: Ready): Record<"messages" | "responses", readonly Message[]> {
  const responses = write?.responses ?? [];
  const isRequest = ({ kind }: Message) => kind === "vote";
  return {
    messages: [...messages, ...responses.filter(isRequest)],
    responses: responses.filter((response) => !isRequest(response)),
  };
}

function raftStart(id: bigint, { term, index, confState }: SnapshotMeta): RaftStart {
  return {
    id,
    confState,
    hardState: { term: 0, vote: 0n, commit: index },
    entries: [],
    compacted: { term, index },
    applied: index,
  };
}

/** A message in flight: how the scripts print it, and how it is delivered. */
export interface Envelope {
  readonly shown: ReferenceMessage;
  /** Returns the error that etcd prints, if any. */
  readonly arrive: (member: Member) => string | undefined;
}

export function envelopeOf(message: Message): Envelope {
  return {
    shown: toReference(message),
    arrive: (member) => {
      // etcd returns an error for a response from an unknown peer. Our core drops it silently.
      const isUnknownPeer = isResponse(message) && !member.knows(message.from);
      member.core.step(message);
      return isUnknownPeer ? "raft: cannot step as peer not found" : undefined;
    },
  };
}

/** Self-addressed messages and storage responses are never dropped. */
export function isLocal({ shown: { from, to } }: Envelope): boolean {
  return from === to || from === APPEND_THREAD || from === APPLY_THREAD;
}

/** A job for a member's append or apply thread, and the responses to send when it is done. */
export interface Work<Job> {
  readonly shown: ReferenceMessage;
  readonly job: Job;
  readonly responses: readonly Envelope[];
}

/** Wraps a write as etcd's MsgStorageAppend, with the messages that must wait for it. */
function appendWork(id: bigint, write: Write, waiting: readonly Message[]): Work<Write> {
  const { hardState, entries, snapshot, upTo } = write;
  const responses = waiting.map(envelopeOf);
  if (isReported(write)) {
    const report = referenceMessage(
      { type: "MsgStorageAppendResp", from: APPEND_THREAD, to: id },
      { term: write.term, logTerm: upTo?.term ?? 0, index: upTo?.index ?? 0, snapshot },
    );
    responses.push(local(report, (member) => member.persisted(write)));
  }
  const head = { type: "MsgStorageAppend", from: id, to: APPEND_THREAD };
  return { shown: referenceMessage(head, { ...hardState, entries, snapshot }), job: write, responses };
}

/** etcd sends MsgStorageAppendResp only for a write with entries or a snapshot. */
function isReported({ upTo, snapshot }: Write): boolean {
  return upTo !== undefined || snapshot !== undefined;
}

/** Wraps committed entries as etcd's MsgStorageApply. */
function applyWork(id: bigint, entries: readonly Entry[]): Work<readonly Entry[]> {
  const report = referenceMessage({ type: "MsgStorageApplyResp", from: APPLY_THREAD, to: id }, { entries });
  return {
    shown: referenceMessage({ type: "MsgStorageApply", from: id, to: APPLY_THREAD }, { entries }),
    job: entries,
    responses: [local(report, (member) => member.core.applied(entries.at(-1)?.index ?? 0))],
  };
}

/** The storage message with its responses attached, as it appears in a Ready. */
function withResponses({ shown, responses }: Work<unknown>): ReferenceMessage {
  return { ...shown, responses: responses.map((response) => response.shown) };
}

function local(shown: ReferenceMessage, arrive: (member: Member) => void): Envelope {
  return {
    shown,
    arrive: (member) => {
      arrive(member);
      return undefined;
    },
  };
}
