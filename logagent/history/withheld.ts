/**
 * Finds the records that live shipping has withheld. The skip journal has the ranges that a rate limit skipped. What filters
 * and sampling left out is found by running the rules of that time again, which the delivery log names.
 */

import { isDeepStrictEqual } from "node:util";
import type { Abortable } from "../../base/async/abort.ts";
import { type ByteRange, clip, subtract, union } from "../../base/byte-ranges.ts";
import { getOrCompute } from "../../base/memoize.ts";
import { withoutFraction } from "../../base/text/format.ts";
import type { FileEntry } from "../../conf/collect/entry.ts";
import { pathMatcher, type Selection } from "../../conf/fleet/replay.ts";
import { withheldOf } from "../../conf/fleet/segment.ts";
import type { ReadyFileSettings } from "../inputs/file/public.ts";
import { NO_TOPIC } from "../outputs/output.ts";
import { hasFilters, NO_FILTERS, type SelectionRules, selectionOf } from "../pipeline/rules/selection.ts";
import type { SinkRuntime } from "../runtime/sink-runtime.ts";
import type { Skip } from "../state/checkpoints/skip-journal.ts";
import type { FileSegment } from "../state/deliveries/segment-codec.ts";
import { eachSegment } from "./delivered.ts";
import type { StoredFile } from "./stored-files.ts";
import { type Stretch, WithheldRecords } from "./withheld-records.ts";

/** Where the delivery log is missing, a file is examined in stretches of this size. */
const UNLOGGED_BYTES = 4 * 1024 * 1024;

interface FileHistory {
  /** The bytes that the checkpoint has passed. */
  readonly passed: ByteRange;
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
  #paths: ReadonlySet<string> | undefined;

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
      if (!isWanted(segment.path)) return;
      const { segments, logged } = getOrCompute(files, segment.file, () => ({
        passed: [0, 0] as const,
        segments: [],
        logged: [],
      }));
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
    const selections = this.#runtime.deliveries?.selections;
    const mayHaveWithheld =
      selections?.isEmpty === false ||
      current !== undefined ||
      rules.rateLimit?.maxBacklogBytes !== undefined;
    const stretches: Stretch[] = [];
    const addUnlogged = ([start, end]: ByteRange, shippedBy: SelectionRules) => {
      for (let from = start; from < end; from += UNLOGGED_BYTES)
        stretches.push({
          range: [from, Math.min(end, from + UNLOGGED_BYTES)],
          rules: shippedBy,
          logged: undefined,
        });
    };
    for (const segment of segments) {
      const { from, to, firstMs, lastMs, filtered, sampled = 0, selection = "" } = segment;
      if (!hasLineTimes && !isInRange(firstMs, lastMs)) continue;
      const range = [from, Math.min(to, passed[1])] as const;
      // Any record of a gap may have been withheld, by any rules.
      if (segment.unknown === "gap" && mayHaveWithheld) addUnlogged(range, NOTHING_SHIPPED);
      const former = selections?.get(selection) ?? current;
      const isKept = keepsFiltered && sampled === 0 && isDeepStrictEqual(former, current);
      // A timeout may have ended a record elsewhere than a replay does. Only a stretch is checked for that.
      if (filtered + sampled === 0 && segment.skipped && rules.multiline !== undefined)
        stretches.push({ range, rules: NO_FILTERS, logged: segment });
      else if (filtered + sampled > 0 && !isKept)
        stretches.push({ range, rules: former ?? NOTHING_SHIPPED, logged: segment });
    }
    if (current !== undefined && mayDiffer)
      for (const range of subtract([passed], logged)) addUnlogged(range, current);
    this.#keepsFiltered ||= keepsFiltered;
    const skips = await this.#runtime.checkpoints.skips.skipsOf(file.id);
    const isSelected = ({ atMs }: Skip) => hasLineTimes || isInRange(atMs, atMs);
    const skipped = clip(union(skips.filter(isSelected).map(({ range }) => range)), [0, passed[1]]);
    return new WithheldRecords(file, {
      skipped,
      allSkipped: union(skips.map(({ range }) => range)),
      stretches: stretches.filter(({ range }) => range[0] < range[1]).sort((a, b) => a.range[0] - b.range[0]),
    });
  }

  /** Whether the agent has withheld lines of this log in the time range, whenever they were written. */
  hasWithheld(logPath: string): boolean {
    this.#paths ??= new Set(this.withheldLines().map(({ path }) => path));
    return this.#paths.has(logPath);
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
      ...(this.#keepsFiltered
        ? ['lines that the filters drop stay on the host. To send them, set "replayFiltered" in their entry']
        : []),
    ];
  }
}

const NOTHING_SHIPPED: SelectionRules = { ...NO_FILTERS, exclude: ["^"] };
