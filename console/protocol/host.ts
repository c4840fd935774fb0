/** The topic `host/ID`. One host is small, so each message is the whole. */
import type { Health } from "./fleet.ts";

/** "gone": its agent has ended since this console saw it, and its status was its only key. */
export type HostMessage =
  | HostView
  | { readonly kind: "gone" }
  | { readonly kind: "unknown"; readonly hint: string };

export interface HostView {
  readonly kind: "host";
  readonly id: string;
  readonly health: Health;
  /** Undefined: there is no status, or it cannot be read. */
  readonly agent: HostAgent | undefined;
  /** In the order in which they count. */
  readonly groups: readonly string[];
  readonly config: "applied" | "waiting" | "refused" | "none" | "unknown";
  /** The worst first. */
  readonly findings: readonly HostFinding[];
  /** The worst first. */
  readonly tasks: readonly HostTask[];
  /** Tasks for which the view has no room. */
  readonly moreTasks: number;
  /** Entries of its lists that do not run. */
  readonly unused: readonly UnusedEntry[];
  /** The newest first. */
  readonly losses: readonly HostLoss[];
  /** "live": the agent tells the figures every few seconds. "status": they are those of its status. */
  readonly figures: "live" | "status";
  /** Sentences on what the view cannot show, and why. */
  readonly notes: readonly string[];
}

export interface HostAgent {
  readonly hostname: string | undefined;
  readonly version: string;
  /** ISO 8601, by the agent's clock. */
  readonly startedAt: string;
  /** Of the status. Undefined: it does not say, or the figures are live. */
  readonly ageMs: number | undefined;
  readonly linesPerSecond: number | undefined;
  readonly bytesBehind: number;
  readonly oldestUnackedAgeMs: number;
  /** Since the agent started, as its last status tells. */
  readonly linesDelivered: number;
  readonly bytesLost: number;
  readonly files: number;
}

/** A list that an operator edits. */
export interface ListName {
  /** Undefined: the host's own list. */
  readonly group: string | undefined;
}

export type Severity = "critical" | "error" | "warning" | "note";

export interface HostFinding {
  readonly severity: Severity;
  readonly problem: string;
  /** What to do. */
  readonly next: string;
  /** Where that is done, if it is done in a list. */
  readonly lists: readonly ListName[];
}

export interface HostTask {
  readonly path: string;
  readonly topic: string;
  /** Undefined: nobody knows, or the task is on its way out. */
  readonly list: ListName | undefined;
  /** A few plain words. */
  readonly state: string;
  /** Undefined: nothing is the matter with it. */
  readonly severity: Severity | undefined;
  /** Each figure is undefined where nobody tells. */
  readonly bytesBehind: number | undefined;
  readonly entriesBehind: number | undefined;
  readonly linesPerSecond: number | undefined;
  /** By the entry's rules, since the task started. */
  readonly linesDropped: number | undefined;
  /** Those furthest behind first. */
  readonly files: readonly HostFile[];
  readonly moreFiles: number;
  /** Its rotated files that have nothing left to ship. Undefined: the agent names none. */
  readonly rotated?: { readonly count: number; readonly newest: readonly ShippedFile[] } | undefined;
}

export interface HostFile {
  readonly path: string;
  readonly size: number;
  /** Every byte before it has arrived. */
  readonly offset: number;
  readonly isRotated: boolean;
}

export interface ShippedFile {
  /** Before the rotation. */
  readonly path: string;
  /** By all runs of the agent. */
  readonly bytesShipped: number;
  readonly writtenAtMs?: number | undefined;
}

export interface UnusedEntry {
  readonly path: string;
  readonly list: ListName;
  /** The list that counts instead. Undefined: this entry turns its path off. */
  readonly by: ListName | undefined;
}

export interface HostLoss {
  readonly path: string;
  /** Undefined: nobody saw how many there were, perhaps none. */
  readonly bytes: number | undefined;
  readonly reason: string;
  /** ISO 8601. */
  readonly at: string;
}
