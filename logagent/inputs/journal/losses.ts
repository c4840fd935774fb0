/** Only the newest loss records are kept. The totals include all. */
const LOSSES_KEPT_MAX = 100;
/** Losses with the same reason within this window are merged. */
const MERGED_WITHIN_MS = 60_000;

export const LOSS_REASONS = {
  removed: "vacuumed or deleted before they were read",
  notShown: "in a file that is damaged, or that journalctl cannot read",
  cutOff: "gone with the journal of an earlier boot",
  suppressed: "suppressed by the rate limit of journald",
} as const;

/** systemd journal entries that can no longer be shipped. It is unknown how many would have passed the filters. */
export interface JournalLoss {
  /** Absent if the sequence numbers give no count. It may be 0. */
  readonly entries?: number | undefined;
  readonly reason: string;
  /** Milliseconds since the Unix epoch. */
  readonly noticedAtMs: number;
}

/** All losses of one config entry, across agent restarts. */
export interface JournalLosses {
  readonly entries: number;
  /** Losses without a number of entries. */
  readonly unknown: number;
  /** Newest first. */
  readonly records: readonly JournalLoss[];
}

export const NO_LOSSES: JournalLosses = { entries: 0, unknown: 0, records: [] };

/** `isNew` is false if the loss was merged into the newest loss record. */
export function withLoss(
  { entries, unknown, records }: JournalLosses,
  loss: JournalLoss,
): { readonly losses: JournalLosses; readonly isNew: boolean } {
  const [newest, ...older] = records;
  const isNear =
    newest?.reason === loss.reason && Math.abs(loss.noticedAtMs - newest.noticedAtMs) < MERGED_WITHIN_MS;
  const merged =
    isNear && newest.entries !== undefined && loss.entries !== undefined
      ? [{ ...newest, entries: newest.entries + loss.entries }, ...older]
      : undefined;
  const losses = {
    entries: entries + (loss.entries ?? 0),
    unknown: unknown + (loss.entries === undefined ? 1 : 0),
    records: merged ?? [loss, ...records].slice(0, LOSSES_KEPT_MAX),
  };
  return { losses, isNew: merged === undefined };
}

/** `up to 40 entries vacuumed or deleted before they were read` */
export function lossText({ entries, reason }: Omit<JournalLoss, "noticedAtMs">): string {
  return entries === undefined ? `entries ${reason}` : `up to ${entries} entries ${reason}`;
}
