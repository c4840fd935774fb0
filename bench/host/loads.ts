import { join } from "node:path";

/** What a host's applications write, and how it is shipped. */
export interface Load {
  readonly name: string;
  /** The number of files that exist at a time. */
  readonly files: number;
  /** The total for all files. */
  readonly linesPerSecond: number;
  /** `text` is an application's own log file. `cri` is a container's JSON lines, as containerd wraps them. */
  readonly format: "text" | "cri";
  /** Whether the shipper turns each JSON line into fields. */
  readonly isParsed: boolean;
  /** The agent's entry has only a path and a topic, which means raw lines with gzip. Otherwise JSON records go with zstd. */
  readonly hasDefaults?: true;
  /** If set, a new file appears at this interval, and the oldest is deleted. A container's log has a folder of its own. */
  readonly churnSeconds?: number;
  /** The number of further files, which have one line and never change. */
  readonly finishedFiles?: number;
}

export const PARTITIONS = 12;

export const QUIET_HOST: Load = {
  name: "quiet host",
  files: 5,
  linesPerSecond: 100,
  format: "text",
  isParsed: false,
};
export const DEFAULT_HOST: Load = {
  ...QUIET_HOST,
  name: "host with defaults",
  files: 20,
  linesPerSecond: 2_000,
  hasDefaults: true,
};
export const BUSY_NODE: Load = {
  name: "busy node",
  files: 100,
  linesPerSecond: 10_000,
  format: "cri",
  isParsed: true,
};
/** Each file lives for 10 s, and is written to until it is deleted. */
export const CHURN: Load = {
  name: "churn",
  files: 50,
  linesPerSecond: 250,
  format: "cri",
  isParsed: false,
  churnSeconds: 0.2,
};
export const JOB_DIRECTORY: Load = { ...CHURN, name: "job directory", format: "text", finishedFiles: 3_000 };
/** The silence is not a multiple of a second, so that the lines meet every phase of a shipper's timers. */
export const IDLE_HOST: Load = { ...QUIET_HOST, name: "idle host", linesPerSecond: 1 / 4.382 };

export function compressionOf({ hasDefaults }: Load): "gzip" | "zstd" {
  return hasDefaults ? "gzip" : "zstd";
}

export function logGlob({ format }: Load, folder: string): string {
  return join(folder, format === "cri" ? "*/0.log" : "*.log");
}

/** Finished files have negative numbers. */
export function logPath({ format, finishedFiles }: Load, folder: string, file: number): string {
  if (finishedFiles !== undefined) return join(folder, `job-${finishedFiles + file + 1}.log`);
  return join(folder, format === "cri" ? `shop_orders-${file}/0.log` : `app-${file}.log`);
}
