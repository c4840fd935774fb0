import type { StatusSource } from "../../../conf/diagnostics/agent-status.ts";
import { definitionOf } from "../../../conf/diagnostics/problems.ts";
import { digestOfLists } from "../../../conf/fleet/host-lists.ts";
import { ALL } from "../../../conf/fleet/keys.ts";
import { addCounts, NO_COUNTS, type TaskCounts, type TaskStatus } from "../../runtime/task.ts";
import type { AgentView } from "./agent-view.ts";
import { flagsOf, problemsOf } from "./build-status.ts";
import { unreadyReasons } from "./readiness.ts";
import { escapeLabel } from "./task-metrics.ts";

interface Scrape {
  readonly view: AgentView;
  readonly tasks: readonly TaskStatus[];
  /** Totals of the tasks that have ended. */
  readonly ended: TaskCounts;
}

interface Series {
  readonly labels: Readonly<Record<string, string>>;
  readonly value: number;
}

/** A counter if its name ends in `_total`, otherwise a gauge. */
interface Metric {
  readonly name: string;
  readonly help: string;
  readonly of: (scrape: Scrape) => number | readonly Series[];
}

/** No group can have this name. */
const OWN_LIST = "(own)";
const NO_LISTS = digestOfLists([]);

/** Per-host sums, so that a fleet-wide query reads one series per agent instead of one per entry. */
const SUMS: readonly Metric[] = [
  {
    name: "logagent_host_bytes_acked_total",
    help: "Bytes of files that are durable at the destination, of all tasks since the start",
    of: (scrape) => countsOf(scrape).bytesAcked,
  },
  {
    name: "logagent_host_lines_acked_total",
    help: "Lines that are durable at the destination, of all tasks since the start",
    of: (scrape) => countsOf(scrape).linesAcked,
  },
  {
    name: "logagent_host_bytes_lost_total",
    help: "Bytes that were gone before they could be shipped, of all tasks since the start",
    of: (scrape) => countsOf(scrape).bytesLost,
  },
  {
    name: "logagent_host_unknown_loss_records_total",
    help: "Loss records of unknown extent, of all tasks since the start; an ordinary copytruncate rotation has none",
    of: (scrape) => {
      const { lossesUnknown, copyTruncations } = countsOf(scrape);
      return lossesUnknown - copyTruncations;
    },
  },
  {
    name: "logagent_host_dead_letters_total",
    help: "Lines that the destination refused permanently, of all tasks since the start",
    of: (scrape) => countsOf(scrape).linesRejected,
  },
  {
    name: "logagent_host_sink_errors_total",
    help: "Failed attempts to deliver, of all topics; it is there before the first one",
    of: ({ view }) => view.sinkErrors(),
  },
  {
    name: "logagent_host_bytes_behind",
    help: "Size of the files of all tasks minus what is acknowledged",
    of: ({ tasks }) => tasks.reduce((sum, task) => sum + task.bytesBehind, 0),
  },
  {
    name: "logagent_host_oldest_unacked_age_seconds",
    help: "Age of the oldest byte in the agent that was read and is not acknowledged",
    of: ({ tasks }) => tasks.reduce((oldest, task) => Math.max(oldest, task.oldestUnackedAgeMs), 0) / 1000,
  },
];

const HEALTH: readonly Metric[] = [
  {
    name: "logagent_info",
    help: "1, with the agent's identity and version",
    of: ({ view: { ip, version } }) => [{ labels: { ip, version }, value: 1 }],
  },
  {
    name: "logagent_ready",
    help: "1 while /readyz answers 200",
    of: ({ view }) => Number(unreadyReasons(view).length === 0),
  },
  {
    name: "logagent_flag",
    help: "1 for each flag of the status, without the topic that a flag may name",
    of: ({ view, tasks }) =>
      [...new Set(flagsOf(view, tasks).map((flag) => flag.replace(/:.*/, "")))].map((flag) => ({
        labels: { flag },
        value: 1,
      })),
  },
  { name: "logagent_tasks", help: "Tasks that run or are stopping", of: ({ tasks }) => tasks.length },
  {
    name: "logagent_tasks_with_problems",
    help: "Tasks that tell of a problem, or whose topic takes nothing",
    of: ({ view, tasks }) =>
      tasks.filter((task) => problemsOf(task, view.topic(task.topic)).length > 0).length,
  },
  {
    name: "logagent_task_problems",
    help: "Tasks that have a problem with this code",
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
    help: "1 for each group of the config that runs; always for all",
    // An agent without a config must still appear in queries over all agents.
    of: ({ view }) =>
      (view.config().applied?.groups ?? [ALL]).map((name) => ({ labels: { agent_group: name }, value: 1 })),
  },
  {
    name: "logagent_config_list_revision",
    help: `Revision of each list that runs, by its group or ${OWN_LIST}`,
    of: ({ view }) =>
      listsOf(view).map(({ group = OWN_LIST, revision }) => ({ labels: { list: group }, value: revision })),
  },
  {
    name: "logagent_config_staged_lists",
    help: "Lists that run with the value of a rollout that has not ended",
    of: ({ view }) => listsOf(view).filter(({ staged }) => staged).length,
  },
  {
    name: "logagent_config_conflicts",
    help: "Disagreements of two of the agent's groups on a path",
    of: ({ view }) => view.config().applied?.conflicts?.length ?? 0,
  },
];

/** These have no series until an exactly-once entry has started. */
const TRANSACTIONS: readonly Metric[] = [
  {
    name: "logagent_transactions_committed_total",
    help: "Transactions of exactly-once entries that are committed",
    of: ({ view }) => view.transactions?.()?.committed ?? [],
  },
  {
    name: "logagent_transactions_aborted_total",
    help: "Transactions that were aborted; their lines are sent again",
    of: ({ view }) => view.transactions?.()?.aborted ?? [],
  },
  {
    name: "logagent_transactions_fenced_total",
    help: "Times that the producer was lost: to a timeout, to another agent, or with the connection",
    of: ({ view }) => view.transactions?.()?.fenced ?? [],
  },
  {
    name: "logagent_transactions_commit_seconds_total",
    help: "Time from the first request of each committed transaction to its commit",
    of: ({ view }) => view.transactions?.()?.commitSeconds ?? [],
  },
];

/** The per-host metrics, in the Prometheus text format. */
export function hostMetricsText(scrape: Scrape): string {
  const parts = [...SUMS, ...HEALTH, ...CONFIG, ...TRANSACTIONS].map(({ name, help, of }) => {
    const found = of(scrape);
    const lines = typeof found === "number" ? [` ${found}`] : found.map(seriesText);
    const kind = name.endsWith("_total") ? "counter" : "gauge";
    return `# HELP ${name} ${help}\n# TYPE ${name} ${kind}\n${lines.map((line) => `${name}${line}\n`).join("")}`;
  });
  return parts.join("\n");
}

function seriesText({ labels, value }: Series): string {
  return `{${Object.entries(labels).map(([label, text]) => `${label}="${escapeLabel(text)}"`)}} ${value}`;
}

function countsOf({ view, tasks, ended }: Scrape): TaskCounts {
  return tasks.reduce(addCounts, addCounts(ended, { ...NO_COUNTS, ...view.lossesWithoutTask() }));
}

function listsOf(view: AgentView): readonly StatusSource[] {
  const { applied } = view.config();
  if (applied === undefined || applied.digest === NO_LISTS) return [];
  return applied.sources ?? [{ revision: applied.revision }];
}
