import { type Problem, problem } from "../../../conf/diagnostics/problems.ts";
import type { FileProgress, RotatedFile } from "../../../conf/fleet/tasks-query.ts";
import { binaryFileNotes } from "../../files/system-binaries.ts";
import { topicProblems } from "../../outputs/output.ts";
import type { Checkpoint } from "../../state/checkpoints/checkpoint.ts";
import type { TaskState, TaskStatus } from "../task.ts";
import { isWatchedByName } from "./stream/stream.ts";
import type { TailSource } from "./tail-source.ts";
import type { SourceContext } from "./task/context.ts";
import { metadataWaitProblems } from "./task/missing-metadata.ts";
import type { Streams } from "./task/streams.ts";

/** A path is reported as missing only after this long, because rotation briefly leaves no file. */
export const MISSING_AFTER_MS = 60_000;

/** A shorter wait for another file is part of every rotation. */
export const WAIT_SHOWN_MS = 30_000;

/** How many waiting topics are listed individually. */
const REASONS_SHOWN_MAX = 3;

export function tailStatus(
  state: "starting" | "running" | "stopped",
  context: SourceContext,
  source: TailSource,
): TaskStatus {
  const { entry, deps, totals } = context;
  const { streams, shipping, openFiles } = source;
  const topics = shipping.topicTurns.names;
  const waiting = topicProblems(deps.sink, topics);
  // Every file needs the topics of all routes.
  const isBlocked = waiting.length > 0 && (waiting.length === topics.length || entry.routes !== undefined);
  const { closedFiles: closedLogs, waitingFiles, firstAtRisk, ...backlog } = backlogOf(streams);
  const closedFiles = closedLogs + source.archivesAtRest;
  const problems = [
    ...context.problems.list(),
    ...(firstAtRisk
      ? [problem("deleted-files-at-risk", { ...firstAtRisk, bytes: backlog.unbufferedBytes })]
      : []),
    ...deps.registry.lateWrites
      .writtenPaths(entry.path)
      .map((written) => problem("deleted-file-in-use", written)),
    ...(context.metadata?.problems ?? []),
    ...metadataWaitProblems(streams),
    ...descriptorProblem(waitingFiles, context),
    // Every file waits while its topic does.
    ...(waiting.length === 0 ? waitProblems(streams) : []),
    ...shipping.scheduler.problems,
  ];
  return {
    path: entry.path,
    topic: entry.topic,
    topics,
    state: state === "running" ? runningState(isBlocked, context, source) : state,
    problems: [...shortened(waiting), ...problems],
    ...(context.binaryPaths.size > 0 && { notes: binaryFileNotes(context.binaryPaths) }),
    ...shipping.throttle?.status,
    mode: source.isWatched ? "watched" : "polled",
    files: openFiles + closedFiles,
    openFiles,
    closedFiles,
    waitingFiles,
    ...totals,
    ...shipping.report.redactions.status,
    ...backlog,
  };
}

/** If the destination is unavailable, every topic reports the same problem. */
function shortened(reasons: readonly Problem[]): readonly Problem[] {
  const more = reasons.length - REASONS_SHOWN_MAX;
  return more > 0
    ? [...reasons.slice(0, REASONS_SHOWN_MAX), problem("more-topics-waiting", { count: more })]
    : reasons;
}

function runningState(isWaiting: boolean, context: SourceContext, source: TailSource): TaskState {
  if (isWaiting) return "waiting";
  const sinceMs = source.withoutFilesSinceMs;
  if (sinceMs === undefined) return "running";
  const nowMs = context.deps.clock.monotonicMs();
  return nowMs - sinceMs >= MISSING_AFTER_MS ? "waiting for file" : "running";
}

function descriptorProblem(waiting: number, { deps }: SourceContext): readonly Problem[] {
  // Files also wait for acknowledgments and for older streams, which has nothing to do with the limit.
  if (waiting === 0 || deps.registry.descriptors.hasRoomFor(waiting)) return [];
  const { limit, limitMax } = deps.registry.descriptors;
  return [problem("open-files-limit", { waiting, limit, isSystemLimit: limit < limitMax })];
}

/** Counts in one pass, because a task may have 100,000 streams. */
function backlogOf({ files, draining, all, context }: Streams) {
  const nowMs = context.deps.clock.monotonicMs();
  const { buffer } = context.deps.registry;
  let [closedFiles, waitingFiles, bytesBehind, heldDeletedBytes] = [0, 0, 0, 0];
  let [bufferedBytes, unbufferedBytes] = [0, 0];
  let firstAtRisk: { readonly path: string; readonly reason: string } | undefined;
  let oldestReadAtMs = nowMs;
  for (const stream of all) {
    const { checkpoint, cursor, state } = stream;
    closedFiles += Number(isWatchedByName(stream));
    waitingFiles += Number(state === "queued");
    const file = stream.isOpen ? files.get(stream) : undefined;
    if (checkpoint === undefined || (file === undefined && state !== "queued" && !draining.has(stream)))
      continue;
    bytesBehind += Math.max(0, (file?.size ?? checkpoint.seen) - (cursor?.acks.ackedTo ?? checkpoint.offset));
    heldDeletedBytes += file?.heldDeletedBytes ?? 0;
    bufferedBytes += buffer.copies.diskBytesOf(checkpoint);
    const risk = file && buffer.riskOf(file);
    unbufferedBytes += risk?.bytes ?? 0;
    firstAtRisk ??= risk && { path: checkpoint.path, reason: risk.reason };
    oldestReadAtMs = Math.min(oldestReadAtMs, cursor?.acks.oldestReadAtMs ?? stream.offeredAtMs ?? nowMs);
  }
  const oldestUnackedAgeMs = Math.round(nowMs - oldestReadAtMs);
  const deleted = { heldDeletedBytes, bufferedBytes, unbufferedBytes, firstAtRisk };
  return { closedFiles, waitingFiles, bytesBehind, oldestUnackedAgeMs, ...deleted };
}

/** The progress of the active files, and of rotated files that have bytes left to ship. */
export function progressOf({ files, all }: Streams): FileProgress[] {
  return [...all].flatMap((stream) => {
    const file = files.get(stream);
    const { checkpoint } = stream;
    if (checkpoint === undefined || stream.location === "done") return [];
    const { path, offset } = checkpoint;
    const size = Math.max(offset, file?.size ?? checkpoint.seen);
    return stream.isActive || offset < size ? [{ path, size, offset, isRotated: !stream.isActive }] : [];
  });
}

/** The fully shipped rotated files, newest first, including those of earlier runs. */
export function rotatedOf({ all, context }: Streams): RotatedFile[] {
  const active = new Set(
    all.flatMap(({ isActive, checkpoint }) => (isActive && checkpoint ? [checkpoint] : [])),
  );
  const activePaths = new Set([...active].map(({ path }) => path));
  // A file that was only deleted has no successor.
  const hasLeft = ({ path, leftAtMs, presence }: Checkpoint) =>
    activePaths.has(path) || (leftAtMs !== undefined && presence === "present");
  return [...context.deps.checkpoints.ofEntry(context.entry.path)]
    .filter((one) => !active.has(one) && hasLeft(one) && one.offset >= one.seen && one.account.acked > 0)
    .sort((a, b) => (b.writtenAtMs ?? b.seenAtMs) - (a.writtenAtMs ?? a.seenAtMs))
    .map(({ path, account, writtenAtMs }) => ({ path, bytesShipped: account.acked, writtenAtMs }));
}

/** Reports the first file that has waited too long for an older one. */
function waitProblems({ files, series, context }: Streams): readonly Problem[] {
  const nowMs = context.deps.clock.monotonicMs();
  for (const [stream, file] of files) {
    if (!file.hasUnread || stream.shipment !== undefined) continue;
    if (nowMs - Math.max(stream.sinceMs, file.cursor.caughtUpAtMs) < WAIT_SHOWN_MS) continue;
    if (context.settings.lacksMetadata(file.checkpoint)) continue;
    const path = stream.logPath;
    if (series.isWaiting(file))
      return [problem("waiting-for-older-file", { path, older: series.before(file)?.stream.logPath })];
    if (!stream.path.mayRead(stream, nowMs))
      return [problem("waiting-for-older-file", { path, older: undefined })];
  }
  return [];
}
