/** The `host/ID` feed. One host's data is small, so every message is a full snapshot. */

import type { HostDelivery } from "./delivery.ts";
import type { Health } from "./fleet.ts";

/** "gone": the agent has stopped, and the host has no key left but its watermarks. */
export type HostMessage =
  | ((HostView | { readonly kind: "gone" }) & { readonly delivery?: HostDelivery })
  | { readonly kind: "unknown"; readonly hint: string };

export interface HostView {
  readonly kind: "host";
  readonly id: string;
  readonly health: Health;
  /** Undefined if the status is missing or unreadable. */
  readonly agent: HostAgent | undefined;
  /** In order of precedence. */
  readonly groups: readonly string[];
  readonly config: "applied" | "waiting" | "refused" | "none" | "unknown";
  /** Worst first. */
  readonly findings: readonly HostFinding[];
  /** Worst first. */
  readonly tasks: readonly HostTask[];
  /** The number of tasks omitted from `tasks`. */
  readonly moreTasks: number;
  /** Entries that are turned off or overridden. */
  readonly unused: readonly UnusedEntry[];
  /** Newest first. */
  readonly losses: readonly HostLoss[];
  /** The source of the stats: a query to the agent every few seconds ("live"), or its status key. */
  readonly figures: "live" | "status";
  /** Explanations of what the view cannot show. */
  readonly notes: readonly string[];
}

export interface HostAgent {
  readonly hostname: string | undefined;
  readonly version: string;
  /** ISO 8601, by the agent's clock. */
  readonly startedAt: string;
  /** The age of the status. The list that has the task's entry. Undefined if the list is unknown or the stats are live. */
  readonly ageMs: number | undefined;
  readonly linesPerSecond: number | undefined;
  readonly bytesBehind: number;
  readonly oldestUnackedAgeMs: number;
  /** Since the agent started, as of its last status. */
  readonly linesDelivered: number;
  readonly bytesLost: number;
  /** The number of losses of unknown size. */
  readonly lossesUnknown: number;
  readonly files: number;
}

/** Identifies an editable list. */
export interface ListName {
  /** Undefined for the host's own list. */
  readonly group: string | undefined;
}

export type Severity = "critical" | "error" | "warning" | "note";

export interface HostFinding {
  readonly severity: Severity;
  readonly problem: string;
  /** Advice, unless `problem` includes it. */
  readonly next: string | undefined;
  /** The lists to edit, if the fix is a config change. */
  readonly lists: readonly ListName[];
}

export interface HostTask {
  readonly path: string;
  readonly topic: string;
  /** The list that has the task's entry. Undefined if the list is unknown or the task is being removed. */
  readonly list: ListName | undefined;
  /** A short label for display. */
  readonly state: string;
  /** Undefined if the task is healthy. */
  readonly severity: Severity | undefined;
  /** Each stat is undefined if the agent doesn't report it. */
  readonly bytesBehind: number | undefined;
  readonly entriesBehind: number | undefined;
  readonly linesPerSecond: number | undefined;
  /** Dropped by the entry's rules since the task started. */
  readonly linesDropped: number | undefined;
  readonly parseFailures?: number;
  /** Largest backlog first. */
  readonly files: readonly HostFile[];
  readonly moreFiles: number;
  /** Fully shipped rotated files. Undefined if the agent reports none. */
  readonly rotated?: { readonly count: number; readonly newest: readonly ShippedFile[] } | undefined;
}

export interface HostFile {
  readonly path: string;
  readonly size: number;
  /** The acknowledged offset. */
  readonly offset: number;
  readonly isRotated: boolean;
}

export interface ShippedFile {
  /** The path before rotation. */
  readonly path: string;
  /** Summed over all runs of the agent. */
  readonly bytesShipped: number;
  readonly writtenAtMs?: number | undefined;
}

export interface UnusedEntry {
  readonly path: string;
  readonly list: ListName;
  /** The list that overrides the entry. Undefined if the entry itself turns its path off. */
  readonly by: ListName | undefined;
}

export interface HostLoss {
  readonly path: string;
  /** Undefined if the amount is unknown. It may be zero. */
  readonly bytes: number | undefined;
  readonly reason: string;
  /** ISO 8601. */
  readonly at: string;
}

/** The `tail/ID?path=` feed. The server buffers nothing: each message has only new lines. */
export interface TailMessage {
  readonly state: TailState;
  readonly items: readonly TailItem[];
}

export type TailState =
  | { readonly kind: "asking" | "live" }
  /** No lines arrive, and the server keeps retrying. Both fields are full sentences. */
  | { readonly kind: "stuck"; readonly problem: string; readonly next: string };

/** A line, or a count of lines that were shipped at this point but aren't shown. */
export type TailItem = TailLine | { readonly skipped: number };

interface TailLine {
  /** When the agent read the line, by the agent's clock. */
  readonly atMs: number;
  /** The file's path, or the derived path of a journal or syslog input. */
  readonly source: string;
  readonly text: string;
  /** The number of bytes cut from the end of `text` for display. They were shipped. */
  readonly moreBytes?: number | undefined;
}

/** The body of `host/sample`, which responds with {@link SampleResult}. */
export interface SampleRequest {
  readonly id: string;
  /** The path of a running entry. */
  readonly path: string;
}

export interface SampleResult {
  /** The lines as the running entry has shipped them: filtered and redacted. */
  readonly lines: readonly string[];
  /** Why there are no lines. */
  readonly problem: string | null;
}
