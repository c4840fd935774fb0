/**
 * Decides whether to keep or remove each local checkpoint that has no position in the positions topic. merge.ts carries the
 * decisions out. Removing a checkpoint can lose lines, and keeping one can ship lines twice.
 *
 * A checkpoint is *provisional* if it was created without knowing what another run of the agent has committed, so the topic
 * may have its stream under another ID. Any other checkpoint is *established*: a session has deleted its position, the position
 * was never committed, or the topic has lost it. ../state/README.md has the rules as tables.
 */

import type { Logger } from "../../base/log/logger.ts";
import { unambiguousActivePaths } from "../../base/patterns/rotated-names.ts";
import { isAtItsPath } from "../files/stat.ts";
import { wasAtPath } from "../inputs/file/public.ts";
import { keyPrefixOf } from "../outputs/output.ts";
import {
  type Checkpoint,
  isDetached,
  stableKeyOf,
  wasCreatedOffline,
} from "../state/checkpoints/checkpoint.ts";
import type { SharedCheckpoint } from "../state/checkpoints/checkpoint-codec.ts";
import type { CheckpointStore } from "../state/checkpoints/checkpoint-store.ts";
import { type Decoded, type FilePosition, hasSeenStamp, idOfKey, type Stamp } from "./format.ts";
import {
  beganAfter,
  type Custody,
  follows,
  type HeldFiles,
  handOverHeld,
  hasLeftItsPath,
  hasOtherBytes,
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

export type MergeDecision =
  | { readonly kind: "keep" }
  /** The agent reports `positions-vanished`: the topic has lost the position. */
  | { readonly kind: "keep-and-report" }
  /** The checkpoint was provisional, but no position is of its stream. `path` is that of its log. */
  | { readonly kind: "keep-and-ship-from-start"; readonly path: string }
  /** The stream's bytes are shipped, or the next scan finds them. */
  | { readonly kind: "remove" }
  /** The position `to` is of the same stream, and continues in the bytes that the agent holds for the checkpoint. */
  | { readonly kind: "remove-and-hand-over"; readonly to: SharedCheckpoint }
  /** The agent writes a loss record of unknown size. */
  | { readonly kind: "remove-and-report-loss" };

export interface Decided {
  readonly checkpoint: Checkpoint;
  readonly decision: MergeDecision;
  readonly seenBytes?: SeenBytes | undefined;
}

/** What a removed checkpoint has seen of the file whose position has this `id`. */
export interface SeenBytes extends Pick<Checkpoint, "id" | "fingerprint"> {
  readonly size: number;
}

/**
 * Returns a decision for each checkpoint without a position, and changes no checkpoint. It does change the disk buffer: it
 * removes copies that lack their start, and links others to their positions, because a decision depends on whether that succeeds.
 */
export function decideMissing(topic: Topic, options: MergeOptions): readonly Decided[] {
  const facts = topicFactsOf(topic, options);
  const missing = [...options.checkpoints.all()].filter(({ id }) => !topic.files.has(id));
  const provisional = new Set(missing.filter((one) => isCovered(one, options) && isProvisional(one, facts)));
  const positionsOfLog = (one: Checkpoint) => facts.positionsByPath.get(logPathOf(one, facts, options));
  const evidence: Evidence = {
    ...facts,
    provisionalByPath: Map.groupBy(provisional, ({ path }) => path),
    custodies: handOverHeld([...provisional], positionsOfLog, options.registry),
    isRenamed: renamedFileFinder(),
  };
  return missing.map((checkpoint): Decided => {
    if (!isCovered(checkpoint, options)) return { checkpoint, decision: { kind: "keep" } };
    if (!provisional.has(checkpoint))
      return { checkpoint, decision: decideEstablished(checkpoint, evidence) };
    const decision = decideProvisional(checkpoint, evidence, options);
    if (decision.kind === "keep-and-ship-from-start") return { checkpoint, decision };
    return { checkpoint, decision, seenBytes: seenBytesToPassOn(checkpoint, evidence) };
  });
}

interface TopicFacts extends Pick<Topic, "serial" | "isStale"> {
  readonly identity: string;
  /** The head record. A checkpoint that reflects it was saved after the head was committed. */
  readonly head: Stamp | undefined;
  /** The newest position was written by a session that the checkpoints do not know. */
  readonly hasUnknownWriter: boolean;
  /** The checkpoint IDs whose key is in the topic, but whose value cannot be decoded. */
  readonly unreadableIds: ReadonlySet<string | undefined>;
  /** The paths of the entries that some run has applied. */
  readonly appliedEntries: ReadonlySet<string>;
  readonly positionsByPath: ReadonlyMap<string, readonly SharedCheckpoint[]>;
  /** By {@link stableKeyOf}. A glob such as `app.log*` may have found a position's file under another path. */
  readonly positionsByFile: ReadonlyMap<string, readonly SharedCheckpoint[]>;
}

interface Evidence extends TopicFacts {
  readonly provisionalByPath: ReadonlyMap<string, readonly Checkpoint[]>;
  /** The provisional checkpoints whose bytes only this agent has, in an open deleted file or in the disk buffer. */
  readonly custodies: ReadonlyMap<Checkpoint, Custody>;
  /** Whether the file has another name in its folder, and still has the seen bytes. */
  readonly isRenamed: (checkpoint: Checkpoint) => boolean;
}

/** The topic does not cover files that ship at least once, or did until their entry was removed. */
function isCovered(checkpoint: Checkpoint, { ownerOf, isExactlyOnce }: MergeOptions): boolean {
  return isExactlyOnce(ownerOf(checkpoint)) ?? checkpoint.mirrored !== undefined;
}

function isProvisional(checkpoint: Checkpoint, topic: TopicFacts): boolean {
  if (!topic.isStale) return false;
  const isLogInTopic =
    topic.positionsByPath.has(checkpoint.path) || topic.appliedEntries.has(checkpoint.entry);
  if (!isLogInTopic) return false;
  // Neither an offline task nor a session that was fenced knows what another run has committed.
  if (wasCreatedOffline(checkpoint)) return true;
  return topic.hasUnknownWriter && isUncommitted(checkpoint, topic);
}

function decideEstablished(checkpoint: Checkpoint, evidence: Evidence): MergeDecision {
  const { committed } = checkpoint;
  // The position was corrupted, not deleted.
  if (evidence.unreadableIds.has(checkpoint.id)) return { kind: "keep-and-report" };

  if (committed?.identity !== evidence.identity) {
    // No commit is known, and no session has committed since the checkpoint was saved.
    if (!isBehindHead(checkpoint, evidence)) return { kind: "keep" };
    // A position stays as long as its file does, so the head's writer has never found this file, or gave it another ID.
    // A `copytruncate` copy needs no checkpoint, because the search from the original's position finds the copy again.
    const positions = evidence.positionsByPath.get(checkpoint.path) ?? [];
    if (evidence.isRenamed(checkpoint) && !mayBeCopyOf(positions, checkpoint)) return { kind: "keep" };
    // The file was shipped and removed, its content has another ID, or the next scan finds it.
    return { kind: "remove" };
  }

  // Nothing was written after the position, so no session can have deleted it.
  if (committed.serial >= evidence.serial) return { kind: "keep-and-report" };
  // A later session has deleted the position.
  if (evidence.hasUnknownWriter) return { kind: "remove" };
  // The last session deleted the position when the file disappeared.
  if (isDetached(checkpoint) || !isAtItsPath(checkpoint)) return { kind: "remove" };
  // The file still exists, and would be shipped again without its checkpoint.
  return { kind: "keep-and-report" };
}

/**
 * The other run may have shipped the stream under another ID, so the next scan starts from the positions. The checkpoint stays
 * only if that scan would not find the stream again.
 */
function decideProvisional(checkpoint: Checkpoint, evidence: Evidence, options: MergeOptions): MergeDecision {
  const positions = evidence.positionsByPath.get(checkpoint.path) ?? [];
  const ofFile = evidence.positionsByFile.get(stableKeyOf(checkpoint)) ?? [];
  const keep = { kind: "keep-and-ship-from-start", path: logPathOf(checkpoint, evidence, options) } as const;
  // A stream that is older than a position of its path may have been shipped, and its own position deleted.
  const isNewest = !positions.some((position) => isWrittenLater(position, checkpoint));

  // The other run has no file that could be this stream.
  if (evidence.positionsByPath.size === 0) return keep;

  const custody = evidence.custodies.get(checkpoint);
  if (custody?.kind === "handed over") return { kind: "remove-and-hand-over", to: custody.to };
  if (!wasAtPath(checkpoint) && evidence.isRenamed(checkpoint)) {
    // The next search finds this rotated file or archive again, and compares it with the positions of its log. Without those, it
    // looks back only a day. A held archive may be deleted first, so it stays unless a position may have its bytes.
    const isKept =
      positions.length === 0
        ? ofFile.length === 0
        : custody !== undefined && isNewest && positions.every((one) => hasOtherBytes(one, checkpoint));
    return isKept ? keep : { kind: "remove" };
  }
  // No scan finds bytes that only this agent holds.
  if (custody?.kind === "held") return isNewest ? keep : { kind: "remove-and-report-loss" };

  // The next scan finds the file from a position, or at its path.
  if (ofFile.some((position) => follows(position, checkpoint))) return { kind: "remove" };
  if (!hasLeftItsPath(checkpoint)) return { kind: "remove" };

  // Only this checkpoint knows the file's size, and that it was at the path. It stays unless that could ship lines twice.
  if (!isNewest) return { kind: "remove-and-report-loss" };
  if (mayHavePosition(checkpoint, evidence)) return { kind: "remove-and-report-loss" };
  return keep;
}

/** Usually the checkpoint's path. But without the positions, a glob such as `app.log*` has taken rotated files for logs of their own. */
function logPathOf(
  checkpoint: Checkpoint,
  { positionsByPath }: TopicFacts,
  { ownerOf }: MergeOptions,
): string {
  const { path, isCompressed } = checkpoint;
  if (isCompressed === true || positionsByPath.has(path)) return path;
  // `app-2027-01-08.log` may be a log of its own, and another entry has other rules.
  const isOfEntry = (position: SharedCheckpoint) => ownerOf(position) === ownerOf(checkpoint);
  const isOriginal = (log: string) =>
    path.startsWith(log) && positionsByPath.get(log)?.some(isOfEntry) === true;
  return unambiguousActivePaths(path).find(isOriginal) ?? path;
}

/** Whether a position with another ID may be of the checkpoint's stream. */
function mayHavePosition(checkpoint: Checkpoint, evidence: Evidence): boolean {
  const { positionsByPath } = evidence;
  const isRuledOut = (position: SharedCheckpoint) =>
    isOtherStream(position, checkpoint) || isPredecessor(position, checkpoint, evidence);
  const ofSamePath = positionsByPath.get(checkpoint.path) ?? [];
  if (!ofSamePath.every(isRuledOut)) return true;
  // A glob such as `app.log*` also matches the `copytruncate` copy of a stream whose position has another path.
  return positionsByPath
    .values()
    .some((ofPath) => ofPath.some((position) => mayBeMatchedCopyOf(position, checkpoint)));
}

/** A removed checkpoint may have seen more of a file than the file's position shows. */
function seenBytesToPassOn(checkpoint: Checkpoint, evidence: Evidence): SeenBytes | undefined {
  const position = evidence.positionsByPath
    .get(checkpoint.path)
    ?.find((one) => mayBeSameStream(one, checkpoint));
  if (position === undefined) return undefined;
  if (isWrittenLater(position, checkpoint)) return undefined;
  if (isPredecessor(position, checkpoint, evidence)) return undefined;
  return { id: position.id, size: checkpoint.seen, fingerprint: checkpoint.fingerprint };
}

/** Whether a truncation lies between the position's stream and the checkpoint's. */
function isPredecessor(position: SharedCheckpoint, checkpoint: Checkpoint, evidence: Evidence): boolean {
  return beganAfter(checkpoint, position, evidence.provisionalByPath.get(checkpoint.path) ?? []);
}

/** Whether the position's file has a later mtime than the checkpoint's. */
function isWrittenLater({ writtenAtMs = 0 }: SharedCheckpoint, checkpoint: Checkpoint): boolean {
  return checkpoint.writtenAtMs !== undefined && writtenAtMs > checkpoint.writtenAtMs;
}

/** Whether a session created the checkpoint and committed nothing of it. No other session can have removed it. */
function isUncommitted(checkpoint: Checkpoint, topic: TopicFacts): boolean {
  if (checkpoint.committed !== undefined || checkpoint.account.acked > 0) return false;
  return wasMirrored(checkpoint, topic.identity) && !isBehindHead(checkpoint, topic);
}

/** Whether a head was committed after the checkpoint was saved. False if no session of this identity has mirrored it. */
function isBehindHead(checkpoint: Checkpoint, { identity, head }: TopicFacts): boolean {
  return head !== undefined && wasMirrored(checkpoint, identity) && !hasSeenStamp(checkpoint, head);
}

function wasMirrored({ mirrored = {} }: Checkpoint, identity: string): boolean {
  return Object.keys(mirrored).some((writer) => writer.startsWith(keyPrefixOf(identity)));
}

function topicFactsOf(topic: Topic, { identity, checkpoints }: MergeOptions): TopicFacts {
  const { positions, files, serial, isStale } = topic;
  const unreadable = positions.filter(({ kind }) => kind === "unreadable");
  const shared = [...files.values()].map(({ checkpoint }) => checkpoint);
  return {
    identity,
    serial,
    isStale,
    head: positions.find((one) => one.kind === "head"),
    hasUnknownWriter: isNewestWriterUnknown(files, checkpoints),
    unreadableIds: new Set(unreadable.map(({ key }) => idOfKey(key))),
    appliedEntries: new Set(positions.flatMap((one) => (one.kind === "entry" ? one.path : []))),
    positionsByPath: Map.groupBy(shared, ({ path }) => path),
    positionsByFile: Map.groupBy(shared, stableKeyOf),
  };
}

function isNewestWriterUnknown(files: Topic["files"], checkpoints: CheckpointStore): boolean {
  if (files.size === 0) return false;
  const { writer } = files.values().reduce((newest, one) => (one.serial > newest.serial ? one : newest));
  const local = [...checkpoints.all(), ...checkpoints.tombstones.all()];
  return !local.some(({ mirrored }) => mirrored?.[writer] !== undefined);
}
