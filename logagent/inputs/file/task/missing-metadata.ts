// The lines that stay on the host because the metadata that decides about them is unknown.
import { type Problem, problem } from "../../../../conf/diagnostics/problems.ts";
import type { OpenFile } from "../registry/open-file.ts";
import type { Streams } from "./streams.ts";

/** How long a task keeps such lines once their log is deleted. */
const METADATA_WAIT_MS = 24 * 3600 * 1000;

/** Reports the waiting lines. The metadata source reports the cause. */
export function metadataWaitProblems({ all, context }: Streams): readonly Problem[] {
  if (context.metadata?.decidesRules !== true) return [];
  const waiting = [...all]
    .flatMap(({ checkpoint }) => checkpoint ?? [])
    .filter(
      (checkpoint) => checkpoint.seen > checkpoint.offset && context.settings.lacksMetadata(checkpoint),
    );
  const [first] = waiting;
  if (first === undefined) return [];
  const bytes = waiting.reduce((sum, { seen, offset }) => sum + seen - offset, 0);
  const pod = context.settings.incompleteMetadataOf(first)?.unknownPod?.logId;
  return [
    problem("waiting-for-metadata", {
      path: first.path,
      files: waiting.length,
      bytes,
      ...(pod !== undefined && { pod }),
    }),
  ];
}

/** Whether a file that lacks its metadata has waited long enough. While its log exists, the pod may still be listed. */
export function hasMetadataWaitExpired(
  { stream, cursor, checkpoint }: OpenFile,
  streams: Streams,
  nowMs: number,
): boolean {
  if (!cursor.acks.isSettled || stream.path.streams.some(({ isActive }) => isActive)) return false;
  const isDiscarded =
    streams.context.settings.incompleteMetadataOf(checkpoint)?.unknownPod?.action === "discard";
  return streams.filesAt(stream.logPath).every((file) => {
    const sinceMs = Math.max(file.openedAtMs, file.stream.movedAtMs ?? nowMs);
    return file.isNameless && (isDiscarded || nowMs - sinceMs >= METADATA_WAIT_MS);
  });
}

/** Closes a file that has no shipment, and reports its unshipped lines as lost. */
export function giveUpOnMetadata(file: OpenFile, streams: Streams): void {
  const { registry } = streams.context.deps;
  const { checkpoint } = file;
  streams.close(file);
  streams.dispatch(checkpoint, { kind: "metadataExpired" });
  registry.release(file, checkpoint);
  // The next search would otherwise resume in the copy.
  registry.buffer.copies.remove(checkpoint);
}
