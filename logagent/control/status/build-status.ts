import { clipped } from "../../../base/text/format.ts";
import {
  JOURNAL_MULTILINE_FEATURE,
  POD_VOLUMES_FEATURE,
  REDACTION_FEATURE,
  REPLAY_TIMES_FEATURE,
} from "../../../conf/collect/entry.ts";
import type { ListRules } from "../../../conf/collect/list-checks.ts";
import { LIST_FIELDS } from "../../../conf/collect/parse-config.ts";
import {
  type AgentStatus,
  HISTORY_FEATURE,
  HISTORY_TOPICS_FEATURE,
  LEDGER_FEATURE,
  LOSS_RECENT_MS,
  STATUS_ACCEPTS_BYTES_MAX,
  STATUS_BYTES_MAX,
  STATUS_CONFLICTS_MAX,
  STATUS_LOSSES_MAX,
  STATUS_VARIABLE_CHARACTERS_MAX,
  STATUS_WARNINGS_MAX,
  STATUS_WORST_TASKS_MAX,
  type StatusAccepts,
  type StatusLoss,
  type StatusTask,
  VOLUME_FEATURE,
  WATERMARK_FEATURE,
} from "../../../conf/diagnostics/agent-status.ts";
import { definitionOf, type FlagCode, type Problem } from "../../../conf/diagnostics/problems.ts";
import { reportProblems } from "../../../conf/diagnostics/reported-problems.ts";
import type { Conflict } from "../../../conf/fleet/merge-lists.ts";
import { earliestOf } from "../../../conf/fleet/watermark.ts";
import { type TaskCounts, type TaskStatus, unknownLossRecords } from "../../inputs/task.ts";
import type { TopicStatus } from "../../outputs/output.ts";
import type { MemoryState } from "../../runtime/memory/memory-limit.ts";
import { type LossRecord, lostBytes } from "../../state/losses/loss.ts";
import type { AgentView } from "./agent-view.ts";
import type { ConfigState } from "./config-state.ts";

/** Longer messages are truncated in the status. The agent's HTTP API and log have the full text. */
const MESSAGE_CHARACTERS_MAX = 400;
const PROBLEMS_OF_TASK_MAX = 3;
/** Limit of per-topic flags. One more flag counts the rest. */
const TOPIC_FLAGS_MAX = 20;
/** Anyone who can read the store sees the status. Hiding too much is cheap: the agent still validates such entries. */
const SECRET_NAME = /pass|pwd|secret|token|credential|auth|key/i;

/** Builds the current status. {@link encodeStatus} limits its size. */
export function buildStatus(view: AgentView): AgentStatus {
  const { applied, failed, groups } = view.config();
  const tasks = view.tasks();
  const losses = newestLosses(view, tasks);
  const throughMs = earliestOf(view.watermarks?.topics ?? [])?.throughMs ?? 0;
  return {
    version: view.version,
    ip: view.ip,
    ...(view.address !== undefined && { address: view.address }),
    instance: view.instance,
    startedAt: new Date(view.startedAtMs).toISOString(),
    asOf: new Date(view.nowMs()).toISOString(),
    ...(throughMs > 0 && { completeThrough: new Date(throughMs).toISOString() }),
    ...(groups && { groups: [...groups] }),
    config: {
      applied: applied?.revision ?? 0,
      ...(applied?.digest && { digest: applied.digest }),
      ...(applied?.sources && { sources: [...applied.sources] }),
      ...(applied?.conflicts && {
        conflicts: applied.conflicts.slice(0, STATUS_CONFLICTS_MAX).map(shownConflict),
      }),
      ...(failed && { failed: { ...failed, reason: truncated(failed.reason) } }),
      ...(applied?.warnings && { warnings: shownWarnings(applied.warnings) }),
    },
    totals: { ...totalsOf(tasks, view.countsWithoutTask()), sinkErrors: view.sinkErrors() },
    worst: worstOf(tasks, view),
    losses,
    ...(losses.length > 0 && { recentBytesLost: openBytesLost(view) }),
    ...parseFailuresOf(tasks),
    knownFields: [...LIST_FIELDS],
    features: [
      HISTORY_FEATURE,
      HISTORY_TOPICS_FEATURE,
      REPLAY_TIMES_FEATURE,
      REDACTION_FEATURE,
      POD_VOLUMES_FEATURE,
      JOURNAL_MULTILINE_FEATURE,
      VOLUME_FEATURE,
      WATERMARK_FEATURE,
      LEDGER_FEATURE,
    ],
    accepts: publishedRules(view.listRules()),
    flags: [...flagsOf(view, tasks)],
    ...detailsOf(view, tasks),
  };
}

/** The messages that go with the flags. */
export function detailsOf(view: AgentView, tasks: readonly TaskStatus[]): Pick<AgentStatus, "details"> {
  const details = view.conditions(tasks).map(({ code, message }) => [code, truncated(message)]);
  return details.length === 0 ? {} : { details: Object.fromEntries(details) };
}

/** Returns a lookup from an entry's path to its position in the applied config, counted from 1. */
export function entryNumbers(applied: ConfigState["applied"]): (path: string) => number | undefined {
  const numbers = new Map(applied?.paths?.map((path, index) => [path, index + 1]));
  return (path) => numbers.get(path);
}

/** Encodes at most 16 KiB. To fit, it drops the least severe tasks, then losses and `accepts`, then warnings. */
export function encodeStatus(status: AgentStatus): Buffer {
  for (let kept = status.worst.length; kept >= 0; kept -= 1) {
    const flags = kept < status.worst.length ? [...status.flags, "worst-truncated"] : status.flags;
    const bytes = encoded({ ...status, worst: status.worst.slice(0, kept), flags });
    if (bytes.byteLength <= STATUS_BYTES_MAX) return bytes;
  }
  const least = {
    ...status,
    worst: [],
    losses: [],
    parseFailures: undefined,
    accepts: undefined,
    flags: [...status.flags, "worst-truncated"],
  };
  const bytes = encoded(least);
  if (bytes.byteLength <= STATUS_BYTES_MAX) return bytes;
  const warnings = status.config.warnings && [
    "The collect config has warnings that are too long to show: run logagent check to list them",
  ];
  return encoded({ ...least, config: { ...status.config, warnings, conflicts: undefined } });
}

function encoded(status: AgentStatus): Buffer {
  return Buffer.from(JSON.stringify(status));
}

function shownWarnings(warnings: readonly string[]): string[] {
  if (warnings.length <= STATUS_WARNINGS_MAX) return warnings.map(truncated);
  const shown = warnings.slice(0, STATUS_WARNINGS_MAX - 1).map(truncated);
  return [...shown, `And ${warnings.length - shown.length} more warnings in the config`];
}

function shownConflict({ path, groups }: Conflict): { path: string; groups: [string, string] } {
  return { path: truncated(path), groups: [...groups] };
}

/** Only open losses. Those without a byte range are reported as of unknown extent, which every logctl version can show. */
function newestLosses(view: AgentView, tasks: readonly TaskStatus[]): StatusLoss[] {
  const ofInputs = tasks.flatMap(({ path, inputStats }) =>
    (inputStats?.losses ?? []).map((loss) => ({ ...loss, path, from: 0, to: "unknown" }) as const),
  );
  const all = [...view.newestLosses(), ...ofInputs];
  if (ofInputs.length > 0) all.sort((a, b) => b.noticedAtMs - a.noticedAtMs);
  return all
    .values()
    .filter((loss) => view.ledger.isOpen(loss))
    .take(STATUS_LOSSES_MAX)
    .map(statusLoss)
    .toArray();
}

function openBytesLost(view: AgentView): number {
  const sinceMs = view.nowMs() - LOSS_RECENT_MS;
  const closed = view
    .newestLosses()
    .filter((loss) => loss.noticedAtMs >= sinceMs && lostBytes(loss) > 0 && !view.ledger.isOpen(loss));
  return Math.max(
    0,
    closed.reduce((bytes, loss) => bytes - lostBytes(loss), view.recentBytesLost()),
  );
}

function statusLoss({
  path,
  from,
  to,
  reason,
  noticedAtMs,
}: Omit<StatusLoss, "at"> & Pick<LossRecord, "noticedAtMs">): StatusLoss {
  return { path: truncated(path), from, to, reason, at: new Date(noticedAtMs).toISOString() };
}

function totalsOf(tasks: readonly TaskStatus[], others: TaskCounts): AgentStatus["totals"] {
  const sum = (countOf: (task: TaskStatus) => number) =>
    tasks.reduce((total, task) => total + countOf(task), 0);
  const [linesSampled, linesSkipped] = [sum((task) => task.linesSampled), sum((task) => task.linesSkipped)];
  return {
    tasks: tasks.length,
    files: sum((task) => task.files),
    bytesRead: sum((task) => task.bytesRead),
    bytesAcked: sum((task) => task.bytesAcked),
    linesAcked: sum((task) => task.linesAcked),
    bytesBehind: sum((task) => task.bytesBehind),
    bytesLost: others.bytesLost + sum((task) => task.bytesLost),
    lossesUnknown: unknownLossRecords(others) + sum(unknownLossRecords),
    ...(linesSampled + linesSkipped > 0 && { linesSampled, linesSkipped }),
    oldestUnackedAgeMs: Math.round(
      tasks.reduce((oldest, task) => Math.max(oldest, task.oldestUnackedAgeMs), 0),
    ),
  };
}

function parseFailuresOf(tasks: readonly TaskStatus[]): Pick<AgentStatus, "parseFailures"> {
  // An entry with several sinks has several tasks.
  const parseFailures = [...Map.groupBy(tasks, ({ path }) => path)]
    .map(([path, ofEntry]) => ({
      path: truncated(path),
      failures: ofEntry.reduce((sum, task) => sum + task.parseFailures, 0),
      records: ofEntry.reduce((sum, task) => sum + task.recordsEmitted + task.linesDropped, 0),
    }))
    .filter(({ failures }) => failures > 0)
    .sort((a, b) => b.failures / b.records - a.failures / a.records)
    .slice(0, STATUS_WORST_TASKS_MAX);
  return parseFailures.length === 0 ? {} : { parseFailures };
}

function worstOf(tasks: readonly TaskStatus[], view: AgentView): StatusTask[] {
  const numberOf = entryNumbers(view.config().applied);
  return tasks
    .map((task) => ({ task, problems: problemsOf(task, view.topic(task.topic)) }))
    .filter(({ task, problems }) => rank(task, problems) > 0 || task.notes !== undefined)
    .sort(
      (a, b) =>
        rank(b.task, b.problems) - rank(a.task, a.problems) || b.task.bytesBehind - a.task.bytesBehind,
    )
    .slice(0, STATUS_WORST_TASKS_MAX)
    .map(({ task, problems }) => {
      const { path, topic, state, bytesBehind } = task;
      const entry = numberOf(path);
      return {
        path,
        topic,
        ...(entry !== undefined && { entry }),
        state,
        bytesBehind,
        oldestUnackedAgeMs: Math.round(task.oldestUnackedAgeMs),
        ...(task.isHeldByRate && { isHeldByRate: true }),
        ...(task.heldBy && {
          heldBy: {
            ...task.heldBy,
            path: truncated(task.heldBy.path),
            ...(task.heldBy.topSender && {
              topSender: { ...task.heldBy.topSender, name: truncated(task.heldBy.topSender.name) },
            }),
          },
        }),
        ...reportProblems([...problems, ...(task.notes ?? [])].slice(0, PROBLEMS_OF_TASK_MAX), truncated),
      };
    });
}

/** 0 is healthy. Errors rank first, so that many warnings cannot hide one from a rollout's gates. */
function rank(task: TaskStatus, problems: readonly Problem[]): number {
  if (problems.some(({ code }) => definitionOf(code).severity === "error")) return 4;
  if (problems.length > 0) return 3;
  if (task.bytesBehind > 0) return 2;
  return task.state === "waiting for file" ? 1 : 0;
}

/** The task's own problems, and the reason if its topic is waiting. */
export function problemsOf(task: TaskStatus, topic: TopicStatus): readonly Problem[] {
  if (topic.kind !== "waiting" || task.problems.some(({ message }) => message === topic.problem.message)) {
    return task.problems;
  }
  return [topic.problem, ...task.problems];
}

/** A problem code, for some codes followed by a topic or a count. */
type Flag = FlagCode | `${FlagCode}:${string}`;

/** The agent-wide problems. */
export function flagsOf(view: AgentView, tasks: readonly TaskStatus[]): readonly Flag[] {
  const { applied, storeIsOlder, saveFailure } = view.config();
  const flags: Flag[] = view.conditions(tasks).map(({ code }) => code);
  if (view.hasIdentityConflict()) flags.push("identity-conflict");
  if (applied?.origin === "disk") flags.push("config-from-disk");
  if (storeIsOlder) flags.push("store-older-than-config");
  if (saveFailure !== undefined) flags.push("config-not-written");
  if (view.checkpointFailure() !== undefined) flags.push("checkpoints-not-written");
  const reading = view.memory()?.reading;
  if (reading !== undefined && reading !== "growing") flags.push(READING_FLAGS[reading]);
  if (view.hasLostCheckpoints) flags.push("checkpoints-lost");
  // Waiting topics come first, so that they survive the limit.
  const topics = topicsOf(tasks)
    .flatMap((name) => topicFlags(name, view.topic(name)))
    .sort((a, b) => Number(isWaiting(b)) - Number(isWaiting(a)));
  flags.push(...topics.slice(0, TOPIC_FLAGS_MAX));
  if (topics.length > TOPIC_FLAGS_MAX) flags.push(`more-topic-flags:${topics.length - TOPIC_FLAGS_MAX}`);
  return flags;
}

/** The distinct topics that the tasks ship to. */
export function topicsOf(tasks: readonly TaskStatus[]): readonly string[] {
  return [...new Set(tasks.flatMap((task) => task.topics))];
}

const READING_FLAGS = {
  reduced: "memory-limits-reading",
  stopped: "memory-stops-reading",
  least: "memory-above-limit",
} as const satisfies Record<Exclude<MemoryState["reading"], "growing">, FlagCode>;

function isWaiting(flag: string): boolean {
  return flag.startsWith("topic-waiting:");
}

function topicFlags(name: string, status: TopicStatus): Flag[] {
  switch (status.kind) {
    case "unknown":
      return [];
    case "waiting":
      return [`topic-waiting:${name}`];
    case "ready":
      return status.warnings.map(
        (warning): Flag =>
          warning === "one replica" ? `topic-one-replica:${name}` : `topic-min-insync-1:${name}`,
      );
    default:
      return status satisfies never;
  }
}

function truncated(message: string): string {
  return clipped(message, MESSAGE_CHARACTERS_MAX);
}

/** The rules as published in the status. Undefined if too large, because a subset would reject valid lists. */
export function publishedRules(rules: ListRules): StatusAccepts | undefined {
  const { allow, variables, sink = "kafka", positionsTopic, sinks, hasHashKey, hasKubeletDir } = rules;
  const shown = [...variables].map(([name, value]) => [
    name,
    value.length > STATUS_VARIABLE_CHARACTERS_MAX || SECRET_NAME.test(name) ? null : value,
  ]);
  const accepts = {
    allow: [...allow],
    comparesWildcards: true,
    variables: Object.fromEntries(shown),
    ...(sink !== "kafka" && { sink }),
    ...(positionsTopic !== undefined && { positionsTopic }),
    ...(sinks !== undefined && { sinks }),
    ...(hasHashKey && { hasHashKey }),
    ...(hasKubeletDir && { hasKubeletDir }),
  };
  return Buffer.byteLength(JSON.stringify(accepts)) > STATUS_ACCEPTS_BYTES_MAX ? undefined : accepts;
}
