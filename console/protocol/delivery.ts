/**
 * `delivery?q=TEXT&minute=30` is the grid of topics and hours, where `minute` is the UTC minute at which the browser's hours start.
 * `delivery/SINCE_MS?topic=NAME` is one of its cells. Every message is a full snapshot.
 */

export const DELIVERY_FEED = "delivery";
export const ACKNOWLEDGE_ACTION = "delivery/acknowledge";
export const HOUR_MS = 3_600_000;

/** As in conf/fleet/verdict.ts, whose imports need Node. */
type Verdict = "late" | "unknown" | "lost" | "possibly-lost" | "acknowledged" | "complete";

/** `pending`: the hour is not over, or a host that keeps up has not reported since its end. */
export type DeliveryState = Verdict | "pending";
export type OpenLoss = Extract<Verdict, "lost" | "possibly-lost">;

export interface DeliveryCell {
  readonly state: DeliveryState;
  /** A loss behind `late` or `unknown`, which take precedence. */
  readonly alsoLoss?: OpenLoss;
}

export interface GridRow {
  /** Absent for all topics. */
  readonly topic?: string | undefined;
  readonly cells: readonly DeliveryCell[];
}

export interface GridMessage {
  /** When each hour starts. The last is the running hour. */
  readonly hours: readonly number[];
  /** All topics, and then each by name. Empty if the fleet has no hosts. */
  readonly rows: readonly GridRow[];
  readonly moreTopics: number;
}

/** A gap of conf/fleet/watermark.ts, with its verdict. */
export interface ShownGap {
  readonly verdict: Verdict;
  readonly topic: string;
  readonly fromMs: number;
  readonly toMs: number;
  readonly reason: string;
  readonly fate?: OpenLoss | "rejected" | "deselected" | undefined;
  readonly files?: readonly { readonly path: string; readonly bytes: number }[] | undefined;
  readonly fileCount?: number | undefined;
  readonly bytes?: number | undefined;
  readonly acknowledged?: { readonly by: string; readonly atMs: number; readonly reason: string } | undefined;
}

export interface CellHost {
  readonly agent: string;
  readonly state: DeliveryState;
  /** 0 or absent if it has none. */
  readonly throughMs?: number | undefined;
  /** A clause. */
  readonly cause?: string | undefined;
  readonly gaps: readonly ShownGap[];
}

export interface CellMessage extends DeliveryCell {
  /** The hosts that ship to the topic, or may do so. */
  readonly counts: Partial<Record<DeliveryState, number>>;
  /** The hosts that are not complete, those with an open loss first. */
  readonly hosts: readonly CellHost[];
  readonly moreHosts: number;
  /** Including the hosts that are not listed. */
  readonly agentsWithLoss: readonly string[];
}

/** For a host's page. */
export interface HostDelivery {
  /** Furthest behind first. */
  readonly topics: readonly { readonly topic: string; readonly throughMs: number }[];
  /** Why it has no watermark, or why its watermark stands still, as a clause. */
  readonly note: string | undefined;
  /** False after a final stop or a dismissal. */
  readonly isAwaited: boolean;
  readonly gaps: readonly ShownGap[];
}

export interface AcknowledgeRequest {
  readonly agents: readonly string[];
  readonly topic?: string | undefined;
  readonly sinceMs: number;
  readonly untilMs: number;
  readonly reason: string;
}

export interface AcknowledgeResult {
  readonly gapCount: number;
  /** The hosts on which a gap may still be open. */
  readonly failures: readonly { readonly agent: string; readonly failure: string }[];
}
