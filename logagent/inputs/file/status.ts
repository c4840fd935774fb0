import { type Problem, problem } from "../../../conf/diagnostics/problems.ts";
import type { TaskState, TaskStatus } from "../../runtime/task.ts";
import type { TailSource } from "./tail-source.ts";
import type { SourceContext } from "./task/context.ts";

/** A path is reported as missing only after this long, because rotation briefly leaves no file. */
export const MISSING_AFTER_MS = 60_000;

/** How many waiting topics are listed individually. */
const REASONS_SHOWN_MAX = 3;

export function tailStatus(
  state: "starting" | "running" | "stopped",
  context: SourceContext,
  source: TailSource,
): TaskStatus {
  const { entry, deps, totals } = context;
  const topics = source.topics;
  const waiting = topics.flatMap((name) => {
    const topic = deps.sink.topic(name);
    return topic.kind === "waiting" ? [topic.problem] : [];
  });
  const waitingFiles = source.waitingFiles;
  const problems = [
    ...context.problems.list(),
    ...descriptorProblem(waitingFiles, context),
    // Every file waits while its topic does.
    ...(waiting.length === 0 ? source.waitProblems : []),
    ...source.cpuProblems,
  ];
  const { bytesRead, bytesAcked, linesAcked, bytesLost, lossesUnknown, copyTruncations } = totals;
  const { linesRejected, linesCut, linesTruncated, bytesTruncated, linesDropped } = totals;
  return {
    path: entry.path,
    topic: entry.topic,
    topics,
    state:
      state === "running"
        ? runningState(waiting.length > 0 && waiting.length === topics.length, context, source)
        : state,
    problems: [...shortened(waiting), ...problems],
    ...(source.isHeldByRate && { isHeldByRate: true }),
    files: source.openFiles + source.closedFiles,
    openFiles: source.openFiles,
    closedFiles: source.closedFiles,
    waitingFiles,
    bytesRead,
    bytesAcked,
    linesAcked,
    bytesLost,
    lossesUnknown,
    copyTruncations,
    linesRejected,
    linesCut,
    linesTruncated,
    bytesTruncated,
    linesDropped,
    ...source.backlog,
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
