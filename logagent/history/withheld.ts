/**
 * Finds the records that live shipping has withheld. The skip journal has the ranges that a rate limit skipped. What filters
 * and sampling left out is found by running the rules of that time again, which the delivery log names.
 */

import type { Abortable } from "../../base/async/abort.ts";
import { type ByteRange, clip, overlaps, subtract, union } from "../../base/byte-ranges.ts";
import { getOrCompute } from "../../base/memoize.ts";
import { withoutFraction } from "../../base/text/format.ts";
import type { FileEntry } from "../../conf/collect/entry.ts";
import { pathMatcher, type Selection } from "../../conf/fleet/replay.ts";
import { withheldOf } from "../../conf/fleet/segment.ts";
import type { ReadyFileSettings } from "../inputs/file/public.ts";
import { NO_TOPIC } from "../outputs/output.ts";
import { hasFilters, NO_FILTERS, type SelectionRules, selectionOf } from "../pipeline/rules/selection.ts";
import type { SinkRuntime } from "../runtime/sink-runtime.ts";
import { type Checkpoint, shippedIdOf } from "../state/checkpoints/checkpoint.ts";
import type { Skip } from "../state/checkpoints/skip-journal.ts";
import type { FileSegment } from "../state/deliveries/segment-codec.ts";
import { eachSegment } from "./delivered.ts";
import { contextOf, type StoredFile } from "./stored-files.ts";
import { type Stretch, WithheldRecords } from "./withheld-records.ts";

/** Where the delivery log is missing, a file is examined in stretches of this size. */
const UNLOGGED_BYTES = 4 * 1024 * 1024;

interface FileHistory {
  /** The bytes that the checkpoint has passed. */
  readonly passed: ByteRange;
  /** Whether filters, and sampling, are known to have dropped any of its records. */
  isFiltered: boolean;
  isSampled: boolean;
  /** The segments that have withheld something, and the gaps, which may have. */
  readonly segments: FileSegment[];
  /** The bytes from the beginning of the delivery log on. */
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
  #keepsFiltered = false;
  /** The logs with lines that are not sent, because their former filters cannot be applied. */
  readonly #refusedLogs = new Set<string>();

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
      for (const checkpoint of runtime.checkpoints.all()) {
        const { path, offset, account } = checkpoint;
        const id = shippedIdOf(checkpoint);
        if (!isWanted(path)) continue;
        // A copy's account doesn't say where the reading of its original began.
        const isWholeCopy =
          id !== checkpoint.id && contextOf(runtime.scanned, path)?.entry.from === "beginning";
        files.set(id, {
          ...emptyHistory(),
          passed: [isWholeCopy ? 0 : offset - account.acked, offset],
          isFiltered: account.linesDropped > 0,
          isSampled: account.linesSampled > 0,
        });
      }
    };
    const log = await eachSegment(runtime, { ...options, isWanted: () => true, snapshot }, (segment) => {
      if (!isWanted(segment.path)) return;
      const file = getOrCompute(files, segment.file, emptyHistory);
      const { segments, logged } = file;
      file.isFiltered ||= segment.filtered > 0;
      file.isSampled ||= (segment.sampled ?? 0) > 0;
      const last = logged.at(-1);
      if (last?.[1] === segment.from) last[1] = segment.to;
      else logged.push([segment.from, segment.to]);
      if (withheldOf(segment) > 0 || segment.unknown === "gap") segments.push(segment);
    });
    history.#coveredSinceMs = log.coveredSinceMs;
    return history;
  }

  /** `rules` are the file's current ones. Without line times, the times at which the lines were read select them. */
  async recordsOf(
    file: StoredFile,
    {
      rules,
      hasLineTimes,
      searched,
    }: { readonly rules: FileEntry; readonly hasLineTimes: boolean; readonly searched: ByteRange },
  ): Promise<WithheldRecords> {
    const { passed, isFiltered, isSampled, segments, logged } = this.#files.get(file.id) ?? emptyHistory();
    const end = Math.min(passed[1], file.size);
    const { sinceMs, untilMs } = this.#selection;
    // A line can be read long after it was written.
    const isInRange = (firstMs: number, lastMs: number) =>
      hasLineTimes || (lastMs >= sinceMs && Math.min(firstMs, file.mtimeMs) < untilMs);
    const current = selectionOf(rules);
    const skips = await this.#runtime.checkpoints.skips.skipsOf(file.id);
    const allSkipped = union(skips.map(({ range }) => range));
    const stretches: Stretch[] = [];
    const refused: ByteRange[] = [];
    const mayDiffer = rules.sample !== undefined || rules.replayFiltered === true;
    const needsFormerFilters = isFiltered && !hasFilters(rules) && !rules.replayFiltered;
    for (const segment of segments) {
      const { from, to, firstMs, lastMs, selection } = segment;
      if (!isInRange(firstMs, lastMs) || to <= searched[0] || from >= searched[1]) continue;
      const range = [from, Math.min(to, end)] as const;
      const isGap = segment.unknown === "gap";
      if (isGap && !isSampled && !mayDiffer && !overlaps(allSkipped, range)) continue;
      const former =
        selection === undefined ? undefined : this.#runtime.deliveries?.selections.get(selection);
      const isUnknown = isGap || (selection !== undefined && former === undefined);
      this.#keepsFiltered ||= segment.filtered > 0 && !rules.replayFiltered;
      const found = rulesToRun(segment, { rules, former: former ?? current, allSkipped });
      if (found === "regrouped" || (isUnknown && needsFormerFilters)) refused.push(range);
      // Any record of a gap may have been withheld, by any rules.
      else if (isGap) stretches.push(...unloggedStretches(range, NOTHING_SHIPPED));
      else if (found !== "none") stretches.push({ ...found, range, logged: segment });
    }
    if (refused.length > 0) this.#refusedLogs.add(file.logPath);
    if (current !== undefined && mayDiffer && isInRange(0, Math.min(file.mtimeMs, this.#coveredSinceMs)))
      for (const range of subtract([[passed[0], end]], logged))
        stretches.push(...unloggedStretches(range, current));
    this.#keepsFiltered ||= hasFilters(rules) && !rules.replayFiltered;
    const isSelected = ({ atMs }: Skip) => isInRange(atMs, atMs);
    const skipped = clip(union(skips.filter(isSelected).map(({ range }) => range)), [0, end]);
    return new WithheldRecords(file, {
      skipped: subtract(skipped, refused),
      allSkipped,
      stretches: stretches.filter(({ range }) => range[0] < range[1]).sort((a, b) => a.range[0] - b.range[0]),
    });
  }

  /** Whether the agent has withheld lines of this file in the time range, whenever they were written. */
  hasWithheld(checkpoint: Checkpoint): boolean {
    return this.#withheldInRange(shippedIdOf(checkpoint)).length > 0;
  }

  /** By file: the lines that were withheld in the time range and may be sent, and the offset before which they are. */
  *withheldLines(): Generator<Readonly<{ id: string; path: string; lines: number; to: number }>> {
    for (const id of this.#files.keys()) {
      const segments = this.#withheldInRange(id);
      const lines = segments.reduce((sum, segment) => sum + this.#sendableLines(segment), 0);
      const last = segments.at(-1);
      if (last !== undefined) yield { id, path: last.path, lines, to: last.to };
    }
  }

  /** The paths of the logs with such lines that were read after the time range. */
  logsWithheldLater(): Set<string> {
    const isLater = (one: FileSegment) =>
      one.firstMs >= this.#selection.untilMs && this.#sendableLines(one) > 0;
    return new Set([...this.#files.values()].flatMap(({ segments }) => segments.find(isLater)?.path ?? []));
  }

  #withheldInRange(id: string): readonly FileSegment[] {
    const { sinceMs, untilMs } = this.#selection;
    const { segments = [] } = this.#files.get(id) ?? {};
    return segments.filter(
      (one) => one.lastMs >= sinceMs && one.firstMs < untilMs && this.#sendableLines(one) > 0,
    );
  }

  #sendableLines({ path, topics, filtered, sampled = 0, skipped = 0 }: FileSegment): number {
    const isReleased =
      filtered > 0 &&
      !topics.includes(NO_TOPIC) &&
      contextOf(this.#runtime.scanned, path)?.entry.replayFiltered === true;
    return sampled + skipped + (isReleased ? filtered : 0);
  }

  /** Whether lines were withheld during the time range outside these bytes, which are those with timestamps in or near it. */
  hasWithheldOutside(id: string, [start, end]: ByteRange): boolean {
    const { sinceMs, untilMs } = this.#selection;
    return this.#withheldInRange(id).some(
      ({ from, to, firstMs, lastMs }) =>
        (from < start && firstMs >= sinceMs) || (to > end && lastMs < untilMs),
    );
  }

  /** Call this after {@link recordsOf}. */
  get problems(): readonly string[] {
    return [...this.#refusedLogs].map(
      (path) =>
        `${path}: its former filters are unknown, or do not fit because "maxLineBytes" or "multiline" has changed. Restore those options, or set "replayFiltered"`,
    );
  }

  /** Call this after {@link recordsOf}. */
  get notes(): readonly string[] {
    const since = this.#coveredSinceMs;
    const lacking = `the delivery log begins at ${withoutFraction(new Date(since).toISOString())}, so earlier lines`;
    return [
      ...(since > this.#selection.sinceMs
        ? [`inexact: ${lacking} are chosen by the current filters and sampling`]
        : []),
      ...(this.#keepsFiltered
        ? [
            'lines that current or former filters drop stay on the host. To send them, set "replayFiltered" in their entry',
          ]
        : []),
    ];
  }
}

/**
 * The rules that find the records to send in a segment. `none` if it has none, or the skip journal is enough. `regrouped` if its
 * filters still apply, but were for other records than the current rules make.
 */
function rulesToRun(
  { from, to, filtered, sampled = 0, skipped = 0 }: FileSegment,
  {
    rules,
    former,
    allSkipped,
  }: {
    readonly rules: FileEntry;
    readonly former: SelectionRules | undefined;
    readonly allSkipped: readonly ByteRange[];
  },
): Pick<Stretch, "rules" | "filters"> | "none" | "regrouped" {
  const byRules = sampled + (rules.replayFiltered ? filtered : 0);
  if (byRules + skipped === 0) return "none";
  const filtersOf = (some: SelectionRules | undefined) =>
    some && !rules.replayFiltered ? selectionOf({ ...some, sample: undefined }) : undefined;
  const filters = isSameJson(filtersOf(former), filtersOf(rules)) ? undefined : filtersOf(former);
  if (filters !== undefined && !keepsRecordsWhole(filters, rules)) return "regrouped";
  // A timeout may have ended a record elsewhere than a replay does, or the journal is lost. Only a stretch is checked for that.
  const isJournalExact = rules.multiline === undefined && overlaps(allSkipped, [from, to]);
  if (byRules === 0 && filters === undefined && isJournalExact) return "none";
  return { rules: filtered + sampled === 0 ? NO_FILTERS : (former ?? NOTHING_SHIPPED), filters };
}

/** Whether each record under the former rules is within one record under the current ones. */
function keepsRecordsWhole(former: SelectionRules, current: SelectionRules): boolean {
  const limitsOf = ({ maxLineBytes = 0, multiline }: SelectionRules) => [
    maxLineBytes,
    multiline?.maxBytes ?? 0,
    multiline?.maxLines ?? 0,
  ];
  const patternsOf = ({ multiline }: SelectionRules) =>
    multiline && { ...multiline, timeoutMs: 0, maxBytes: 0, maxLines: 0 };
  const limits = limitsOf(current);
  return (
    isSameJson(patternsOf(former), patternsOf(current)) &&
    limitsOf(former).every((limit, at) => limit <= limits[at]!)
  );
}

function* unloggedStretches([start, end]: ByteRange, rules: SelectionRules): Generator<Stretch> {
  for (let from = start; from < end; from += UNLOGGED_BYTES)
    yield { range: [from, Math.min(end, from + UNLOGGED_BYTES)], rules, logged: undefined };
}

/** Former rules come from JSON, which has no undefined fields. */
function isSameJson(a: unknown, b: unknown): boolean {
  return JSON.stringify(a) === JSON.stringify(b);
}

function emptyHistory(): FileHistory {
  return { passed: [0, 0], isFiltered: false, isSampled: false, segments: [], logged: [] };
}

const NOTHING_SHIPPED: SelectionRules = { ...NO_FILTERS, exclude: ["^"] };
