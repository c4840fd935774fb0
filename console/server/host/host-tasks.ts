/** Builds a host's tasks from its lists, its status and the agent's latest query response. */

import { z } from "zod";
import { isDerivedPath } from "../../../conf/collect/entry.ts";
import { interpolate } from "../../../conf/collect/variables.ts";
import { SINK_SLOW_MS } from "../../../conf/diagnostics/agent-status.ts";
import { severityRank } from "../../../conf/diagnostics/problems.ts";
import { TASK_FILES_MAX, type TaskProgress } from "../../../conf/fleet/tasks-query.ts";
import { agentTasks } from "../../../ctl/fleet/agents/agent-tasks.ts";
import { type Finding, missingFiles, taskFindings, worstFirst } from "../../../ctl/fleet/agents/findings.ts";
import type { AgentReport } from "../../../ctl/fleet/agents/report.ts";
import type { ExplainedEntry } from "../../../ctl/fleet/explain/explanation.ts";
import { shownVariables } from "../../../ctl/fleet/hosts.ts";
import { formatBytes } from "../../../ctl/format/go-text.ts";
import type { HostTask } from "../../protocol/host.ts";
import type { TaskPoll } from "./agent-query.ts";
import { heldByRate, slowDestination } from "./health.ts";
import { taskPaths } from "./task-paths.ts";

const NO_FILE = "waiting for file";

export interface KnownTask {
  readonly shown: HostTask;
  /** Why the task is behind or ships nothing, if the status doesn't say. */
  readonly cause: Finding | undefined;
}

const writtenSchema = z.object({
  topic: z.string().catch(""),
  rateLimit: z
    .object({ linesPerSecond: z.number().optional(), bytesPerSecond: z.number().optional() })
    .optional()
    .catch(undefined),
});
type Written = z.output<typeof writtenSchema>;

/** A task's stats. A status has only some of the fields of a query response. */
type ReportedTask = Pick<TaskProgress, "path" | "topic" | "state" | "problems"> & {
  readonly [name in Exclude<keyof TaskProgress, "path" | "topic" | "state" | "problems">]?:
    | TaskProgress[name]
    | undefined;
};

/** Worst first, then in the order of the entries. */
export function knownTasks(
  { status }: AgentReport,
  { entries, poll }: { readonly entries: readonly ExplainedEntry[] | undefined; readonly poll: TaskPoll },
): KnownTask[] {
  const polled = poll.kind === "responded" ? poll.response.tasks : [];
  const variables = shownVariables(status);
  const reported = [...(status?.worst ?? []), ...polled].map(({ path }) => path);
  const paths = taskPaths(entries ?? [], { variables, reported });
  const listed = entries?.map(({ path, group, entry }, index) => {
    const { topic, rateLimit } = writtenOf(entry);
    return { path: paths[index] ?? path, group, topic: interpolate(topic, variables), rateLimit };
  });
  const byPath = new Map(listed?.map((entry) => [entry.path, entry]));
  const statsByPath = new Map<string, ReportedTask>(
    listed?.map(({ path, topic }) => [path, { path, topic, state: "", problems: [] }]),
  );
  const ofStatus = agentTasks(
    status,
    listed?.map(({ path, topic }) => ({ path, topic })),
  );
  for (const task of [...worstOfEachPath(ofStatus), ...worstOfEachPath(polled)])
    statsByPath.set(task.path, task);
  const rates = linesPerSecond(poll);
  const tasks = [...statsByPath.values()].map((stats) => {
    const entry = byPath.get(stats.path);
    const { files = [] } = stats;
    const problems = taskFindings(stats);
    const [state, cause] = classifyTask(stats, problems, entry?.rateLimit);
    const worst = worstFirst([...problems, ...(cause ? [cause] : [])])[0];
    const shown: HostTask = {
      path: stats.path,
      topic: stats.topic,
      list: entry && { group: entry.group },
      state: status === undefined ? "not running" : state,
      severity: worst?.severity,
      bytesBehind: stats.bytesBehind,
      entriesBehind: stats.entriesBehind,
      linesPerSecond: rates.get(taskKey(stats)),
      linesDropped: stats.linesDropped,
      ...(stats.parseFailures !== undefined && { parseFailures: stats.parseFailures }),
      files,
      moreFiles: unnamedFiles(stats),
      rotated: stats.rotated,
    };
    return { shown, cause };
  });
  const rank = ({ shown }: KnownTask) => severityRank(shown.severity ?? "note");
  // Sorting by the byte count would reorder the rows constantly.
  const lags = ({ shown }: KnownTask) => shown.severity !== undefined && (shown.bytesBehind ?? 0) > 0;
  return tasks.sort((a, b) => rank(a) - rank(b) || Number(lags(b)) - Number(lags(a)));
}

/** `fileCount` includes rotated files that are still open. They have their own rows, so they aren't counted as omitted. */
function unnamedFiles({ files = [], fileCount = 0, rotated }: ReportedTask): number {
  const listedSeparately = files.length < TASK_FILES_MAX ? (rotated?.count ?? 0) : 0;
  return Math.max(0, fileCount - files.length - listedSeparately);
}

/** Whether the task's `cause` explains the host's backlog. */
export function explainsLag({ shown: { state } }: KnownTask): boolean {
  return state === "rate limited" || state === "lagging";
}

function writtenOf(entry: unknown): Written {
  return writtenSchema.safeParse(entry).data ?? { topic: "" };
}

/** Returns the task's state label, and a cause if its reported problems don't include one. */
function classifyTask(
  task: ReportedTask,
  problems: readonly Finding[],
  limit: Written["rateLimit"],
): readonly [state: string, cause?: Finding | undefined] {
  const { path, state, bytesBehind = 0, oldestUnackedAgeMs = 0, isHeldByRate } = task;
  if (state === "waiting") return ["blocked"];
  if (problems.some(({ severity }) => severity === "error")) return ["error"];
  // The status reports this only after a minute, but a user who just mistyped a path should see it now.
  const hasNoFile =
    state === NO_FILE || (state === "running" && task.fileCount === 0 && !isDerivedPath(path));
  if (hasNoFile && problems.length === 0) return ["no file", missingFiles([path])[0]];
  const isBehind = bytesBehind > 0 || (task.entriesBehind ?? 0) > 0;
  if (isBehind && (isHeldByRate ?? limit !== undefined))
    return [
      isHeldByRate ? "rate limited" : "lagging",
      heldByRate({ path, bytesBehind, isHeldByRate }, limitText(limit)),
    ];
  if (oldestUnackedAgeMs > SINK_SLOW_MS && problems.length === 0)
    return ["lagging", slowDestination(task.topic, oldestUnackedAgeMs)];
  return [state === "well" ? "running" : state];
}

function limitText({
  linesPerSecond: lines,
  bytesPerSecond: bytes,
}: Written["rateLimit"] = {}): string | undefined {
  const parts = [
    ...(lines === undefined ? [] : [`${lines} ${lines === 1 ? "line" : "lines"}`]),
    ...(bytes === undefined ? [] : [formatBytes(bytes)]),
  ];
  return parts.length === 0 ? undefined : `${parts.join(" and ")} per second`;
}

/** By path. There is no rate right after a task or the agent restarts. */
function linesPerSecond(poll: TaskPoll): ReadonlyMap<string, number> {
  if (poll.kind !== "responded" || poll.before === undefined) return new Map();
  const { response, before } = poll;
  const seconds = (response.atMs - before.atMs) / 1000;
  const earlier = new Map(before.tasks.map((task) => [taskKey(task), task.linesAcked]));
  return new Map(
    response.tasks.flatMap((task) => {
      const lines = task.linesAcked - (earlier.get(taskKey(task)) ?? Number.POSITIVE_INFINITY);
      // A task that waits for its rate limit is shipping, but in bursts that are too rare to measure.
      if (lines === 0 && task.isHeldByRate === true) return [];
      return lines >= 0 && seconds > 0 ? [[taskKey(task), lines / seconds] as const] : [];
    }),
  );
}

/** An entry has a task for each of its sinks, but one row. Agents list their tasks worst first. */
function worstOfEachPath(tasks: readonly ReportedTask[]): readonly ReportedTask[] {
  return [...Map.groupBy(tasks, ({ path }) => path).values()].flatMap((ofPath) => ofPath.slice(0, 1));
}

/** The topic includes the sink's name. */
function taskKey({ path, topic }: Pick<ReportedTask, "path" | "topic">): string {
  return `${topic} ${path}`;
}
