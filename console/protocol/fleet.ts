/** The view Fleet. Times are of the server's wall clock. */

/**
 * The worst first.
 *
 * - `down`: no agent lives there.
 * - `failing`: its lines do not leave, or it does not do what its config says.
 * - `behind`: it ships, and does not keep up.
 * - `warning`: a person should look.
 */
export const HEALTHS = ["down", "failing", "behind", "warning", "healthy"] as const;
export type Health = (typeof HEALTHS)[number];
export type HealthCounts = Readonly<Record<Health, number>>;

export interface HostRow {
  /** Its `id`, and more where two agents share that. */
  readonly key: string;
  readonly id: string;
  /** Of its machine. */
  readonly name?: string | undefined;
  readonly health: Health;
  readonly groups: readonly string[];
  /** The worst that is the matter with it. */
  readonly why?: string | undefined;
  /** What to do about that. */
  readonly next?: string | undefined;
  /** How many further things a person has to act on. */
  readonly more?: number | undefined;
  /** The figures are absent where no status tells them. */
  readonly linesPerSecond?: number | undefined;
  readonly bytesBehind?: number | undefined;
  /** Of its oldest line that the destination has not confirmed. */
  readonly waitMs?: number | undefined;
  /** It does not keep up, whatever else is the matter with it. */
  readonly lags?: true | undefined;
  /** When it has last reported. */
  readonly asOfMs?: number | undefined;
  /** The store has no key of it any more: only the console remembers it. */
  readonly isGone?: true | undefined;
}

/** The whole fleet at one moment. */
export interface Sample {
  readonly atMs: number;
  /** Null: no agent tells. */
  readonly linesPerSecond: number | null;
  readonly bytesBehind: number;
  /** The longest of all hosts. */
  readonly waitMs: number;
}

export const SAMPLE_EVERY_MS = 2_000;
/** A quarter of an hour. */
export const SAMPLES_MAX = 450;

/** The first one has the worst hosts, and the next ones the rest. After that they have what has changed. */
export interface FleetMessage {
  readonly nowMs: number;
  /** Of the whole fleet, also while rows are still to come. */
  readonly counts: HealthCounts;
  /** New or changed. */
  readonly rows: readonly HostRow[];
  /** Their keys. */
  readonly removed: readonly string[];
  /** New ones. */
  readonly samples: readonly Sample[];
  readonly hasMore: boolean;
  /** How often hosts are asked to report. Absent: nobody asks, so a calm host reports every ten minutes. */
  readonly everyMs?: number | undefined;
}

/** Takes {@link ForgetHosts}. */
export const FORGET_ACTION = "forget-hosts";

export interface ForgetHosts {
  readonly ids: readonly string[];
}

export function countHealths(rows: Iterable<HostRow>): HealthCounts {
  const counts = { down: 0, failing: 0, behind: 0, warning: 0, healthy: 0 };
  for (const { health } of rows) counts[health] += 1;
  return counts;
}

/** Sorts as text: 10.0.0.9 before 10.0.0.10. */
export function nameOrder({ key }: HostRow): string {
  return key.replace(/\d+/g, (digits) => digits.padStart(6, "0"));
}

/** Sorts as text, the worst first. Of a lag only the number of its digits counts, so that rows do not swap places with each report. */
export function worstOrder(row: HostRow): string {
  const digits = row.lags ? String(row.bytesBehind).length : 0;
  return `${HEALTHS.indexOf(row.health)} ${99 - digits} ${nameOrder(row)}`;
}

export function byText(a: string, b: string): number {
  return Number(a > b) - Number(a < b);
}
