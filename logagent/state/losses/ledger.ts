import { type ByteRange, bytesIn, subtract, union } from "../../../base/byte-ranges.ts";
import { clipped } from "../../../base/text/format.ts";
import { acknowledgmentOf, covers } from "../../../conf/fleet/verdict.ts";
import type { Acknowledgment, Gap } from "../../../conf/fleet/watermark.ts";
import { type ItemSource, isOfUnopened, type LedgerItem, merged, mergeItems } from "./ledger-item.ts";

/** Beyond these limits items are merged, and only an acknowledgment closes a merged item. */
export const ITEMS_MAX = { closable: 20_000, final: 256 } as const;
/** Further ranges of a stream begin a new item. */
const RANGES_MAX = 256;
/** A flood skips lines again and again, and those items last as long as their file. */
const SKIPS_JOINED_WITHIN_MS = 1_800_000;
const TEXT_CHARACTERS_MAX = 200;

export type GapItem = LedgerItem & Gap;
export type NewItem = Pick<
  LedgerItem,
  "topic" | "fate" | "reason" | "fromMs" | "toMs" | "closesBy" | "acknowledged"
> & {
  readonly source: ItemSource;
  readonly noticedAtMs: number;
};

/**
 * The lines that the watermark may pass although they have not arrived, with their fates. An item stays open until its lines arrive
 * after all, or an operator acknowledges it. conf/fleet/verdict.ts gives the verdict. This class does no I/O.
 */
export class Ledger {
  onChange: (() => void) | undefined;
  /** By path. Items without a source are under undefined. */
  readonly #items = new Map<string | undefined, Set<LedgerItem>>();
  readonly #sealed = new WeakSet<LedgerItem>();
  #acknowledged: readonly Gap[] = [];
  #addedSinceCompaction = 0;

  get items(): LedgerItem[] {
    return [...this.#items.values()].flatMap((all) => [...all]);
  }

  /** Open and acknowledged. */
  get gaps(): GapItem[] {
    return this.items.filter(isGap);
  }

  ofStream({ sink, path, stream }: Pick<ItemSource, "sink" | "path" | "stream">): LedgerItem[] {
    return [...(this.#items.get(path) ?? [])].filter(
      ({ source }) => source?.sink === sink && source.stream === stream,
    );
  }

  /** The gaps that may stand for a loss record. There are none if it was withdrawn. */
  gapsOf({ path, noticedAtMs }: { readonly path: string; readonly noticedAtMs: number }): GapItem[] {
    // The loss journal has whole milliseconds.
    const isThen = (item: LedgerItem) =>
      Math.floor(item.firstNoticedMs) <= noticedAtMs && noticedAtMs <= item.lastNoticedMs;
    return [path, undefined].flatMap((key) => [...(this.#items.get(key) ?? [])].filter(isThen)).filter(isGap);
  }

  isOpen(loss: { readonly path: string; readonly noticedAtMs: number }): boolean {
    return this.gapsOf(loss).some(isOpen);
  }

  /** Adds saved items, or gaps that have only their published form. */
  restore(items: readonly (LedgerItem | Gap)[]): void {
    this.#addedSinceCompaction += items.length;
    for (const item of items)
      this.replace(undefined, { firstNoticedMs: item.fromMs, lastNoticedMs: item.toMs, ...item });
  }

  /** Bytes that are reported twice, as after a crash, count once. */
  add({ noticedAtMs, reason, ...fields }: NewItem): void {
    const times = { firstNoticedMs: noticedAtMs, lastNoticedMs: noticedAtMs };
    const item = this.#afterAcknowledged({
      ...fields,
      ...times,
      reason: clipped(reason, TEXT_CHARACTERS_MAX),
    });
    const earlier = this.ofStream(fields.source).findLast(
      (one) => !this.#sealed.has(one) && continues(item, one),
    );
    const ranges = union([...(earlier?.source?.ranges ?? []), ...fields.source.ranges]);
    this.replace(earlier, withRanges({ ...item, ...(earlier && merged([earlier, item])) }, ranges));
    if (earlier === undefined && ++this.#addedSinceCompaction >= ITEMS_MAX.final) this.#compact();
  }

  /** An operator has seen these items, and may acknowledge them. So later losses don't extend them. */
  seal(items: readonly LedgerItem[]): void {
    for (const item of items) this.#sealed.add(item);
  }

  /** Undefined adds or removes an item. */
  replace(before: LedgerItem | undefined, after: LedgerItem | undefined): void {
    if (before !== undefined) {
      const ofPath = this.#items.get(before.source?.path);
      if (ofPath?.delete(before) && ofPath.size === 0) this.#items.delete(before.source?.path);
    }
    if (after !== undefined)
      this.#items.getOrInsertComputed(after.source?.path, () => new Set<LedgerItem>()).add(after);
    this.onChange?.();
  }

  /** Takes ranges out of an item, and removes the item with its last byte. */
  settle(item: LedgerItem, settled: readonly ByteRange[]): void {
    const ranges = item.source?.ranges ?? [];
    const rest = subtract(ranges, settled);
    if (bytesIn(rest) < bytesIn(ranges))
      this.replace(item, rest.length === 0 ? undefined : withRanges(item, rest));
  }

  /** Rejected lines after a checkpoint's offset are sent again. If there are any, this returns a listener for accepted bytes. */
  watchResent(
    stream: Pick<ItemSource, "sink" | "path" | "stream">,
    offset: number,
  ): ((from: number, to: number) => void) | undefined {
    const rejected = () => this.ofStream(stream).filter(({ fate }) => fate === "rejected");
    const end = Math.max(0, ...rejected().map(({ source }) => source?.ranges.at(-1)?.[1] ?? 0));
    if (end <= offset) return undefined;
    return (from, to) => {
      if (from < end) for (const item of rejected()) this.settle(item, [[from, to]]);
    };
  }

  /** A file that was gone before an agent opened it has a stream after all. Its gap closes when that stream is delivered. */
  found({ sink, path, stream }: Pick<ItemSource, "sink" | "path" | "stream">, goneAtMs: number): void {
    const item = [...(this.#items.get(path) ?? [])].find(
      (one) =>
        one.source?.sink === sink &&
        one.closesBy === undefined &&
        one.firstNoticedMs >= goneAtMs &&
        isOfUnopened(one),
    );
    if (item?.source === undefined) return;
    // It has an item for each topic of its routes.
    for (const one of this.ofStream(item.source).filter(
      ({ firstNoticedMs }) => firstNoticedMs === item.firstNoticedMs,
    ))
      this.replace(one, { ...one, closesBy: "return", source: { ...item.source, stream } });
  }

  /** Applies the acknowledgments in the store. An item keeps its acknowledgment even if the store loses it. */
  applyAcknowledged(gaps: readonly Gap[]): void {
    this.#acknowledged = gaps;
    if (gaps.length > 0) this.acknowledge((item) => (isGap(item) ? acknowledgmentOf(item, gaps) : undefined));
  }

  acknowledge(find: (item: LedgerItem) => Acknowledgment | undefined): void {
    for (const item of this.items.filter(isOpen)) {
      const acknowledged = find(item);
      if (acknowledged !== undefined) this.replace(item, { ...item, acknowledged });
    }
  }

  /** No earlier acknowledgment may cover a new gap. It could if the lines are old, or if the clock was set back. */
  #afterAcknowledged(item: LedgerItem): LedgerItem {
    const covering = this.#acknowledged.filter((seen) => isGap(item) && covers(seen, item));
    return { ...item, toMs: Math.max(item.toMs, ...covering.map(({ toMs }) => toMs + 1)) };
  }

  /** The newest items stay as they are. The others are merged, and the oldest acknowledgments are left to the store. */
  #compact(): void {
    // A merged backlog would be recorded again. The checkpoints bound the number of those items.
    const all = this.gaps
      .filter(({ fate, closesBy }) => fate !== "deselected" || closesBy === undefined)
      .sort((a, b) => b.lastNoticedMs - a.lastNoticedMs);
    const old = [
      ...all.filter(({ closesBy }) => closesBy !== undefined).slice(ITEMS_MAX.closable),
      ...all.filter(({ closesBy }) => closesBy === undefined).slice(ITEMS_MAX.final),
    ];
    for (const item of old) this.replace(item, undefined);
    this.restore(mergeItems(old.filter(isOpen), ITEMS_MAX.final));
    this.restore(
      mergeItems(
        old.filter((item) => !isOpen(item)),
        0,
      ).slice(-ITEMS_MAX.final),
    );
    this.#addedSinceCompaction = 0;
  }
}

function isGap(item: LedgerItem): item is GapItem {
  return item.fate !== "skipped" && item.fate !== "unfinished" && item.returnedAtMs === undefined;
}

/** Whether its lines are missing, and no operator has accepted that. */
export function isOpen({ fate, acknowledged, returnedAtMs }: LedgerItem): boolean {
  return fate !== "unfinished" && acknowledged === undefined && returnedAtMs === undefined;
}

function continues(item: LedgerItem, earlier: LedgerItem): boolean {
  if (!isOpen(item) || !isOpen(earlier) || (earlier.source?.ranges.length ?? 0) >= RANGES_MAX) return false;
  const isSameKind =
    earlier.topic === item.topic && earlier.fate === item.fate && earlier.closesBy === item.closesBy;
  const pauseMaxMs = item.fate === "skipped" ? SKIPS_JOINED_WITHIN_MS : 0;
  return isSameKind && item.fromMs <= earlier.toMs + pauseMaxMs && earlier.fromMs <= item.toMs;
}

function withRanges(item: LedgerItem, ranges: readonly ByteRange[]): LedgerItem {
  if (item.source === undefined) return item;
  const bytes = bytesIn(ranges);
  const files = [{ path: clipped(item.source.path, TEXT_CHARACTERS_MAX), bytes }];
  return { ...item, source: { ...item.source, ranges }, files, fileCount: 1, bytes };
}
