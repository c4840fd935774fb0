/**
 * Finds the records that live shipping has withheld. The skip journal has the ranges that a rate limit skipped. What filters
 * and sampling left out is found by running the rules of that time again, which the delivery log names.
 */

import { isDeepStrictEqual } from "node:util";
import type { Abortable } from "../../base/async/abort.ts";
import {
  type ByteRange,
  bytesIn,
  clip,
  hasOffset,
  indexOfOffset,
  subtract,
  union,
} from "../../base/byte-ranges.ts";
import { getOrCompute } from "../../base/memoize.ts";
import { counted, withoutFraction } from "../../base/text/format.ts";
import type { FileEntry } from "../../conf/collect/entry.ts";
import { pathMatcher, type Selection } from "../../conf/fleet/replay.ts";
import { splitRecordKey, withheldOf } from "../../conf/fleet/segment.ts";
import type { ReadyFileSettings } from "../inputs/file/public.ts";
import { NO_TOPIC } from "../outputs/output.ts";
import { withoutRecordRules } from "../pipeline/rules/explain.ts";
import { hasFilters, NO_FILTERS, type SelectionRules, selectionOf } from "../pipeline/rules/selection.ts";
import type { SinkRuntime } from "../runtime/sink-runtime.ts";
import type { Skip } from "../state/checkpoints/skip-journal.ts";
import type { FileSegment } from "../state/deliveries/segment-codec.ts";
import { eachSegment } from "./delivered.ts";
import { recordKeys } from "./read-records.ts";
import type { StoredFile } from "./stored-files.ts";

/** Where the delivery log is missing, a file is examined in stretches of this size. */
const UNLOGGED_BYTES = 4 * 1024 * 1024;

/** Bytes of one file that were shipped under the same rules. */
interface Stretch {
  readonly range: ByteRange;
  readonly rules: SelectionRules;
  /** Undefined if the delivery log lacks the stretch. `rules` are then the current ones. */
  readonly logged: FileSegment | undefined;
}

interface FileHistory {
  /** The bytes that the checkpoint has passed. */
  readonly passed: ByteRange;
  /** The segments that have withheld something. */
  readonly segments: FileSegment[];
  /** The bytes that the delivery log has. */
  readonly logged: [from: number, to: number][];
}

/** The rules under which withheld records are sent: all of the entry's but those that withheld them. */
export function releasingRules({ rules, texts }: ReadyFileSettings): FileEntry {
  const isReleased = rules.replayFiltered === true && texts.topic !== NO_TOPIC;
  return { ...rules, sample: undefined, ...(isReleased && NO_FILTERS) };
}

/** What a sink has withheld, as of one instant. */
export class WithheldHistory {
  readonly #runtime: SinkRuntime;
  readonly #selection: Selection;
  readonly #files = new Map<string, FileHistory>();
  #coveredSinceMs = Number.POSITIVE_INFINITY;
  /** The lines of the time range that filters keep on the host. */
  #keptLines = 0;

  private constructor(runtime: SinkRuntime, selection: Selection) {
    this.#runtime = runtime;
    this.#selection = selection;
  }

  static async read(
    runtime: SinkRuntime,
    selection: Selection,
    options: Abortable,
  ): Promise<WithheldHistory> {
    const history = new WithheldHistory(runtime, selection);
    const files = history.#files;
    const isWanted = pathMatcher(selection.path);
    const snapshot = () => {
      runtime.deliveries?.closeSegments();
      for (const { id, path, offset, account } of runtime.checkpoints.all())
        if (isWanted(path))
          files.set(id, { passed: [offset - account.acked, offset], segments: [], logged: [] });
    };
    if (runtime.deliveries === undefined) {
      snapshot();
      return history;
    }
    const log = await eachSegment(runtime, { ...options, isWanted: () => true, snapshot }, (segment) => {
      if (segment.unknown === "gap" || !isWanted(segment.path)) return;
      const { segments, logged } = getOrCompute(files, segment.file, () => ({
        passed: [0, 0] as const,
        segments: [],
        logged: [],
      }));
      const last = logged.at(-1);
      if (last?.[1] === segment.from) last[1] = segment.to;
      else logged.push([segment.from, segment.to]);
      if (withheldOf(segment) > 0) segments.push(segment);
    });
    history.#coveredSinceMs = log.coveredSinceMs;
    return history;
  }

  /** `rules` are the file's current ones. Without line times, the times at which the lines were read select them. */
  async recordsOf(
    file: StoredFile,
    { rules, hasLineTimes }: { readonly rules: FileEntry; readonly hasLineTimes: boolean },
  ): Promise<WithheldRecords> {
    const { passed = [0, 0], segments = [], logged = [] } = this.#files.get(file.id) ?? {};
    const { sinceMs, untilMs } = this.#selection;
    // A line can be read long after it was written.
    const isInRange = (firstMs: number, lastMs: number) =>
      lastMs >= sinceMs && Math.min(firstMs, file.mtimeMs) < untilMs;
    const current = selectionOf(rules);
    const mayDiffer = rules.sample !== undefined || rules.replayFiltered === true;
    const keepsFiltered = hasFilters(rules) && rules.replayFiltered !== true;
    const stretches: Stretch[] = [];
    for (const segment of segments) {
      const { from, to, firstMs, lastMs, filtered, sampled = 0, selection = "" } = segment;
      if (filtered + sampled === 0 || !(hasLineTimes || isInRange(firstMs, lastMs))) continue;
      const former = this.#runtime.deliveries?.selections.get(selection);
      if (keepsFiltered && isInRange(firstMs, lastMs)) this.#keptLines += filtered;
      if (keepsFiltered && sampled === 0 && isDeepStrictEqual(former ?? current, current)) continue;
      // Without its rules, the whole segment may have been withheld.
      stretches.push({
        range: [from, Math.min(to, passed[1])],
        rules: former ?? current ?? NOTHING_SHIPPED,
        logged: segment,
      });
    }
    if (current !== undefined && mayDiffer)
      for (const [start, end] of subtract([passed], logged))
        for (let from = start; from < end; from += UNLOGGED_BYTES)
          stretches.push({
            range: [from, Math.min(end, from + UNLOGGED_BYTES)],
            rules: current,
            logged: undefined,
          });
    const skips = await this.#runtime.checkpoints.skips.skipsOf(file.id);
    const isSelected = ({ atMs }: Skip) => hasLineTimes || isInRange(atMs, atMs);
    const skipped = clip(union(skips.filter(isSelected).map(({ range }) => range)), passed);
    return new WithheldRecords(file, {
      skipped,
      stretches: stretches.filter(({ range }) => range[0] < range[1]).sort((a, b) => a.range[0] - b.range[0]),
    });
  }

  /** The lines that sampling or a limit has withheld in the time range, by file. */
  *withheldLines(): Generator<{ readonly id: string; readonly path: string; readonly lines: number }> {
    const { sinceMs, untilMs } = this.#selection;
    for (const [id, { segments }] of this.#files) {
      const inRange = segments.filter(({ firstMs, lastMs }) => lastMs >= sinceMs && firstMs < untilMs);
      const lines = inRange.reduce((sum, { sampled = 0, skipped = 0 }) => sum + sampled + skipped, 0);
      if (lines > 0) yield { id, path: inRange[0]!.path, lines };
    }
  }

  /** Call this after {@link recordsOf}. */
  get notes(): readonly string[] {
    const since = this.#coveredSinceMs;
    const lacking = Number.isFinite(since)
      ? `the delivery log begins at ${withoutFraction(new Date(since).toISOString())}, so earlier lines`
      : "only a Kafka sink has a delivery log, so lines";
    return [
      ...(since > this.#selection.sinceMs
        ? [`inexact: ${lacking} are chosen by the current filters and sampling`]
        : []),
      ...(this.#keptLines > 0
        ? [
            `filters keep about ${counted(this.#keptLines, "line")} on the host. To send them, set "replayFiltered" in their entry`,
          ]
        : []),
    ];
  }
}

const NOTHING_SHIPPED: SelectionRules = { ...NO_FILTERS, exclude: ["^"] };

/** The withheld records of one file. Ask for ascending offsets. */
export class WithheldRecords {
  /** The delivery log does not confirm the records that were found. */
  isInexact = false;
  readonly #file: StoredFile;
  readonly #skipped: readonly ByteRange[];
  readonly #stretches: readonly Stretch[];
  readonly #ranges: readonly ByteRange[];
  /** The offsets of the records that were shipped, in the stretch that was loaded last. */
  #loaded: { readonly index: number; readonly shipped: ReadonlySet<number> } | undefined;

  constructor(
    file: StoredFile,
    {
      skipped,
      stretches,
    }: { readonly skipped: readonly ByteRange[]; readonly stretches: readonly Stretch[] },
  ) {
    this.#file = file;
    this.#skipped = skipped;
    this.#stretches = stretches;
    this.#ranges = stretches.map(({ range }) => range);
  }

  /** The bytes that may have withheld records. */
  get ranges(): readonly ByteRange[] {
    return union([...this.#skipped, ...this.#ranges]);
  }

  /** An estimate. */
  bytesIn(range: ByteRange): number {
    let bytes = bytesIn(clip(this.#skipped, range));
    const rest = subtract(clip(this.#ranges, range), this.#skipped);
    for (const [from, to] of rest) {
      const {
        records = 0,
        filtered = 1,
        sampled = 0,
      } = this.#stretches[indexOfOffset(this.#ranges, from)]?.logged ?? {};
      bytes += Math.ceil(((to - from) * (filtered + sampled)) / (records + filtered + sampled));
    }
    return bytes;
  }

  /** Returns a promise if it has to run former rules first. */
  has(offset: number, options: Abortable): boolean | Promise<boolean> {
    if (hasOffset(this.#skipped, offset)) return true;
    const index = indexOfOffset(this.#ranges, offset);
    if (index === -1) return false;
    if (this.#loaded?.index === index) return !this.#loaded.shipped.has(offset);
    return this.#load(index, options).then(() => this.has(offset, options));
  }

  async #load(index: number, options: Abortable): Promise<void> {
    const { range, rules, logged } = this.#stretches[index]!;
    const [from, to] = range;
    const rulesOf = (current: ReadyFileSettings) => ({
      ...withoutRecordRules(current.rules),
      template: undefined,
      ...rules,
    });
    const keys = await recordKeys(this.#file, { from, to }, { ...options, rulesOf });
    // If other records were shipped, repeating all is better than leaving some out.
    const isWrong = keys === undefined || (logged?.to === to && keys.length !== logged.records);
    this.isInexact ||= isWrong || logged === undefined;
    this.#loaded = { index, shipped: new Set(isWrong ? [] : keys.map((key) => splitRecordKey(key).offset)) };
  }
}
