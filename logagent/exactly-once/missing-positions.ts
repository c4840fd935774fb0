// Decides what happens to the checkpoints that have no position in the topic. merge.ts carries the decisions out.

import type { Logger } from "../../base/log/logger.ts";
import { isAtItsPath } from "../files/stat.ts";
import { wasAtPath } from "../inputs/file/public.ts";
import { keyPrefixOf } from "../outputs/output.ts";
import { type Checkpoint, isDetached, wasCreatedOffline } from "../state/checkpoints/checkpoint.ts";
import type { SharedCheckpoint } from "../state/checkpoints/checkpoint-codec.ts";
import type { CheckpointStore } from "../state/checkpoints/checkpoint-store.ts";
import { type Decoded, type FilePosition, idOfKey, type Stamp } from "./format.ts";
import {
  beganAfter,
  type Custody,
  follows,
  type HeldFiles,
  handOverHeld,
  hasLeftItsPath,
  isOtherStream,
  mayBeCopyOf,
  mayBeMatchedCopyOf,
  mayBeSameStream,
  renamedFileFinder,
} from "./stream-facts.ts";

export interface MergeOptions {
  readonly identity: string;
  readonly checkpoints: CheckpointStore;
  /** The path of the entry that owns this file in the current config. */
  readonly ownerOf: (checkpoint: SharedCheckpoint) => string;
  /** Undefined if the entry is not in the config. The topic does not cover at-least-once files. */
  readonly isExactlyOnce: (entryPath: string) => boolean | undefined;
  readonly registry: HeldFiles;
  readonly logger: Logger;
}

/** The content of the positions topic. */
interface Topic {
  readonly positions: readonly Decoded[];
  /** The newest position for each checkpoint id. */
  readonly files: ReadonlyMap<string, FilePosition>;
  /** The highest serial; 0 if the topic is empty. */
  readonly serial: number;
  /** The topic may know streams that the checkpoints don't. */
  readonly isStale: boolean;
}

/** What happens to a checkpoint that has no position in the topic. */
export type MergeDecision =
  | "kept"
  /** Kept, and the agent reports that the topic has lost its position. */
  | "vanished"
  /** Kept, although it was provisional. Its stream is shipped from the start. */
  | "confirmed"
  /** Removed. Its bytes are shipped, or the next scan finds them. */
  | "forgotten"
  /** Removed, with a loss record of unknown size. */
  | "possibly lost";

interface Decided {
  readonly checkpoint: Checkpoint;
  readonly decision: MergeDecision;
  /** Set if only this agent has the stream's bytes. */
  readonly custody?: Custody | undefined;
  /** The checkpoint is removed, and has seen this size of the file whose position has this id. */
  readonly seenSize?: { readonly id: string; readonly size: number };
}

/**
 * Returns a decision for each checkpoint without a position, and changes no checkpoint. It does change the disk buffer: it
 * removes copies that lack their start, and links others to their positions, because a decision depends on whether that succeeds.
 */
export function decideMissing(topic: Topic, options: MergeOptions): readonly Decided[] {
  const { positions, files, isStale } = topic;
  const { checkpoints, identity, ownerOf, isExactlyOnce, registry } = options;
  const cached = [...checkpoints.all()];
  const head = positions.find((one) => one.kind === "head");
  const isCacheStale = hasMissedWriter([...cached, ...checkpoints.tombstones.all()], files);
  const unreadable = new Set(
    positions.filter(({ kind }) => kind === "unreadable").map(({ key }) => idOfKey(key)),
  );
  const applied = new Set(positions.flatMap((one) => (one.kind === "entry" ? one.path : [])));
  const positionsByPath = Map.groupBy(
    files.values().map(({ checkpoint }) => checkpoint),
    ({ path }) => path,
  );
  // The topic does not cover files that ship at least once, or did until their entry was removed.
  const isCovered = (one: Checkpoint) => isExactlyOnce(ownerOf(one)) ?? one.mirrored !== undefined;
  const isProvisional = (one: Checkpoint) => {
    if (!isStale || !isCovered(one)) return false;
    if (!positionsByPath.has(one.path) && !applied.has(one.entry)) return false;
    // Neither an offline task nor a session that was fenced knows what another run has committed.
    return wasCreatedOffline(one) || (isCacheStale && isUncommitted(one, { identity, head }));
  };
  const missing = cached.filter(({ id }) => !files.has(id));
  const provisional = new Set(missing.filter(isProvisional));
  const evidence: Evidence = {
    positionsByPath,
    provisionalByPath: Map.groupBy(provisional, ({ path }) => path),
    custodies: handOverHeld([...provisional], positionsByPath, registry),
    isRenamed: renamedFileFinder(),
  };
  return missing.map((checkpoint) => {
    if (!isCovered(checkpoint)) return { checkpoint, decision: "kept" };
    if (provisional.has(checkpoint)) return compareWithPositions(checkpoint, evidence);
    const decision = decideEstablished(checkpoint, {
      identity,
      topicSerial: topic.serial,
      head,
      isCacheStale,
      isUnreadable: unreadable.has(checkpoint.id),
      isAtItsPath: () => isAtItsPath(checkpoint),
      isRenamed: () => evidence.isRenamed(checkpoint),
      mayBeCopy: () => mayBeCopyOf(positionsByPath.get(checkpoint.path) ?? [], checkpoint),
    });
    return { checkpoint, decision };
  });
}

/** Whether the newest position was written by a session that the checkpoints do not know. */
function hasMissedWriter(cached: readonly Pick<Checkpoint, "mirrored">[], files: Topic["files"]): boolean {
  if (files.size === 0) return false;
  const { writer } = files.values().reduce((newest, one) => (one.serial > newest.serial ? one : newest));
  return !cached.some(({ mirrored }) => mirrored?.[writer] !== undefined);
}

/** What is known about a checkpoint that has no position in the topic. */
interface MissingPositionFacts {
  readonly identity: string;
  /** The highest serial in the topic; 0 if the topic is empty. */
  readonly topicSerial: number;
  readonly head: Stamp | undefined;
  /** The newest position was written by a session that the checkpoints do not know. */
  readonly isCacheStale: boolean;
  /** The topic has this checkpoint's key, but the value cannot be decoded. */
  readonly isUnreadable: boolean;
  readonly isAtItsPath: () => boolean;
  /** The file has another name in its folder, and still has the seen bytes. */
  readonly isRenamed: () => boolean;
  /** The file may be the `copytruncate` copy of a position's stream. The search for that copy finds it again. */
  readonly mayBeCopy: () => boolean;
}

/** Decides what happens to a checkpoint that is not provisional. */
function decideEstablished(checkpoint: Checkpoint, facts: MissingPositionFacts): MergeDecision {
  const { identity, topicSerial, isCacheStale } = facts;
  // The position was corrupted, not deleted.
  if (facts.isUnreadable) return "vanished";
  if (checkpoint.committed?.identity !== identity) {
    if (!isBehindHead(checkpoint, facts)) return "kept";
    // A position stays as long as its file does, so the head's writer has never found this file, or gave it another id.
    if (facts.isRenamed() && !facts.mayBeCopy()) return "kept";
    // The file was shipped and removed, its content has another id, or the next scan finds it.
    return "forgotten";
  }
  // Nothing was written after the position, so no session can have deleted it.
  if (checkpoint.committed.serial >= topicSerial) return "vanished";
  // A later session deleted the position, or the last one did when the file disappeared.
  if (isCacheStale || isDetached(checkpoint) || !facts.isAtItsPath()) return "forgotten";
  // The file still exists, and would be shipped again without its checkpoint.
  return "vanished";
}

type TopicHead = Pick<MissingPositionFacts, "identity" | "head">;

/** Whether a head was committed after the checkpoint was saved. False if no session of this identity has mirrored it. */
function isBehindHead(checkpoint: Checkpoint, { identity, head }: TopicHead): boolean {
  if (head === undefined || !wasMirrored(checkpoint, identity)) return false;
  return (checkpoint.mirrored?.[head.writer] ?? -1) < head.serial;
}

/** Whether a session created the checkpoint and committed nothing of it. No other session can have removed it. */
function isUncommitted(checkpoint: Checkpoint, topic: TopicHead): boolean {
  if (checkpoint.committed !== undefined || checkpoint.account.acked > 0) return false;
  return wasMirrored(checkpoint, topic.identity) && !isBehindHead(checkpoint, topic);
}

function wasMirrored({ mirrored = {} }: Checkpoint, identity: string): boolean {
  return Object.keys(mirrored).some((writer) => writer.startsWith(keyPrefixOf(identity)));
}

/** What is known about a provisional checkpoint: one that was created without knowing what another run has committed. */
interface ProvisionalFacts {
  /** Undefined unless only this agent has the stream's bytes. */
  readonly custody: Custody | undefined;
  /** A position leads the next scan to this file, and that scan ships or reports its bytes. */
  readonly isFollowed: boolean;
  /** No position of its path can be of this stream. */
  readonly isOtherStream: boolean;
  /** No position of its path was written to later. An older stream may have been shipped, and its position deleted. */
  readonly isNewest: boolean;
  readonly hasLeftItsPath: () => boolean;
  /** The glob matches a file that may be the `copytruncate` copy of another path's position. */
  readonly mayBeCopy: () => boolean;
  /** A search has found the file under a rotated name, and it is still there for the search from the positions. */
  readonly isFoundAgain: () => boolean;
  readonly topicHasPositions: boolean;
}

/**
 * Decides what happens to a provisional checkpoint. The other run may have shipped its stream under another id, so the next scan
 * starts from the positions. The checkpoint stays only if that scan would not find the stream again.
 */
function decideProvisional(facts: ProvisionalFacts): MergeDecision {
  const { custody, isFollowed, isOtherStream, isNewest, hasLeftItsPath, isFoundAgain, topicHasPositions } =
    facts;
  if (custody?.kind === "handed over") return "forgotten";
  if (custody?.kind === "held") return isNewest ? "confirmed" : "possibly lost";
  // The other run has no file that this could be.
  if (!topicHasPositions) return "confirmed";
  if (isFollowed || isFoundAgain() || !hasLeftItsPath()) return "forgotten";
  // Only this checkpoint knows the file's size, and that it was at the path.
  return isOtherStream && isNewest && !facts.mayBeCopy() ? "confirmed" : "possibly lost";
}

/** What the facts about all provisional checkpoints are derived from. */
interface Evidence {
  readonly positionsByPath: ReadonlyMap<string, readonly SharedCheckpoint[]>;
  readonly provisionalByPath: ReadonlyMap<string, readonly Checkpoint[]>;
  readonly custodies: ReadonlyMap<Checkpoint, Custody>;
  readonly isRenamed: (checkpoint: Checkpoint) => boolean;
}

/** Decides about a provisional checkpoint, by the positions of its path. */
function compareWithPositions(checkpoint: Checkpoint, evidence: Evidence): Decided {
  const { positionsByPath, provisionalByPath, custodies, isRenamed } = evidence;
  const positions = positionsByPath.get(checkpoint.path) ?? [];
  const custody = custodies.get(checkpoint);
  const isPredecessor = (position: SharedCheckpoint) =>
    beganAfter(checkpoint, position, provisionalByPath.get(checkpoint.path) ?? []);
  const decision = decideProvisional({
    custody,
    isFollowed: positions.some((position) => follows(position, checkpoint)),
    isOtherStream: positions.every(
      (position) => isOtherStream(position, checkpoint) || isPredecessor(position),
    ),
    isNewest: positions.every((position) => !isWrittenLater(position, checkpoint)),
    hasLeftItsPath: () => hasLeftItsPath(checkpoint),
    mayBeCopy: () =>
      positionsByPath
        .values()
        .some((ofPath) => ofPath.some((position) => mayBeMatchedCopyOf(position, checkpoint))),
    isFoundAgain: () => !wasAtPath(checkpoint) && isRenamed(checkpoint),
    topicHasPositions: positionsByPath.size > 0,
  });
  const decided = { checkpoint, decision, custody };
  if (decision === "confirmed") return decided;
  const same = positions.find((position) => mayBeSameStream(position, checkpoint));
  if (same === undefined || isWrittenLater(same, checkpoint) || isPredecessor(same)) return decided;
  return { ...decided, seenSize: { id: same.id, size: checkpoint.seen } };
}

function isWrittenLater({ writtenAtMs = 0 }: SharedCheckpoint, other: Checkpoint): boolean {
  return other.writtenAtMs !== undefined && writtenAtMs > other.writtenAtMs;
}
