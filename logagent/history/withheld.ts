/**
 * Finds the records of one file that live shipping has withheld. The skip journal has the byte ranges that a rate limit skipped.
 * Records that filters or sampling left out are not listed anywhere. The delivery log only counts them for each *segment* of the
 * file, and names the rules of that time. So this file decides, range by range, which rules to run again to find them.
 */

import { type ByteRange, clip, overlaps, subtract, union } from "../../base/byte-ranges.ts";
import type { FileEntry } from "../../conf/collect/entry.ts";
import { testedFields } from "../../conf/collect/field-rules.ts";
import type { Selection } from "../../conf/fleet/replay.ts";
import { withheldOf } from "../../conf/fleet/segment.ts";
import type { ReadyFileSettings } from "../inputs/file/public.ts";
import { NO_TOPIC } from "../outputs/output.ts";
import { type ContainerMetadata, isMetadataName } from "../pipeline/rules/container-metadata.ts";
import { hasFilters, NO_FILTERS, type SelectionRules, selectionOf } from "../pipeline/rules/selection.ts";
import type { SinkRuntime } from "../runtime/sink-runtime.ts";
import type { FileSegment } from "../state/deliveries/segment-codec.ts";
import { filtersIdOf } from "../state/deliveries/selection-log.ts";
import type { StoredFile } from "./stored-files.ts";
import { firstSendableOffset, type IdHistory } from "./withheld-history.ts";
import { type Stretch, WithheldRecords } from "./withheld-records.ts";

/** Where the delivery log is missing, a file is examined in stretches of this size. */
const UNLOGGED_BYTES = 4 * 1024 * 1024;

export interface WithheldSearch extends Pick<Selection, "sinceMs" | "untilMs"> {
  readonly runtime: SinkRuntime;
  readonly history: Readonly<IdHistory>;
  /** The file's current rules. */
  readonly rules: FileEntry;
  readonly metadata: ContainerMetadata | undefined;
  /** Without line times, the times at which the lines were read select them. */
  readonly hasLineTimes: boolean;
  readonly searched: ByteRange;
  /** The bytes whose timestamps are in or near the time range. */
  readonly nearby: ByteRange;
}

export interface FoundWithheld {
  readonly records: WithheldRecords;
  /** Why withheld lines of the range are left out, or may be. */
  readonly problems: readonly string[];
  readonly notes: readonly string[];
}

/** How to find the records to send in one byte range. */
type RangeDecision =
  /** Send only what the skip journal lists, which may be nothing. */
  | { readonly kind: "use-skip-journal" }
  /** Send the records that `rules` don't ship. If `filters` is set, a record must also pass those former filters. */
  | ({ readonly kind: "run-former-rules" } & Pick<Stretch, "rules" | "filters">)
  /** The former rules are unknown. Send the records that the current `rules` don't ship. */
  | { readonly kind: "run-current-rules"; readonly rules: SelectionRules }
  /** Any record may have been withheld, and repeating records is better than leaving some out. */
  | { readonly kind: "send-all" }
  /** Send nothing and report a problem, because a line that a former filter has dropped could leave the host. */
  | { readonly kind: "refuse-and-report" };

interface DecidedRange {
  readonly range: ByteRange;
  readonly decision: RangeDecision;
  /** Undefined for the bytes before the delivery log's first segment. */
  readonly segment: FileSegment | undefined;
}

interface Facts extends WithheldSearch {
  /** The ranges of the skip journal, of any time. */
  readonly allSkipped: readonly ByteRange[];
  /** No record before this offset is both withheld and sendable. */
  readonly firstSendable: number;
}

/** The records to send of a file's bytes under one file ID. Throws disk errors. */
export async function findWithheld(file: StoredFile, search: WithheldSearch): Promise<FoundWithheld> {
  const { runtime, history, rules, hasLineTimes, searched, nearby, sinceMs, untilMs } = search;
  const end = Math.min(history.end, file.size);
  const skips = await runtime.checkpoints.skips.skipsOf(file.stream);
  const allSkipped = union(skips.map(({ range }) => range));
  const firstSendable = firstSendableOffset(history.withheldFrom, rules.replayFiltered === true);
  const facts: Facts = { ...search, allSkipped, firstSendable };
  // Takes the times at which lines were read. A line can be read long after it was written, so the file's mtime counts too.
  const mayBeInRange = (firstMs: number, lastMs: number) =>
    hasLineTimes || (lastMs >= sinceMs && Math.min(firstMs, file.mtimeMs) < untilMs);

  const decided: DecidedRange[] = [];
  for (const segment of history.segments) {
    const { from, to, firstMs, lastMs } = segment;
    if (!mayBeInRange(firstMs, lastMs) || !overlaps([searched], [from, to])) continue;
    decided.push({ range: [from, Math.min(to, end)], decision: decideSegment(segment, facts), segment });
  }

  const problems: string[] = [];
  const [unlogged] = clip(clip([history.unlogged], [firstSendable, end]), nearby);
  if (unlogged !== undefined && mayBeInRange(0, Math.min(file.mtimeMs, history.unloggedUntilMs))) {
    decided.push({ range: unlogged, decision: decideUnlogged(unlogged, facts), segment: undefined });
    if (!isJournalEnoughForUnlogged(unlogged, facts)) problems.push(unloggedText(unlogged));
  }
  const refused = decided
    .filter(({ decision }) => decision.kind === "refuse-and-report")
    .map(({ range }) => range);
  if (refused.length > 0) problems.unshift(REFUSED);

  const skipped = union(skips.filter(({ atMs }) => mayBeInRange(atMs, atMs)).map(({ range }) => range));
  const stretches = decided.flatMap(stretchesOf).filter(({ range }) => range[0] < range[1]);
  const records = new WithheldRecords(file, {
    skipped: subtract(clip(skipped, [file.from, end]), union(refused)),
    allSkipped,
    stretches: stretches.sort((a, b) => a.range[0] - b.range[0]),
  });
  return {
    records,
    problems: problems.map((text) => `${file.logPath}: ${text}`),
    notes: notesOn(file, search),
  };
}

/** The rules under which withheld records are sent: all of the entry's but those that withheld them. */
export function releasingRules({ rules, texts }: ReadyFileSettings): FileEntry {
  const isReleased = rules.replayFiltered === true && texts.topic !== NO_TOPIC;
  return { ...rules, sample: undefined, ...(isReleased && NO_FILTERS) };
}

function decideSegment(segment: FileSegment, facts: Facts): RangeDecision {
  if (segment.unknown === "gap") return decideGap(segment, facts);
  const { runtime, rules, allSkipped } = facts;
  const { from, to, selection, filtered, sampled = 0, skipped = 0 } = segment;
  const loggedRules = selection === undefined ? undefined : runtime.deliveries?.selections.get(selection);
  const areRulesLost = selection !== undefined && loggedRules === undefined;
  if (areRulesLost && mayHaveHadOtherFilters([from, to], facts)) return { kind: "refuse-and-report" };

  // Filtered records stay on the host, unless the entry has `replayFiltered`.
  const sendableByRules = sampled + (rules.replayFiltered ? filtered : 0);
  if (sendableByRules + skipped === 0) return { kind: "use-skip-journal" };

  const former = loggedRules ?? selectionOf(rules);
  const filters = formerFiltersToApply(former, rules);
  if (filters !== undefined && !canApplyFilters(filters, facts)) return { kind: "refuse-and-report" };

  // A multiline timeout may have ended a record elsewhere than a replay does, and the journal may be lost.
  // Running the rules detects both cases, because their result is compared with the segment's counts.
  const isJournalExact = rules.multiline === undefined && overlaps(allSkipped, [from, to]);
  const needsRules = sendableByRules > 0 || filters !== undefined;
  if (isJournalExact && !needsRules) return { kind: "use-skip-journal" };
  if (areRulesLost) return { kind: "send-all" };

  // If only the rate limit has withheld records, the former rules have shipped all others.
  if (filtered + sampled === 0) return { kind: "run-former-rules", rules: NO_FILTERS, filters };
  return { kind: "run-former-rules", rules: former ?? NOTHING_SHIPPED, filters };
}

/** In a gap, the delivery log has not counted the records, so any of them may have been withheld. */
function decideGap({ from, to }: FileSegment, facts: Facts): RangeDecision {
  if (to <= facts.firstSendable) return { kind: "use-skip-journal" };
  if (mayHaveHadOtherFilters([from, to], facts)) return { kind: "refuse-and-report" };
  return { kind: "send-all" };
}

/** An unlogged range can span days, so apply the current rules instead of resending all of it. */
function decideUnlogged(range: ByteRange, search: WithheldSearch): RangeDecision {
  if (mayHaveHadOtherFilters(range, search)) return { kind: "refuse-and-report" };
  const current = selectionOf(search.rules);
  if (current === undefined) return { kind: "use-skip-journal" };
  return { kind: "run-current-rules", rules: current };
}

/** The stretches that {@link WithheldRecords} runs rules on. It sends the records that a stretch's rules don't ship. */
function stretchesOf({ range, decision, segment }: DecidedRange): readonly Stretch[] {
  switch (decision.kind) {
    case "use-skip-journal":
    case "refuse-and-report":
      return [];
    case "run-former-rules":
      return [{ range, rules: decision.rules, filters: decision.filters, logged: segment }];
    case "run-current-rules":
      return [...unloggedStretches(range, decision.rules)];
    case "send-all":
      return [...unloggedStretches(range, NOTHING_SHIPPED)];
    default:
      return decision satisfies never;
  }
}

/** Rules that exclude every record, so that every record counts as withheld. */
const NOTHING_SHIPPED: SelectionRules = { ...NO_FILTERS, exclude: ["^"] };

function* unloggedStretches([start, end]: ByteRange, rules: SelectionRules): Generator<Stretch> {
  for (let from = start; from < end; from += UNLOGGED_BYTES)
    yield { range: [from, Math.min(end, from + UNLOGGED_BYTES)], rules, logged: undefined };
}

/** For a range whose rules are unknown: whether filters other than the current ones may have dropped lines that must stay on the host. */
function mayHaveHadOtherFilters([from, to]: ByteRange, { history, rules }: WithheldSearch): boolean {
  const { withheldFrom, filteredBy } = history;
  if (rules.replayFiltered) return false;
  if (withheldFrom.filtered === undefined || to <= withheldFrom.filtered) return false;
  if (filteredBy === undefined || !hasFilters(rules)) return true;
  return filteredBy.id !== filtersIdOf(rules) || from < filteredBy.from;
}

/** A line must pass both the current filters and those of its time. Undefined if the current filters are enough. */
function formerFiltersToApply(
  former: SelectionRules | undefined,
  current: FileEntry,
): SelectionRules | undefined {
  if (former === undefined || current.replayFiltered) return undefined;
  const formerFilters = selectionOf({ ...former, sample: undefined });
  const currentFilters = selectionOf({ ...current, sample: undefined });
  return isSameJson(formerFilters, currentFilters) ? undefined : formerFilters;
}

/** Whether former filters would drop the same lines now as they did then. */
function canApplyFilters(filters: SelectionRules, search: WithheldSearch): boolean {
  return keepsRecordsWhole(filters, search.rules) && !testsUnknownMetadata(filters, search);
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

/** A former filter would pass a line that it has dropped, if the metadata that it tests has become unknown since. */
function testsUnknownMetadata(filters: SelectionRules, { rules, metadata }: WithheldSearch): boolean {
  const known = Object.entries(metadata ?? {}).flatMap(([kind, members]) =>
    Object.keys(members).map((member) => `${kind}.${member}.`),
  );
  return testedFields(filters).some(
    ({ name }) => isMetadataName(rules, name) && !known.some((prefix) => `${name}.`.startsWith(prefix)),
  );
}

/** Former rules come from JSON, which has no undefined fields. */
function isSameJson(a: unknown, b: unknown): boolean {
  return JSON.stringify(a) === JSON.stringify(b);
}

/** Whether the skip journal lists all records to send in the unlogged range. Only filters and sampling need the delivery log. */
function isJournalEnoughForUnlogged([, to]: ByteRange, { history, rules, allSkipped }: Facts): boolean {
  const { skipped: _, ...withheldByRules } = history.withheldFrom;
  const firstByRules = firstSendableOffset(withheldByRules, rules.replayFiltered === true);
  return firstByRules >= to && overlaps(allSkipped, history.unlogged);
}

const REFUSED =
  'its former filters are unknown, test unknown metadata, or do not fit because "maxLineBytes" or "multiline" has changed. Restore those options, or set "replayFiltered"';

function unloggedText([from, to]: ByteRange): string {
  return `the delivery log lacks bytes ${from}-${to}, so the current rules choose their withheld lines, and may leave some out. A replay without --withheld sends all lines, also those that Kafka has`;
}

function notesOn({ logPath }: StoredFile, search: WithheldSearch): readonly string[] {
  const { history, rules, nearby, sinceMs, untilMs } = search;
  const readInRange = history.segments.filter(
    (segment) => withheldOf(segment) > 0 && segment.lastMs >= sinceMs && segment.firstMs < untilMs,
  );
  const isDatedOutside = ({ from, to, firstMs, lastMs }: FileSegment) =>
    (from < nearby[0] && firstMs >= sinceMs) || (to > nearby[1] && lastMs < untilMs);
  const notes: string[] = [];
  if (history.owed !== undefined && readInRange.some(isDatedOutside))
    notes.push(
      `not sent: lines that were withheld during the range, but have timestamps outside it, in ${logPath}. Widen the range, or check the entry's "timeZone"`,
    );
  if (!rules.replayFiltered && (hasFilters(rules) || history.withheldFrom.filtered !== undefined))
    notes.push(
      'lines that current or former filters drop stay on the host. To send them, set "replayFiltered" in their entry',
    );
  return notes;
}
