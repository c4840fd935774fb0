import { keyPrefixOf } from "../../outputs/transactional-port.ts";
import { type Checkpoint, isDetached } from "../checkpoints/checkpoint.ts";
import type { Stamp } from "./format.ts";

/** What is known about a checkpoint that has no position in the topic. */
export interface MissingPositionFacts {
  readonly identity: string;
  /** Undefined if its entry is not in the config. */
  readonly isExactlyOnce: boolean | undefined;
  /** The highest serial in the topic; 0 if it is empty. */
  readonly topicSerial: number;
  readonly head: Stamp | undefined;
  /** The newest position was written by a session that the checkpoints do not know. */
  readonly isCacheStale: boolean;
  /** The topic has this checkpoint's key, but the value cannot be decoded. */
  readonly isUnreadable: boolean;
  readonly isAtItsPath: () => boolean;
}

/** "vanished": the checkpoint is kept, and the agent reports that the topic has lost its position. */
export type MergeDecision = "kept" | "forgotten" | "vanished";

/** Decides what happens to a checkpoint that has no position in the topic. */
export function decideMissing(checkpoint: Checkpoint, facts: MissingPositionFacts): MergeDecision {
  const { identity, isExactlyOnce, topicSerial, isCacheStale } = facts;
  // The topic does not cover files that ship at least once, or did until their entry was removed.
  if (!(isExactlyOnce ?? checkpoint.mirrored !== undefined)) return "kept";
  // The position was corrupted, not deleted.
  if (facts.isUnreadable) return "vanished";
  // Never known to be committed. A later head means it was shipped and removed, or its content has another id.
  if (checkpoint.committed?.identity !== identity)
    return isBehindHead(checkpoint, facts) ? "forgotten" : "kept";
  // Nothing was written after it, so no session can have deleted it.
  if (checkpoint.committed.serial >= topicSerial) return "vanished";
  // A later session deleted the position, or the last one did when the file disappeared.
  if (isCacheStale || isDetached(checkpoint) || !facts.isAtItsPath()) return "forgotten";
  // The file still exists, and would be shipped again without its checkpoint.
  return "vanished";
}

/** Whether a head was committed after the checkpoint was saved. False if no session of this identity has mirrored it. */
function isBehindHead({ mirrored = {} }: Checkpoint, { identity, head }: MissingPositionFacts): boolean {
  const wasKnown = Object.keys(mirrored).some((writer) => writer.startsWith(keyPrefixOf(identity)));
  return wasKnown && head !== undefined && (mirrored[head.writer] ?? -1) < head.serial;
}
