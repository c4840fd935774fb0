import type { Metric, TaskStatus } from "../../inputs/task.ts";

interface TaskMetric extends Metric {
  readonly of: (task: TaskStatus) => number;
}

/** One series per task, never per file: there may be millions of files over time. */
export const TASK_METRICS: readonly TaskMetric[] = [
  {
    name: "logagent_bytes_behind",
    help: "Backlog in bytes: the size of the files minus the acknowledged bytes. Includes in-flight lines of content that has since been replaced.",
    kind: "gauge",
    of: (task) => task.bytesBehind,
  },
  {
    name: "logagent_oldest_unacked_age_seconds",
    help: "Age of the oldest byte that has been read but not acknowledged. More than a few seconds indicates a problem with the sink.",
    kind: "gauge",
    of: (task) => task.oldestUnackedAgeMs / 1000,
  },
  {
    name: "logagent_bytes_read_total",
    help: "Bytes read, whether or not they were delivered. Bytes that are read again, such as after a crash or while a line is incomplete, count again.",
    kind: "counter",
    of: (task) => task.bytesRead,
  },
  {
    name: "logagent_bytes_acked_total",
    help: "Input bytes acknowledged by the output.",
    kind: "counter",
    of: (task) => task.bytesAcked,
  },
  {
    name: "logagent_lines_acked_total",
    help: "Lines acknowledged by the output.",
    kind: "counter",
    of: (task) => task.linesAcked,
  },
  {
    name: "logagent_bytes_lost_total",
    help: "Bytes known to have disappeared before they could be shipped.",
    kind: "counter",
    of: (task) => task.bytesLost,
  },
  {
    name: "logagent_losses_of_unknown_extent_total",
    help: "Times that a file was truncated, rewritten or removed, so that data written since the last poll may have been lost. Every copytruncate rotation of an active file counts.",
    kind: "counter",
    of: (task) => task.lossesUnknown,
  },
  {
    name: "logagent_dead_letters_total",
    help: "Lines that the output rejected permanently, for example as too large for the topic. They are saved in dead-letters/ in the data directory, with file and offset.",
    kind: "counter",
    of: (task) => task.linesRejected,
  },
  {
    name: "logagent_lines_cut_total",
    help: "Splits of lines longer than maxLineBytes and of multiline records over their limits. Each split produces one more record.",
    kind: "counter",
    of: (task) => task.linesCut,
  },
  {
    name: "logagent_lines_truncated_total",
    help: "Lines shortened by longLines: truncate.",
    kind: "counter",
    of: (task) => task.linesTruncated,
  },
  {
    name: "logagent_bytes_truncated_total",
    help: "Bytes discarded by longLines: truncate.",
    kind: "counter",
    of: (task) => task.bytesTruncated,
  },
  {
    name: "logagent_lines_dropped_total",
    help: "Records dropped by include, exclude, includeWhen and excludeWhen.",
    kind: "counter",
    of: (task) => task.linesDropped,
  },
  {
    name: "logagent_lines_sampled_total",
    help: "Records that sample has withheld.",
    kind: "counter",
    of: (task) => task.linesSampled,
  },
  {
    name: "logagent_lines_skipped_total",
    help: "Records that rateLimit.maxBacklogBytes has withheld.",
    kind: "counter",
    of: (task) => task.linesSkipped,
  },
  {
    name: "logagent_bytes_withheld_total",
    help: "Input bytes of the records that were dropped, sampled or skipped. They are not counted as lost.",
    kind: "counter",
    of: (task) => task.bytesWithheld,
  },
  {
    name: "logagent_parse_failures_total",
    help: "Records that failed to parse. They are shipped as text, or without their text if parse.omitUnparsed is set.",
    kind: "counter",
    of: (task) => task.parseFailures,
  },
  {
    name: "logagent_open_files",
    help: "Open log files. The sum over all tasks is limited by openFilesMax.",
    kind: "gauge",
    of: (task) => task.openFiles,
  },
  {
    name: "logagent_entry_polled",
    help: "1 if a file entry is scanned every second, because inotify can't report all changes in its directories. logagent doctor gives the reason.",
    kind: "gauge",
    of: (task) => (task.mode === "polled" ? 1 : 0),
  },
  {
    name: "logagent_closed_files",
    help: "Files that are closed and polled by path once per second, because they are idle or waiting to be opened.",
    kind: "gauge",
    of: (task) => task.closedFiles,
  },
  {
    name: "logagent_waiting_files",
    help: "Closed files that have data to ship and are waiting because openFilesMax files are already open.",
    kind: "gauge",
    of: (task) => task.waitingFiles,
  },
  {
    name: "logagent_held_deleted_bytes",
    help: "Disk space held by deleted files that are kept open until they are fully shipped.",
    kind: "gauge",
    of: (task) => task.heldDeletedBytes,
  },
  {
    name: "logagent_disk_buffer_bytes",
    help: "Disk space of the unshipped lines of deleted files in the disk buffer.",
    kind: "gauge",
    of: (task) => task.bufferedBytes ?? 0,
  },
  {
    name: "logagent_unbuffered_deleted_bytes",
    help: "Unshipped bytes of deleted files that do not fit into the disk buffer. Stopping the agent loses them.",
    kind: "gauge",
    of: (task) => task.unbufferedBytes ?? 0,
  },
];

/** One series for each rule name of a task. */
export const REDACTIONS_METRIC: Metric = {
  name: "logagent_redactions_total",
  help: "Matches of a redact rule. The label is the rule's name, or else its preset or index. Rules with the same label are summed.",
  kind: "counter",
};

/**
 * The per-task metrics in the Prometheus text format (0.0.4). Formatted by hand, because prom-client takes seconds per
 * scrape for the labels of thousands of tasks.
 */
export function taskMetricsText(tasks: readonly TaskStatus[]): string {
  const labels = tasks.map((task) => `{${taskLabels(task)}}`);
  const parts = TASK_METRICS.map((metric) => {
    const series = tasks.map((task, index) => `${metric.name}${labels[index]} ${metric.of(task)}\n`);
    return metricHeader(metric) + series.join("");
  });
  const ofInputs = new Map<string, string>();
  for (const [index, task] of tasks.entries())
    for (const metric of task.inputStats?.metrics ?? []) {
      const { name, value } = metric;
      ofInputs.set(name, `${ofInputs.get(name) ?? metricHeader(metric)}${name}${labels[index]} ${value}\n`);
    }
  const redactions = metricHeader(REDACTIONS_METRIC) + tasks.flatMap(redactionSeries).join("");
  return [...parts, redactions, ...ofInputs.values()].join("\n");
}

function redactionSeries(task: TaskStatus): readonly string[] {
  if (task.redactions === undefined) return [];
  return [...Map.groupBy(task.redactions, ({ rule }) => rule)].map(([rule, counts]) => {
    const matches = counts.reduce((sum, one) => sum + one.matches, 0);
    return `${REDACTIONS_METRIC.name}{${taskLabels(task)},rule="${escapeLabel(rule)}"} ${matches}\n`;
  });
}

function taskLabels({ path, topic }: TaskStatus): string {
  return `entry="${escapeLabel(path)}",topic="${escapeLabel(topic)}"`;
}

export function metricHeader({ name, help, kind }: Metric): string {
  return `# HELP ${name} ${help}\n# TYPE ${name} ${kind}\n`;
}

export function escapeLabel(label: string): string {
  return label.replaceAll("\\", "\\\\").replaceAll("\n", "\\n").replaceAll('"', '\\"');
}
