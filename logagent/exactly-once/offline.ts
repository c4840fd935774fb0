// An exactly-once entry does not wait for Kafka to open its files, or an outage would lose every file that rotation
// deletes. It runs *offline*: on its local checkpoints, with a sink that accepts nothing. What it finds is provisional,
// because the checkpoints may be stale or lost. So checkpoints get a stamp, and the next merge confirms or discards them.

import { fstatSync } from "node:fs";
import { rejectWhenAborted } from "../../base/async/abort.ts";
import { unlessSystemError } from "../../base/errors.ts";
import type { Logger } from "../../base/log/logger.ts";
import { contentOf } from "../files/hash.ts";
import { isAtItsPath, statOf } from "../files/stat.ts";
import {
  acknowledgedPart,
  commitWithoutTask,
  continues,
  type FileRegistry,
  neverAtPathMs,
  type StreamEvent,
} from "../inputs/file/public.ts";
import type { TransactionalSink } from "../outputs/output.ts";
import {
  type Checkpoint,
  hasSeenPastHeader,
  isDetached,
  isDone,
  OFFLINE_STAMP,
  stableKeyOf,
  wasCreatedOffline,
} from "../state/checkpoints/checkpoint.ts";
import type { SharedCheckpoint } from "../state/checkpoints/checkpoint-codec.ts";
import type { CheckpointStore } from "../state/checkpoints/checkpoint-store.ts";
import type { TaskSession } from "./session-task.ts";

/** Stands in for a session. Nothing is ever in flight, so its tasks need not drain. */
export function offlineSession(sink: Pick<TransactionalSink, "topic">): TaskSession {
  return {
    sink: { deliver: (_, options) => rejectWhenAborted(options), topic: (name) => sink.topic(name) },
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

export interface StaleDeps {
  readonly checkpoints: CheckpointStore;
  readonly registry: Pick<FileRegistry, "forEachHeld" | "buffer">;
  readonly logger: Logger;
  /** The checkpoints in the topic. */
  readonly committed: readonly SharedCheckpoint[];
  /** The entries that the topic knows. */
  readonly applied: ReadonlySet<string>;
}

/**
 * Call this before a merge if another run has committed since the local checkpoints were saved. That run may have shipped
 * what offline tasks took for new, so their checkpoints are dropped, and the next scan starts from the positions. A
 * checkpoint stays only if no scan would find its stream again.
 */
export function discardStale(deps: StaleDeps): void {
  const { checkpoints, registry, committed, applied } = deps;
  const { copies } = registry.buffer;
  const byPath = Map.groupBy(committed, ({ path }) => path);
  const doubtful = [...checkpoints.all()].filter(
    (one) => wasCreatedOffline(one) && (byPath.has(one.path) || applied.has(one.entry)),
  );
  const held = new Set<Checkpoint>();
  const handedOver = new Set<Checkpoint>();
  const continued = new Set<SharedCheckpoint>();
  // Oldest first, because a position continues in only one stream.
  registry.forEachHeld(doubtful, (checkpoint, fd) => {
    // The deleted file itself still has the start that its copy lacks.
    if (checkpoint.offset > 0 && fstatSync(fd).nlink === 0) copies.remove(checkpoint);
    const same = byPath
      .get(checkpoint.path)
      ?.find((one) => !continued.has(one) && isSameStream(one, checkpoint, fd));
    const hasRest =
      same !== undefined && (checkpoint.offset <= same.offset || copies.endOf(checkpoint) === 0);
    const isShared = hasRest && copies.share(checkpoint, same);
    if (isShared) continued.add(same);
    (isShared ? handedOver : held).add(checkpoint);
  });
  for (const checkpoint of doubtful) {
    const dispatch = (event: StreamEvent) => commitWithoutTask(deps, checkpoint, event);
    const reportLoss = () => dispatch({ kind: "streamsMissed", reason: "gone while nobody held it" });
    const ofPath = byPath.get(checkpoint.path) ?? [];
    // An older stream may have been shipped, and its position deleted.
    const isNewest = ofPath.every(
      ({ writtenAtMs = 0 }) => writtenAtMs <= (checkpoint.writtenAtMs ?? writtenAtMs),
    );
    const hasLeft = hasLeftItsPath(checkpoint);
    if (!(held.has(checkpoint) ? isNewest : (hasLeft && ofPath.length === 0) || committed.length === 0)) {
      if (hasLeft && !handedOver.has(checkpoint)) reportLoss();
      dispatch({ kind: "forgotten" });
      continue;
    }
    // Other files may have been at the path before this file.
    dispatch({ kind: "unwatched", sinceMs: neverAtPathMs(checkpoint) });
    // `from: end` has skipped the file's start, although the entry was not new.
    if (checkpoint.offset === 0) continue;
    if (copies.endOf(checkpoint) === 0) dispatch({ kind: "rewound" });
    else reportLoss();
  }
}

/** Whether a scan of the checkpoint's path would no longer find the bytes that were seen. */
function hasLeftItsPath(checkpoint: Checkpoint): boolean {
  return (
    isDetached(checkpoint) ||
    !isAtItsPath(checkpoint) ||
    (statOf(checkpoint.path)?.size ?? 0) < checkpoint.seen
  );
}

/** Whether a position belongs to the stream in `fd`. A header that every file of the log starts with is no evidence. */
function isSameStream(position: SharedCheckpoint, held: Checkpoint, fd: number): boolean {
  const isSameFile = position.birthtimeNs !== 0n && stableKeyOf(position) === stableKeyOf(held);
  const mayHaveMore = !isDone(position) || held.seen <= position.seen;
  if (position.fingerprint.length === 0 || !(isSameFile || (hasSeenPastHeader(position) && mayHaveMore)))
    return false;
  return unlessSystemError(() => continues(acknowledgedPart(position), contentOf(fd))) === true;
}
