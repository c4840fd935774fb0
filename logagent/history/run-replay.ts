import { CodedError, errorCode, errorMessage } from "../../base/errors.ts";
import { someOf } from "../../base/text/format.ts";
import type { PlannedFile, ResultOf } from "../../conf/fleet/history-query.ts";
import { REPLAY_FILES_MAX, type ReplayProgress, type Selection } from "../../conf/fleet/replay.ts";
import type { SinkRuntime } from "../runtime/sink-runtime.ts";
import { type Findings, rangeSources, timeSources } from "./replay-sources.ts";
import { startingEntries } from "./scope.ts";
import { type Sending, sendSource } from "./send-source.ts";

const WAIT_MS = 250;
/** How often a replay starts over from its cursor, because a file or an entry changed under it. */
const RESTARTS_MAX = 20;
const INEXACT = "the agent cannot tell exactly which lines it has withheld, so it may have sent others again";

/** What a replay would send. Throws CodedError "ETOOMANY". */
export async function planReplay(
  runtime: SinkRuntime,
  selection: Selection & { readonly topic?: string | undefined },
  { signal, missingTopics }: Pick<Sending, "signal" | "missingTopics">,
): Promise<ResultOf<"plan">> {
  const findings: Findings = { problems: [], notes: new Set() };
  const files: PlannedFile[] = [];
  const topics = new Set<string>();
  for await (const { path, bytes, chosenBy, reader, problems = [] } of timeSources(selection, {
    runtime,
    finished: new Set(),
    findings,
    signal,
  })) {
    findings.problems.push(...problems);
    if (bytes === 0) continue;
    files.push({ path, bytes, chosenBy });
    for (const topic of reader.routing.topics) topics.add(topic);
    if (files.length > REPLAY_FILES_MAX)
      throw new CodedError(
        "ETOOMANY",
        `more than ${REPLAY_FILES_MAX} files have such lines: use --path or a shorter range`,
      );
  }
  findings.problems.unshift(
    ...(await missingTopics(selection.topic === undefined ? [...topics] : [selection.topic])),
  );
  const untimed = files.flatMap(({ path, chosenBy }) => (chosenBy === "file times" ? path : []));
  const notes = [...findings.notes];
  if (untimed.length > 0)
    notes.unshift(
      `chosen by ${selection.isWithheld ? "the minute in which the agent read them, which an adjacent range may share" : "file times and sent whole"}, because their lines have no timestamps: ${someOf(untimed)}`,
    );
  return {
    problems: findings.problems,
    notes,
    files,
    fileCount: files.length,
    bytes: files.reduce((sum, { bytes }) => sum + bytes, 0),
  };
}

/** Runs a replay from its progress to its end, and updates the progress. Throws CodedError, or the signal's reason. */
export async function runReplay(sending: Sending): Promise<void> {
  const { request, runtime, progress, signal } = sending;
  const [missing] = request.topic === undefined ? [] : await sending.missingTopics([request.topic]);
  if (missing !== undefined) throw new CodedError("ENOTSENT", missing);
  await tasksStarted(sending);
  if (progress.totalBytes === undefined) {
    const ranges = request.files?.flatMap((file) => file.ranges);
    const plan = ranges === undefined ? await planReplay(runtime, request, sending) : undefined;
    progress.totalBytes = plan?.bytes ?? ranges?.reduce((sum, [from, to]) => sum + to - from, 0) ?? 0;
    progress.notes.push(...(plan?.notes ?? []));
  }
  const finished = new Set(progress.finished);
  for (let restarts = 0; ; restarts += 1) {
    const findings: Findings = { problems: [], notes: new Set() };
    const search = { runtime, finished, findings, signal };
    try {
      for await (const source of request.files
        ? rangeSources(request.files, search)
        : timeSources(request, search)) {
        const before = progress.records;
        const isResumed = progress.cursor?.file === source.key;
        addProblems(progress, source.problems ?? []);
        await sendSource(source, sending).catch((error) => {
          const code = errorCode(error);
          if (code !== "ENOTSENT" && code !== "EIO") throw error;
          addProblems(progress, [
            code === "EIO" ? `${source.path}: ${errorMessage(error)}` : errorMessage(error),
          ]);
        });
        if (source.withheld?.isInexact) progress.notes.unshift(`inexact: ${source.path}: ${INEXACT}`);
        // A file that gave no record costs little to read again, and there can be many.
        if (progress.records > before || isResumed) progress.finished = [...finished.add(source.key)];
      }
      // An entry that was being replaced may have been left out.
      if (startingEntries(runtime).length === 0) return addProblems(progress, findings.problems);
    } catch (error) {
      if (errorCode(error) !== "EMOVED" || restarts >= RESTARTS_MAX) throw error;
    }
    await tasksStarted(sending);
  }
}

function addProblems(progress: ReplayProgress, problems: readonly string[]): void {
  if (problems.length > 0) progress.problems = [...new Set([...progress.problems, ...problems])];
}

async function tasksStarted({ runtime, progress, clock, signal }: Sending): Promise<void> {
  for (let paths = startingEntries(runtime); paths.length > 0; paths = startingEntries(runtime)) {
    progress.blockedBy = `the tasks of ${someOf(paths)} are not running yet`;
    await clock.sleep(WAIT_MS, { signal });
  }
  progress.blockedBy = undefined;
}
