/** The Fleet view. Timestamps use the server's wall clock. */

/**
 * Worst first.
 *
 * - `down`: no agent is running.
 * - `failing`: the host doesn't deliver its lines, or doesn't run its config.
 * - `behind`: it delivers but doesn't keep up.
 * - `warning`: it needs an operator's attention.
 */
export const HEALTHS = ["down", "failing", "behind", "warning", "healthy"] as const;
export type Health = (typeof HEALTHS)[number];
export type HealthCounts = Readonly<Record<Health, number>>;

export interface HostRow {
  /** The `id`, plus the instance ID if two agents share the `id`. */
  readonly key: string;
  readonly id: string;
  readonly name?: string | undefined;
  readonly health: Health;
  readonly groups: readonly string[];
  /** The host's most severe problem. */
  readonly why?: string | undefined;
  /** Advice for that problem. */
  readonly next?: string | undefined;
  /** The number of other problems that need action. */
  readonly more?: number | undefined;
  /** The stats are absent if the status doesn't report them. */
  readonly linesPerSecond?: number | undefined;
  readonly bytesReadPerSecond?: number | undefined;
  readonly bytesBehind?: number | undefined;
  /** The age of the oldest unacknowledged line. */
  readonly waitMs?: number | undefined;
  /** Set if the host is behind, even when `health` shows something worse. */
  readonly lags?: true | undefined;
  /** The earliest watermark of its topics, by the host's clock. */
  readonly watermarkMs?: number | undefined;
  /** When the host last reported. */
  readonly asOfMs?: number | undefined;
  /** Set if the store has no keys for the host and only the console remembers it. */
  readonly isGone?: true | undefined;
}

/** Fleet-wide stats at one point in time. */
export interface Sample {
  readonly atMs: number;
  /** Null if no agent reports a rate. */
  readonly linesPerSecond: number | null;
  readonly bytesBehind: number;
  /** The maximum over all hosts. */
  readonly waitMs: number;
}

export const SAMPLE_INTERVAL_MS = 2_000;
/** 15 minutes. */
export const SAMPLES_MAX = 450;

/** The first message has the worst hosts and the next ones have the rest. After that, messages are deltas. */
export interface FleetMessage {
  readonly nowMs: number;
  /** Covers the whole fleet, even while more rows are to come. */
  readonly counts: HealthCounts;
  /** New or changed rows. */
  readonly rows: readonly HostRow[];
  /** The keys of removed rows. */
  readonly removed: readonly string[];
  /** New samples. */
  readonly samples: readonly Sample[];
  readonly hasMore: boolean;
  /** The requested report interval. If absent, a host whose state doesn't change reports every ten minutes. */
  readonly everyMs?: number | undefined;
}

/** The body is {@link ForgetHosts}. */
export const FORGET_ACTION = "forget-hosts";

export interface ForgetHosts {
  readonly ids: readonly string[];
}

export function countHealths(rows: Iterable<HostRow>): HealthCounts {
  const counts = { down: 0, failing: 0, behind: 0, warning: 0, healthy: 0 };
  for (const { health } of rows) counts[health] += 1;
  return counts;
}

/** A sort key that puts 10.0.0.9 before 10.0.0.10. */
export function nameOrder({ key }: HostRow): string {
  return key.replace(/\d+/g, (digits) => digits.padStart(6, "0"));
}

/** A sort key, worst first. Only a backlog's order of magnitude counts, so rows don't swap with every report. */
export function worstOrder(row: HostRow): string {
  const digits = row.lags ? String(row.bytesBehind).length : 0;
  return `${HEALTHS.indexOf(row.health)} ${99 - digits} ${nameOrder(row)}`;
}

export function byText(a: string, b: string): number {
  return Number(a > b) - Number(a < b);
}
