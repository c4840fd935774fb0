import type { StatusSource } from "../../../conf/diagnostics/agent-status.ts";
import { definitionOf } from "../../../conf/diagnostics/problems.ts";
import { digestOfLists } from "../../../conf/fleet/host-lists.ts";
import { ALL } from "../../../conf/fleet/keys.ts";
import { GAP_FATES } from "../../../conf/fleet/watermark.ts";
import { addCounts, type TaskCounts, type TaskStatus, unknownLossRecords } from "../../inputs/task.ts";
import { isOpen } from "../../state/losses/ledger.ts";
import type { AgentView } from "./agent-view.ts";
import { flagsOf, problemsOf } from "./build-status.ts";
import { unreadyReasons } from "./readiness.ts";
import { escapeLabel } from "./task-metrics.ts";

interface Scrape {
  readonly view: AgentView;
  readonly tasks: readonly TaskStatus[];
}

interface Series {
  readonly labels: Readonly<Record<string, string>>;
  readonly value: number;
}

interface Metric {
  readonly name: string;
  readonly help: string;
  /** The labels of its series, for the reference. */
  readonly labelNames?: readonly string[];
  readonly of: (scrape: Scrape) => number | readonly Series[];
}

/** No group can have this name. */
const OWN_LIST = "(own)";
const NO_LISTS = digestOfLists([]);

/** Per-host sums, so that a fleet-wide query reads one series per agent instead of one per entry. */
const SUMS: readonly Metric[] = [
  {
    name: "logagent_host_bytes_acked_total",
    help: "Input bytes acknowledged by the output, across all tasks.",
    of: (scrape) => countsOf(scrape).bytesAcked,
  },
  {
    name: "logagent_host_lines_acked_total",
    help: "Lines acknowledged by the output, across all tasks.",
    of: (scrape) => countsOf(scrape).linesAcked,
  },
  {
    name: "logagent_host_bytes_lost_total",
    help: "Bytes known to have disappeared before they could be shipped, across all tasks.",
    of: (scrape) => countsOf(scrape).bytesLost,
  },
  {
    name: "logagent_host_unknown_loss_records_total",
    help: "Loss records of unknown size, including those for journal entries. Unlike logagent_losses_of_unknown_extent_total, it excludes ordinary copytruncate rotations.",
    of: (scrape) => unknownLossRecords(countsOf(scrape)),
  },
  {
    name: "logagent_host_skipped_lines_lost_total",
    help: "Records that rateLimit.maxBacklogBytes withheld, and whose file was deleted or truncated before a replay sent them.",
    of: ({ view }) => view.skippedLinesLost(),
  },
  {
    name: "logagent_host_dead_letters_total",
    help: "Lines that the output rejected permanently, across all tasks.",
    of: (scrape) => countsOf(scrape).linesRejected,
  },
  {
    name: "logagent_host_sink_errors_total",
    help: "Failed delivery attempts, across all topics. The series starts at 0, so rate() detects the first failure.",
    of: ({ view }) => view.sinkErrors(),
  },
  {
    name: "logagent_host_inotify_overflows_total",
    help: "Overflows of the inotify queue that reports new, renamed and deleted files, across all sinks. A short-lived file may have been missed without a loss record. Raise fs.inotify.max_queued_events, and restart the agent.",
    of: ({ view }) => view.inotifyOverflows(),
  },
  {
    name: "logagent_host_bytes_behind",
    help: "Backlog in bytes, across all tasks.",
    of: ({ tasks }) => tasks.reduce((sum, task) => sum + task.bytesBehind, 0),
  },
  {
    name: "logagent_host_oldest_unacked_age_seconds",
    help: "Age of the oldest byte that has been read but not acknowledged, across all tasks.",
    of: ({ tasks }) => tasks.reduce((oldest, task) => Math.max(oldest, task.oldestUnackedAgeMs), 0) / 1000,
  },
];

const HEALTH: readonly Metric[] = [
  {
    name: "logagent_info",
    help: "Always 1. The labels give the agent ID and version.",
    labelNames: ["ip", "version"],
    of: ({ view: { ip, version } }) => [{ labels: { ip, version }, value: 1 }],
  },
  {
    name: "logagent_ready",
    help: "1 if /readyz returns 200, otherwise 0.",
    of: ({ view }) => Number(unreadyReasons(view).length === 0),
  },
  {
    name: "logagent_flag",
    help: "1 for each status flag (agent-level problem code) that is set. The label omits any :<topic> suffix.",
    labelNames: ["flag"],
    of: ({ view, tasks }) =>
      [...new Set(flagsOf(view, tasks).map((flag) => flag.replace(/:.*/, "")))].map((flag) => ({
        labels: { flag },
        value: 1,
      })),
  },
  {
    name: "logagent_complete_through_timestamp_seconds",
    help: "The watermark of each topic, as a Unix time: every record that was on disk then is shipped or accounted for. 0 until the topic has caught up once. A * in the label stands for variables.",
    labelNames: ["topic"],
    of: ({ view }) =>
      (view.watermarks?.topics ?? []).map(({ topic, throughMs }) => ({
        labels: { topic },
        value: throughMs / 1000,
      })),
  },
  {
    name: "logagent_host_open_gap_age_seconds",
    help: "Time since the agent noticed its newest gap of each fate that is neither withdrawn, repaired nor acknowledged. +Inf if there is none.",
    labelNames: ["fate"],
    of: ({ view }) => {
      const byFate = Map.groupBy(view.ledger.gaps.filter(isOpen), ({ fate = "lost" }) => fate);
      return GAP_FATES.map((fate) => {
        const agesMs = (byFate.get(fate) ?? []).map((gap) => Math.max(0, view.nowMs() - gap.lastNoticedMs));
        return { labels: { fate }, value: Math.min(...agesMs) / 1000 };
      });
    },
  },
  { name: "logagent_tasks", help: "Tasks that are running or stopping.", of: ({ tasks }) => tasks.length },
  {
    name: "logagent_tasks_with_problems",
    help: "Tasks that report a problem or cannot deliver to their topic.",
    of: ({ view, tasks }) =>
      tasks.filter((task) => problemsOf(task, view.topic(task.topic)).length > 0).length,
  },
  {
    name: "logagent_task_problems",
    help: "Tasks that have a problem with this code.",
    labelNames: ["code", "severity"],
    of: ({ view, tasks }) => {
      const codes = tasks.flatMap((task) => [
        ...new Set(problemsOf(task, view.topic(task.topic)).map(({ code }) => code)),
      ]);
      return [...Map.groupBy(codes, (code) => code)].map(([code, { length }]) => ({
        labels: { code, severity: definitionOf(code).severity },
        value: length,
      }));
    },
  },
];

const CONFIG: readonly Metric[] = [
  {
    name: "logagent_group_member",
    help: "1 for each group in the applied config. Always includes the group all.",
    labelNames: ["agent_group"],
    // An agent without a config must still appear in queries over all agents.
    of: ({ view }) =>
      (view.config().applied?.groups ?? [ALL]).map((name) => ({ labels: { agent_group: name }, value: 1 })),
  },
  {
    name: "logagent_config_list_revision",
    help: `Store revision of each applied collect config. The label is the group name, or ${OWN_LIST} for the host's own config.`,
    labelNames: ["list"],
    of: ({ view }) =>
      listsOf(view).map(({ group = OWN_LIST, revision }) => ({ labels: { list: group }, value: revision })),
  },
  {
    name: "logagent_config_staged_lists",
    help: "Applied collect configs that come from a rollout in progress.",
    of: ({ view }) => listsOf(view).filter(({ staged }) => staged).length,
  },
  {
    name: "logagent_config_conflicts",
    help: "Conflicts in which two of the host's groups have different entries for the same path.",
    of: ({ view }) => view.config().applied?.conflicts?.length ?? 0,
  },
];

/** These metrics have no series until an exactly-once entry has started. */
const TRANSACTIONS: readonly Metric[] = [
  {
    name: "logagent_transactions_committed_total",
    help: "Committed Kafka transactions.",
    of: ({ view }) => view.transactions?.()?.committed ?? [],
  },
  {
    name: "logagent_transactions_aborted_total",
    help: "Aborted Kafka transactions. Their lines are sent again.",
    of: ({ view }) => view.transactions?.()?.aborted ?? [],
  },
  {
    name: "logagent_transactions_fenced_total",
    help: "Times that the transactional producer was lost because of a timeout, fencing by another agent, or a broken connection.",
    of: ({ view }) => view.transactions?.()?.fenced ?? [],
  },
  {
    name: "logagent_transactions_commit_seconds_total",
    help: "Total duration of committed transactions, from the first request to the commit.",
    of: ({ view }) => view.transactions?.()?.commitSeconds ?? [],
  },
];

/** The definitions of the per-host metrics, by subject. */
export const HOST_METRICS = { sums: SUMS, health: HEALTH, config: CONFIG, transactions: TRANSACTIONS };

export function hostMetricKind(name: string): "counter" | "gauge" {
  return name.endsWith("_total") ? "counter" : "gauge";
}

/** The per-host metrics, in the Prometheus text format. */
export function hostMetricsText(scrape: Scrape): string {
  const parts = Object.values(HOST_METRICS)
    .flat()
    .map(({ name, help, of }) => {
      const found = of(scrape);
      const lines = typeof found === "number" ? [` ${found}`] : found.map(seriesText);
      const kind = hostMetricKind(name);
      return `# HELP ${name} ${help}\n# TYPE ${name} ${kind}\n${lines.map((line) => `${name}${line}\n`).join("")}`;
    });
  return parts.join("\n");
}

function seriesText({ labels, value }: Series): string {
  return `{${Object.entries(labels).map(([label, text]) => `${label}="${escapeLabel(text)}"`)}} ${value === Number.POSITIVE_INFINITY ? "+Inf" : value}`;
}

function countsOf({ view, tasks }: Scrape): TaskCounts {
  return tasks.reduce(addCounts, view.countsWithoutTask());
}

function listsOf(view: AgentView): readonly StatusSource[] {
  const { applied } = view.config();
  if (applied === undefined || applied.digest === NO_LISTS) return [];
  return applied.sources ?? [{ revision: applied.revision }];
}
