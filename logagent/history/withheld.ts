/**
 * Finds the records of one file that live shipping has withheld. The skip journal has the ranges that a rate limit skipped. What
 * filters and sampling left out is found by running the rules of that time again, which the delivery log names.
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

/** The rules under which withheld records are sent: all of the entry's but those that withheld them. */
export function releasingRules({ rules, texts }: ReadyFileSettings): FileEntry {
  const isReleased = rules.replayFiltered === true && texts.topic !== NO_TOPIC;
  return { ...rules, sample: undefined, ...(isReleased && NO_FILTERS) };
}

/** The records to send of a file's bytes under one file ID. Throws disk errors. */
export async function findWithheld(file: StoredFile, search: WithheldSearch): Promise<FoundWithheld> {
  const { runtime, history, rules, hasLineTimes, searched, nearby, sinceMs, untilMs } = search;
  const { withheldFrom } = history;
  const end = Math.min(history.end, file.size);
  // A line can be read long after it was written.
  const isInRange = (firstMs: number, lastMs: number) =>
    hasLineTimes || (lastMs >= sinceMs && Math.min(firstMs, file.mtimeMs) < untilMs);
  const segments = history.segments.filter(
    ({ from, to, firstMs, lastMs }) => isInRange(firstMs, lastMs) && overlaps([searched], [from, to]),
  );
  const current = selectionOf(rules);
  const skips = await runtime.checkpoints.skips.skipsOf(file.stream);
  const allSkipped = union(skips.map(({ range }) => range));
  const firstSendable = firstSendableOffset(withheldFrom, rules.replayFiltered === true);
  const needsFormerFilters =
    withheldFrom.filtered !== undefined && !hasFilters(rules) && !rules.replayFiltered;

  const stretches: Stretch[] = [];
  const refused: ByteRange[] = [];
  for (const segment of segments) {
    const { from, to, selection } = segment;
    const range = [from, Math.min(to, end)] as const;
    const isGap = segment.unknown === "gap";
    if (isGap && to <= firstSendable) continue;
    const former = selection === undefined ? undefined : runtime.deliveries?.selections.get(selection);
    const isUnknown = isGap || (selection !== undefined && former === undefined);
    const found = rulesToRun(segment, { rules, former: former ?? current, allSkipped });
    const mayBeAnyRecord = isGap || (isUnknown && found !== "none");
    const lacksMetadata = typeof found === "object" && testsUnknownMetadata(found.filters, search);
    if (found === "regrouped" || lacksMetadata || (isUnknown && needsFormerFilters)) refused.push(range);
    else if (mayBeAnyRecord) stretches.push(...unloggedStretches(range, NOTHING_SHIPPED));
    else if (found !== "none") stretches.push({ ...found, range, logged: segment });
  }

  // These bytes can be days of a log, so they are not all sent again as those of a gap are.
  const isUnloggedInRange = isInRange(0, Math.min(file.mtimeMs, history.unloggedUntilMs));
  const unloggedNearby = clip(clip([history.unlogged], [firstSendable, end]), nearby);
  const [unlogged] = isUnloggedInRange ? unloggedNearby : [];
  if (unlogged !== undefined && needsFormerFilters) refused.push(unlogged);
  else if (unlogged !== undefined && current !== undefined)
    stretches.push(...unloggedStretches(unlogged, current));

  const skipped = union(skips.filter(({ atMs }) => isInRange(atMs, atMs)).map(({ range }) => range));
  const records = new WithheldRecords(file, {
    skipped: subtract(clip(skipped, [file.from, end]), union(refused)),
    allSkipped,
    stretches: stretches.filter(({ range }) => range[0] < range[1]).sort((a, b) => a.range[0] - b.range[0]),
  });
  const problems = refused.length > 0 ? [REFUSED] : [];
  if (unlogged !== undefined) {
    // The skip journal has the skipped lines, so only filters and sampling need the delivery log.
    const { skipped: _, ...withheldByRules } = withheldFrom;
    const firstByRules = firstSendableOffset(withheldByRules, rules.replayFiltered === true);
    const isJournalEnough = firstByRules >= unlogged[1] && overlaps(allSkipped, history.unlogged);
    if (!isJournalEnough) problems.push(unloggedText(unlogged));
  }
  return {
    records,
    problems: problems.map((text) => `${file.logPath}: ${text}`),
    notes: notesOn(file, search),
  };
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

/** A former filter would pass a line that it has dropped, if the metadata that it tests has become unknown since. */
function testsUnknownMetadata(
  filters: SelectionRules | undefined,
  { rules, metadata }: WithheldSearch,
): boolean {
  const known = Object.entries(metadata ?? {}).flatMap(([kind, members]) =>
    Object.keys(members).map((member) => `${kind}.${member}.`),
  );
  return testedFields(filters ?? {}).some(
    ({ name }) => isMetadataName(rules, name) && !known.some((prefix) => `${name}.`.startsWith(prefix)),
  );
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

const NOTHING_SHIPPED: SelectionRules = { ...NO_FILTERS, exclude: ["^"] };
