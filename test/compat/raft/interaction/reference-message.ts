import type { EntryId, Message, ProposedEntry, SnapshotMeta } from "../../../../store/raft/types.ts";

/** etcd's raftpb.Message, as the scripts print it: one shape for all types, in which zero means unset. */
export interface ReferenceMessage {
  readonly type: string;
  readonly from: bigint;
  readonly to: bigint;
  readonly term: number;
  readonly logTerm: number;
  readonly index: number;
  readonly reject: boolean;
  readonly rejectHint: number;
  readonly commit: number;
  readonly vote: bigint;
  readonly entries: readonly ReferenceEntry[];
  readonly snapshot: SnapshotMeta | undefined;
  readonly responses: readonly ReferenceMessage[];
}

/** A proposal that is not yet in a log has term and index 0. */
export type ReferenceEntry = EntryId & ProposedEntry;

/** The pseudo-IDs by which etcd addresses a member's local append and apply threads. */
export const APPEND_THREAD = 0xffff_ffff_ffff_ffffn;
export const APPLY_THREAD = 0xffff_ffff_ffff_fffen;

type Head = Pick<ReferenceMessage, "type" | "from" | "to">;

export function referenceMessage(head: Head, body: Partial<ReferenceMessage> = {}): ReferenceMessage {
  return {
    term: 0,
    logTerm: 0,
    index: 0,
    reject: false,
    rejectHint: 0,
    commit: 0,
    vote: 0n,
    entries: [],
    snapshot: undefined,
    responses: [],
    ...head,
    ...body,
  };
}

/** Converts one of our messages to etcd's form. */
export function toReference(message: Message): ReferenceMessage {
  const { from, to, term } = message;
  const as = (type: string, body: Partial<ReferenceMessage> = {}) =>
    referenceMessage({ type, from, to }, { term, ...body });
  switch (message.kind) {
    case "append": {
      const { prev, entries, commit } = message;
      return as("MsgApp", { logTerm: prev.term, index: prev.index, entries, commit });
    }
    case "appendResponse": {
      if (!message.reject) return as("MsgAppResp", { index: message.index });
      const { index, hint } = message;
      return as("MsgAppResp", { index, reject: true, rejectHint: hint.index, logTerm: hint.term });
    }
    case "vote":
    case "preVote": {
      const { last } = message;
      const type = message.kind === "vote" ? "MsgVote" : "MsgPreVote";
      return as(type, { logTerm: last.term, index: last.index });
    }
    case "voteResponse":
      return as("MsgVoteResp", { reject: message.reject });
    case "preVoteResponse":
      return as("MsgPreVoteResp", { reject: message.reject });
    case "heartbeat":
      return as("MsgHeartbeat", { commit: message.commit });
    case "heartbeatResponse":
      return as("MsgHeartbeatResp");
    case "snapshot":
      return as("MsgSnap", { snapshot: message.snapshot });
    case "timeoutNow":
      return as("MsgTimeoutNow");
    case "propose":
      // etcd sends proposals and ReadIndex requests without a term.
      return as("MsgProp", { term: 0, entries: [{ ...message.entry, term: 0, index: 0 }] });
    case "readIndex":
      return as("MsgReadIndex", { term: 0 });
    case "readIndexResponse":
      return as("MsgReadIndexResp", { index: message.index });
    case "transferLeader":
      // etcd puts the transferee in the From field.
      return as("MsgTransferLeader", { from: message.transferee });
    default:
      return message satisfies never;
  }
}

const RESPONSES: ReadonlySet<Message["kind"]> = new Set([
  "appendResponse",
  "voteResponse",
  "preVoteResponse",
  "heartbeatResponse",
  "readIndexResponse",
]);

export function isResponse(message: Message): boolean {
  return RESPONSES.has(message.kind);
}
