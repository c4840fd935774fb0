/** Builds a host's tasks from its lists, its status and the agent's latest query response. */

import { z } from "zod";
import { isDerivedPath } from "../../../conf/collect/raw-entry.ts";
import { fillIn } from "../../../conf/collect/variables.ts";
import { severityRank } from "../../../conf/diagnostics/problems.ts";
import { TASK_FILES_MAX, type TaskFigures } from "../../../conf/fleet/tasks-query.ts";
import { agentTasks } from "../../../ctl/fleet/agents/agent-tasks.ts";
import { type Finding, missingFiles, taskFindings, worstFirst } from "../../../ctl/fleet/agents/findings.ts";
import type { AgentReport } from "../../../ctl/fleet/agents/report.ts";
import type { ExplainedEntry } from "../../../ctl/fleet/explain/explanation.ts";
import { shownVariables } from "../../../ctl/fleet/hosts.ts";
import { formatBytes } from "../../../ctl/format/go-text.ts";
import type { HostTask } from "../../protocol/host.ts";
import type { Asked } from "./agent-query.ts";
import { heldByRate, LAG_MS_MAX, slowDestination } from "./health.ts";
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
type Figures = Pick<TaskFigures, "path" | "topic" | "state" | "problems"> & {
  readonly [name in Exclude<keyof TaskFigures, "path" | "topic" | "state" | "problems">]?:
    | TaskFigures[name]
    | undefined;
};

/** Worst first, then in the order of the entries. */
export function knownTasks(
  { status }: AgentReport,
  { entries, asked }: { readonly entries: readonly ExplainedEntry[] | undefined; readonly asked: Asked },
): KnownTask[] {
  const answered = asked.kind === "answered" ? asked.answer.tasks : [];
  const variables = shownVariables(status);
  const reported = [...(status?.worst ?? []), ...answered].map(({ path }) => path);
  const paths = taskPaths(entries ?? [], { variables, reported });
  const listed = entries?.map(({ path, group, entry }, index) => {
    const { topic, rateLimit } = writtenOf(entry);
    return { path: paths[index] ?? path, group, topic: fillIn(topic, variables), rateLimit };
  });
  const byPath = new Map(listed?.map((entry) => [entry.path, entry]));
  const told = new Map<string, Figures>(
    listed?.map(({ path, topic }) => [path, { path, topic, state: "", problems: [] }]),
  );
  const ofStatus = agentTasks(
    status,
    listed?.map(({ path, topic }) => ({ path, topic })),
  );
  for (const task of [...ofStatus, ...answered]) told.set(task.path, task);
  const rates = linesPerSecond(asked);
  const tasks = [...told.values()].map((figures) => {
    const entry = byPath.get(figures.path);
    const { files = [] } = figures;
    const problems = taskFindings(figures);
    const [state, cause] = judge(figures, problems, entry?.rateLimit);
    const worst = worstFirst([...problems, ...(cause ? [cause] : [])])[0];
    const shown: HostTask = {
      path: figures.path,
      topic: figures.topic,
      list: entry && { group: entry.group },
      state: status === undefined ? "not running" : state,
      severity: worst?.severity,
      bytesBehind: figures.bytesBehind,
      entriesBehind: figures.entriesBehind,
      linesPerSecond: rates.get(figures.path),
      linesDropped: figures.linesDropped,
      files,
      moreFiles: unnamedFiles(figures),
      rotated: figures.rotated,
    };
    return { shown, cause };
  });
  const rank = ({ shown }: KnownTask) => severityRank(shown.severity ?? "note");
  // Sorting by the byte count would reorder the rows constantly.
  const lags = ({ shown }: KnownTask) => shown.severity !== undefined && (shown.bytesBehind ?? 0) > 0;
  return tasks.sort((a, b) => rank(a) - rank(b) || Number(lags(b)) - Number(lags(a)));
}

/** `fileCount` includes rotated files that are still open. They have their own rows, so they aren't counted as omitted. */
function unnamedFiles({ files = [], fileCount = 0, rotated }: Figures): number {
  const toldApart = files.length < TASK_FILES_MAX ? (rotated?.count ?? 0) : 0;
  return Math.max(0, fileCount - files.length - toldApart);
}

/** Whether the task's `cause` explains the host's backlog. */
export function explainsLag({ shown: { state } }: KnownTask): boolean {
  return state === "rate limited" || state === "behind";
}

function writtenOf(entry: unknown): Written {
  return writtenSchema.safeParse(entry).data ?? { topic: "" };
}

/** Returns the task's state label, and a cause if its reported problems don't include one. */
function judge(
  task: Figures,
  problems: readonly Finding[],
  limit: Written["rateLimit"],
): readonly [state: string, cause?: Finding | undefined] {
  const { path, state, bytesBehind = 0, oldestUnackedAgeMs = 0, isHeldByRate } = task;
  if (state === "waiting") return ["cannot deliver"];
  if (problems.some(({ severity }) => severity === "error")) return ["in trouble"];
  // The status reports this only after a minute, but a user who just mistyped a path should see it now.
  const hasNoFile =
    state === NO_FILE || (state === "running" && task.fileCount === 0 && !isDerivedPath(path));
  if (hasNoFile && problems.length === 0) return ["no file", missingFiles([path])[0]];
  const isBehind = bytesBehind > 0 || (task.entriesBehind ?? 0) > 0;
  if (isBehind && (isHeldByRate ?? limit !== undefined))
    return [
      isHeldByRate ? "rate limited" : "behind",
      heldByRate({ path, bytesBehind, isHeldByRate }, limitText(limit)),
    ];
  if (oldestUnackedAgeMs > LAG_MS_MAX && problems.length === 0)
    return ["behind", slowDestination(task.topic, oldestUnackedAgeMs)];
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
  return parts.length === 0 ? undefined : `${parts.join(" and ")} a second`;
}

/** By path. There is no rate right after a task or the agent restarts. */
function linesPerSecond(asked: Asked): ReadonlyMap<string, number> {
  if (asked.kind !== "answered" || asked.before === undefined) return new Map();
  const { answer, before } = asked;
  const seconds = (answer.atMs - before.atMs) / 1000;
  const earlier = new Map(before.tasks.map(({ path, linesAcked }) => [path, linesAcked]));
  return new Map(
    answer.tasks.flatMap(({ path, linesAcked }) => {
      const lines = linesAcked - (earlier.get(path) ?? Number.POSITIVE_INFINITY);
      return lines >= 0 && seconds > 0 ? [[path, lines / seconds] as const] : [];
    }),
  );
}
