// An exactly-once entry does not wait for Kafka to open its files, or an outage would lose every file that rotation
// deletes. It runs *offline*: on its local checkpoints, with a sink that accepts nothing. What it finds is provisional,
// because the checkpoints may be stale or lost. So they get a stamp, and the next merge confirms or discards them.

import { rejectWhenAborted } from "../../../base/async/abort.ts";
import type { Logger } from "../../../base/log/logger.ts";
import { isAtItsPath } from "../../inputs/file/fs/stat.ts";
import { commitWithoutTask } from "../../inputs/file/registry/commit.ts";
import type { FileRegistry } from "../../inputs/file/registry/registry.ts";
import { neverAtPathMs } from "../../inputs/file/stream/blind-window.ts";
import type { TransactionalSink } from "../../outputs/output.ts";
import type { Checkpoint } from "../checkpoints/checkpoint.ts";
import type { CheckpointStore } from "../checkpoints/checkpoint-store.ts";
import type { SharedCheckpoint } from "./format.ts";
import type { TaskSession } from "./session-task.ts";

/** In `Checkpoint.mirrored`, beside the sessions. The name of a session always has a slash. */
export const OFFLINE_STAMP = { offline: 0 } as const;

/** Stands in for a session. Nothing is ever in flight, so its tasks need not drain. */
export function offlineSession(sink: Pick<TransactionalSink, "topic">): TaskSession {
  return {
    sink: { deliver: (_, options) => rejectWhenAborted(options), topic: (name) => sink.topic(name) },
    ended: AbortSignal.abort(),
  };
}

/** Returns an `onChange` that stamps what offline tasks create or change. One that at-least-once delivery made stays as it is. */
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

export function wasChangedOffline({ mirrored }: Checkpoint): boolean {
  return mirrored?.offline !== undefined;
}

/** Whether no session has known the checkpoint, and nothing was shipped under its id. */
function wasCreatedOffline(checkpoint: Checkpoint): boolean {
  const { mirrored = {}, account } = checkpoint;
  return wasChangedOffline(checkpoint) && Object.keys(mirrored).length === 1 && account.acked === 0;
}

export interface StaleDeps {
  readonly checkpoints: CheckpointStore;
  readonly registry: Pick<FileRegistry, "heldStreamOf" | "buffer">;
  readonly logger: Logger;
  /** The checkpoints in the topic. */
  readonly committed: readonly SharedCheckpoint[];
  /** The entries that the topic knows. */
  readonly applied: ReadonlySet<string>;
}

/**
 * Call this before a merge if another run has committed since the local checkpoints were saved. That run may have shipped
 * what offline tasks took for new, so their checkpoints are dropped, and the next scan starts from the positions. One stays
 * only if no scan would find its stream again.
 */
export function discardStale(deps: StaleDeps): void {
  const { checkpoints, registry, committed, applied } = deps;
  const byPath = Map.groupBy(committed, ({ path }) => path);
  for (const checkpoint of [...checkpoints.all()].filter(wasCreatedOffline)) {
    const ofPath = byPath.get(checkpoint.path) ?? [];
    if (ofPath.length === 0 && !applied.has(checkpoint.entry)) continue;
    const held = registry.heldStreamOf(checkpoint, ofPath);
    if (typeof held === "object") registry.buffer.share(checkpoint, held.id);
    const isNewer = ofPath.every(
      ({ writtenAtMs = 0 }) => writtenAtMs <= (checkpoint.writtenAtMs ?? Number.POSITIVE_INFINITY),
    );
    const isOnlyTrace = ofPath.length === 0 ? !isAtItsPath(checkpoint) : held === "other" && isNewer;
    // Other files may have been at the path before it.
    const unwatched = { kind: "unwatched", sinceMs: neverAtPathMs(checkpoint) } as const;
    commitWithoutTask(deps, checkpoint, isOnlyTrace ? unwatched : { kind: "forgotten" });
    // `from: end` has skipped its start, although the entry was not new.
    if (isOnlyTrace && checkpoint.offset > 0)
      commitWithoutTask(deps, checkpoint, { kind: "streamsMissed", reason: "gone while nobody held it" });
  }
}
