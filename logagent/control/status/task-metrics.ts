import type { Metric, TaskStatus } from "../../runtime/task.ts";

interface TaskMetric extends Metric {
  readonly of: (task: TaskStatus) => number;
}

/** One series per task, never per file: there may be millions of files over time. */
const TASK_METRICS: readonly TaskMetric[] = [
  {
    name: "logagent_bytes_behind",
    help: "Size of the files minus what is acknowledged",
    kind: "gauge",
    of: (task) => task.bytesBehind,
  },
  {
    name: "logagent_oldest_unacked_age_seconds",
    help: "Age of the oldest byte that was read and is not acknowledged",
    kind: "gauge",
    of: (task) => task.oldestUnackedAgeMs / 1000,
  },
  {
    name: "logagent_bytes_read_total",
    help: "Bytes read from files",
    kind: "counter",
    of: (task) => task.bytesRead,
  },
  {
    name: "logagent_bytes_acked_total",
    help: "Bytes of files that are durable at the destination",
    kind: "counter",
    of: (task) => task.bytesAcked,
  },
  {
    name: "logagent_lines_acked_total",
    help: "Lines that are durable at the destination",
    kind: "counter",
    of: (task) => task.linesAcked,
  },
  {
    name: "logagent_bytes_lost_total",
    help: "Bytes that were gone before they could be shipped",
    kind: "counter",
    of: (task) => task.bytesLost,
  },
  {
    name: "logagent_losses_of_unknown_extent_total",
    help: "Changes of files that may have taken along bytes which nobody has seen",
    kind: "counter",
    of: (task) => task.lossesUnknown,
  },
  {
    name: "logagent_dead_letters_total",
    help: "Lines that the destination refused permanently",
    kind: "counter",
    of: (task) => task.linesRejected,
  },
  {
    name: "logagent_lines_cut_total",
    help: "Cuts in lines, or groups of lines, that are longer than their limit",
    kind: "counter",
    of: (task) => task.linesCut,
  },
  {
    name: "logagent_lines_truncated_total",
    help: "Lines longer than maxLineBytes that were shipped without their rest",
    kind: "counter",
    of: (task) => task.linesTruncated,
  },
  {
    name: "logagent_bytes_truncated_total",
    help: "Bytes of truncated lines that are not shipped",
    kind: "counter",
    of: (task) => task.bytesTruncated,
  },
  {
    name: "logagent_lines_dropped_total",
    help: "Records that include and exclude leave out",
    kind: "counter",
    of: (task) => task.linesDropped,
  },
  { name: "logagent_open_files", help: "Files held open", kind: "gauge", of: (task) => task.openFiles },
  {
    name: "logagent_closed_files",
    help: "Files that are not open, and watched by their names",
    kind: "gauge",
    of: (task) => task.closedFiles,
  },
  {
    name: "logagent_waiting_files",
    help: "Closed files that have something to ship, and wait for others to be closed",
    kind: "gauge",
    of: (task) => task.waitingFiles,
  },
  {
    name: "logagent_held_deleted_bytes",
    help: "Disk that deleted files take up until they are acknowledged, in bytes",
    kind: "gauge",
    of: (task) => task.heldDeletedBytes,
  },
];

/**
 * The per-task metrics in the Prometheus text format (0.0.4). Formatted by hand, because prom-client takes seconds per
 * scrape for the labels of thousands of tasks.
 */
export function taskMetricsText(tasks: readonly TaskStatus[]): string {
  const labels = tasks.map(
    (task) => `{entry="${escapeLabel(task.path)}",topic="${escapeLabel(task.topic)}"}`,
  );
  const parts = TASK_METRICS.map((metric) => {
    const series = tasks.map((task, index) => `${metric.name}${labels[index]} ${metric.of(task)}\n`);
    return header(metric) + series.join("");
  });
  const ofInputs = new Map<string, string>();
  for (const [index, task] of tasks.entries())
    for (const metric of task.inputStats?.metrics ?? []) {
      const { name, value } = metric;
      ofInputs.set(name, `${ofInputs.get(name) ?? header(metric)}${name}${labels[index]} ${value}\n`);
    }
  return [...parts, ...ofInputs.values()].join("\n");
}

function header({ name, help, kind }: Metric): string {
  return `# HELP ${name} ${help}\n# TYPE ${name} ${kind}\n`;
}

export function escapeLabel(label: string): string {
  return label.replaceAll("\\", "\\\\").replaceAll("\n", "\\n").replaceAll('"', '\\"');
}
