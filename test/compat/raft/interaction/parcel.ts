import type { Entry, Message, Write } from "../../../../store/raft/types.ts";
import type { Member } from "./member.ts";
import {
  APPEND_THREAD,
  APPLY_THREAD,
  isResponse,
  type ReferenceMessage,
  referenceMessage,
  toReference,
} from "./reference-message.ts";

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
export function appendWork(id: bigint, write: Write, waiting: readonly Message[]): Work<Write> {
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
export function isReported({ upTo, snapshot }: Write): boolean {
  return upTo !== undefined || snapshot !== undefined;
}

/** Wraps committed entries as etcd's MsgStorageApply. */
export function applyWork(id: bigint, entries: readonly Entry[]): Work<readonly Entry[]> {
  const report = referenceMessage({ type: "MsgStorageApplyResp", from: APPLY_THREAD, to: id }, { entries });
  return {
    shown: referenceMessage({ type: "MsgStorageApply", from: id, to: APPLY_THREAD }, { entries }),
    job: entries,
    responses: [local(report, (member) => member.core.applied(entries.at(-1)?.index ?? 0))],
  };
}

/** The storage message with its responses attached, as it appears in a Ready. */
export function withResponses({ shown, responses }: Work<unknown>): ReferenceMessage {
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
