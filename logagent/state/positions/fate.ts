import { keyPrefixOf } from "../../outputs/transactional-port.ts";
import { type CheckpointRecord, isParted } from "../checkpoints/record.ts";
import type { Stamp } from "./format.ts";

/** What is known about a record whose position is not in the topic. */
export interface Circumstances {
  readonly identity: string;
  /** The mode of its entry. Undefined: the config has no such entry. */
  readonly isExactlyOnce: boolean | undefined;
  /** The highest serial in the topic; 0: it has no value. */
  readonly topicSerial: number;
  /** Undefined: the topic has none. */
  readonly head: Stamp | undefined;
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
  // Nothing of it is known to be committed. A later head has either shipped and removed it, or has another id for its content.
  if (record.committed?.identity !== identity) return isBehindHead(record, known) ? "forgotten" : "kept";
  // Nothing was written after it.
  if (record.committed.serial >= topicSerial) return "vanished";
  // A later writer has deleted the position, or the last one did so when the file went.
  if (isCacheStale || isParted(record) || !known.isAtItsPath()) return "forgotten";
  // The file is still there, and would ship again without its record.
  return "vanished";
}

/** Was a head committed after the record was saved? The topic has no say about a record that no session of its identity knew. */
function isBehindHead({ mirrored = {} }: CheckpointRecord, { identity, head }: Circumstances): boolean {
  const wasKnown = Object.keys(mirrored).some((writer) => writer.startsWith(keyPrefixOf(identity)));
  return wasKnown && head !== undefined && (mirrored[head.writer] ?? -1) < head.serial;
}
