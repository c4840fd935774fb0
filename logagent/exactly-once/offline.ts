// An exactly-once entry does not wait for Kafka to open its files, or an outage would lose every file that rotation
// deletes. It runs *offline*: on its local checkpoints, with a sink that accepts nothing. What it finds is provisional,
// because the checkpoints may be stale or lost. So checkpoints get a stamp, and the next merge confirms or discards them.

import { rejectWhenAborted } from "../../base/async/abort.ts";
import type { TransactionalSink } from "../outputs/output.ts";
import { OFFLINE_STAMP } from "../state/checkpoints/checkpoint.ts";
import type { CheckpointStore } from "../state/checkpoints/checkpoint-store.ts";
import type { TaskSession } from "./session-task.ts";

/** Stands in for a session. Nothing is ever in flight, so its tasks need not drain. */
export function offlineSession(sink: Pick<TransactionalSink, "topic">): TaskSession {
  return {
    sink: {
      deliver: (_, options) => rejectWhenAborted(options),
      topic: (name) => sink.topic(name),
    },
    ended: AbortSignal.abort(),
  };
}

/** Returns an `onChange` that stamps the checkpoints that offline tasks create or change, unless at-least-once delivery made them. */
export function offlineStamper(
  checkpoints: CheckpointStore,
  isExactlyOnce: (entryPath: string) => boolean | undefined,
): NonNullable<CheckpointStore["onChange"]> {
  const known = new WeakSet(checkpoints.all());
  return (changed) => {
    if (typeof changed === "string") return;
    if (isExactlyOnce(changed.entry) !== true) known.add(changed);
    else if (changed.mirrored !== undefined || !known.has(changed))
      changed.mirrored = { ...changed.mirrored, ...OFFLINE_STAMP };
  };
}
