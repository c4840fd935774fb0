import { type CheckpointRecord, isDone, isParted } from "../checkpoint/record.ts";

/** What is known about a record whose position is not in the topic. */
export interface Circumstances {
  readonly identity: string;
  /** The mode of its entry. Undefined: the config has no such entry. */
  readonly isExactlyOnce: boolean | undefined;
  /** The highest serial in the topic; 0: it has no value. */
  readonly topicSerial: number;
  /** A session of which the checkpoints know nothing has written the newest position. */
  readonly isCacheStale: boolean;
  /** The topic has a key of this record with a value that cannot be read. */
  readonly isUnreadable: boolean;
  readonly isAtItsPath: () => boolean;
}

/** `vanished`: the record is kept, and the agent says that the topic has lost its position. */
export type Fate = "kept" | "forgotten" | "vanished";

/** Decides on a record whose position is not in the topic. */
export function fateOf(record: CheckpointRecord, known: Circumstances): Fate {
  const { identity, isExactlyOnce, topicSerial, isCacheStale } = known;
  // The topic has no say about a file that ships at least once, or did so until its entry was removed.
  if (!(isExactlyOnce ?? record.mirrored !== undefined)) return "kept";
  // Nobody has deleted the position.
  if (known.isUnreadable) return "vanished";
  // Nothing of it is known to be committed. A later writer may have shipped the same content under another id.
  if (record.committed?.identity !== identity)
    return isCacheStale && record.offset === 0 ? "forgotten" : "kept";
  // Nothing was written after it. The last transaction may have deleted the position of a finished file.
  if (record.committed.serial >= topicSerial) return topicSerial > 0 && isDone(record) ? "kept" : "vanished";
  // A later writer has deleted the position, or the last one did so when the file went.
  if (isCacheStale || isParted(record) || !known.isAtItsPath()) return "forgotten";
  // The file is still there, and would ship again without its record.
  return "vanished";
}
