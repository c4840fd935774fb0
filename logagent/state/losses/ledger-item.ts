// One item of the ledger, and how items are merged. Merging makes a gap wider in time, and never changes its topic or its fate.

import { z } from "zod";
import { counted } from "../../../base/text/format.ts";
import { describeLossReason } from "../../../conf/diagnostics/loss-reasons.ts";
import { GAP_FATES, gapSchema } from "../../../conf/fleet/watermark.ts";

const FILES_LISTED_MAX = 3;

export const itemSchema = gapSchema.extend({
  /**
   * Two fates are no gaps. `skipped`: a rate limit has skipped the lines, and a replay can still send them. `unfinished`: the bytes
   * were no record yet when their entry was removed.
   */
  fate: z.enum([...GAP_FATES, "skipped", "unfinished"]).optional(),
  /** When the agent noticed the first and the last of these lines. */
  firstNoticedMs: z.number(),
  lastNoticedMs: z.number(),
  /** Absent for merged items, and for the gaps of 0.5.0 or of another data directory. */
  source: z
    .object({
      sink: z.string(),
      entry: z.string(),
      path: z.string(),
      /** A stream ID, and the bytes that it is known to lack. */
      stream: z.string().optional(),
      ranges: z.array(z.tuple([z.number(), z.number()]).readonly()).readonly(),
    })
    .optional(),
  /** How the lines can still arrive. `return`: their file comes back, or an entry selects it again. */
  closesBy: z.enum(["return", "replay"]).optional(),
  /** When the file returned. From then on its lines are owed again, so the item holds the watermark, and is no gap. */
  returnedAtMs: z.number().optional(),
});

export type LedgerItem = Readonly<z.output<typeof itemSchema>>;
export type ItemSource = Readonly<NonNullable<LedgerItem["source"]>>;

/** Merges the items of one kind that overlap, and then the closest ones for their age, down to `countMax` or one of each kind. */
export function mergeItems(items: readonly LedgerItem[], countMax: number): LedgerItem[] {
  const sorted = items.toSorted((a, b) => a.fromMs - b.fromMs);
  const kinds = [...Map.groupBy(sorted, kindOf).values()].map((all) =>
    mergeRuns(all, (item, toMs) => item.fromMs <= toMs),
  );
  const newestMs = items.reduce((newest, { toMs }) => Math.max(newest, toMs), 0);
  const pauses = kinds.flatMap((all) =>
    all.slice(1).map((item, index) => ({
      item,
      cost: (item.fromMs - all[index]!.toMs) / (newestMs - item.fromMs + 1),
    })),
  );
  const excess = Math.max(0, pauses.length + kinds.length - countMax);
  const bridged = new Set(
    pauses
      .sort((a, b) => a.cost - b.cost)
      .slice(0, excess)
      .map(({ item }) => item),
  );
  return kinds.flatMap((all) => mergeRuns(all, (item) => bridged.has(item))).sort((a, b) => a.toMs - b.toMs);
}

function kindOf({ topic, fate, acknowledged }: LedgerItem): string {
  return `${topic} ${fate} ${acknowledged?.atMs}`;
}

/** `continues` gets the end of the run so far. */
function mergeRuns(
  items: readonly LedgerItem[],
  continues: (item: LedgerItem, toMs: number) => boolean,
): LedgerItem[] {
  const runs: LedgerItem[][] = [];
  let toMs = 0;
  for (const item of items) {
    const run = runs.at(-1);
    if (run !== undefined && continues(item, toMs)) run.push(item);
    else runs.push([item]);
    toMs = Math.max(toMs, item.toMs);
  }
  return runs.map((run) => (run.length === 1 ? run[0]! : merged(run)));
}

/** It has the reason of the first item. There must be one. */
export function merged(items: readonly LedgerItem[]): LedgerItem {
  const { topic, fate, reason, acknowledged } = items[0]!;
  const byPath = Map.groupBy(
    items.flatMap(({ files = [] }) => files),
    ({ path }) => path,
  );
  const files = Array.from(byPath, ([path, parts]) => ({ path, bytes: totalBytes(parts) }));
  const unlisted = items.reduce((sum, { files = [], fileCount = 0 }) => sum + fileCount - files.length, 0);
  return {
    topic,
    fate,
    reason,
    acknowledged,
    fromMs: items.map((one) => one.fromMs).reduce((a, b) => Math.min(a, b)),
    toMs: items.map((one) => one.toMs).reduce((a, b) => Math.max(a, b)),
    firstNoticedMs: items.map((one) => one.firstNoticedMs).reduce((a, b) => Math.min(a, b)),
    lastNoticedMs: items.map((one) => one.lastNoticedMs).reduce((a, b) => Math.max(a, b)),
    files: files.sort((a, b) => b.bytes - a.bytes).slice(0, FILES_LISTED_MAX),
    fileCount: files.length + unlisted,
    bytes: totalBytes(items),
  };
}

/** A part whose size is unknown counts as 0. */
export function totalBytes(parts: readonly { readonly bytes?: number | undefined }[]): number {
  return parts.reduce((sum, { bytes = 0 }) => sum + bytes, 0);
}

export function describeItem({
  topic,
  reason,
  bytes = 0,
  fileCount = 0,
}: Pick<LedgerItem, "topic" | "reason" | "bytes" | "fileCount">): string {
  const others = fileCount > 1 ? `, and ${counted(fileCount - 1, "more file")}` : "";
  return `topic ${topic}${bytes > 0 ? `, ${counted(bytes, "byte")}` : ""}: ${reason}${others}`;
}

/** Whether it is about a file that was gone before it was opened. If another version has worded that differently, the gap stays. */
export function isOfUnopened({ reason }: LedgerItem): boolean {
  return reason.startsWith(`possible loss (${describeLossReason("gone before it was opened")})`);
}
