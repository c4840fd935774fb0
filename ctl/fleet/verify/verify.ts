/**
 * Compares what the agents have delivered with what Kafka has. Each pass looks closer at what the previous one could not
 * confirm, so memory grows with the files and the gaps, and not with the lines:
 *
 * 1. One count for each file, over the part of the topics that has the range's timestamps. Usually this is the only pass.
 * 2. One count for each segment of the files that differ, up to the end of the topics, where late records and repairs are.
 * 3. The set of offsets of each segment that still differs. It shows which topics lack records. Unless they lack
 *    all, the agent's offsets for the segment give the exact ranges.
 */
import { decodeOffsets } from "../../../base/offset-list.ts";
import { counted } from "../../../base/text/format.ts";
import type { DeliveredFile } from "../../../conf/fleet/history-query.ts";
import { pathMatcher, type Selection } from "../../../conf/fleet/replay.ts";
import { checksumOfKeys, type Segment } from "../../../conf/fleet/segment.ts";
import type { Retention } from "../../../kafka/consumer/topic-reader.ts";
import { type AskAgent, noResponseReason } from "../queries/ask-agent.ts";
import { type Target, UNAVAILABLE } from "../queries/targets.ts";
import { timeText } from "../queries/time-range.ts";
import { rangesByCounts, rangesByKeys } from "./absent-ranges.ts";
import { countRecords, rangesByTime, rangesFound, type Topics } from "./count-records.ts";
import {
  type AbsentRange,
  type Cause,
  type FileReport,
  type HostReport,
  joinRanges,
  likelyCause,
  newFileReport,
  recordsIn,
  type TopicReport,
  topicReports,
} from "./report.ts";
import { type OtherFileVisitor, Tally } from "./tally.ts";

/** A record's timestamp is its read time, unless the topic uses LogAppendTime or has rejected the timestamp. */
const MARGIN_MS = { first: 60_000, second: 3_600_000 } as const;
/** The offsets that the third pass keeps at a time. It is repeated for more. */
const EXACT_RECORDS_MAX = 500_000;
/** Per host. Beyond these, whole segments are reported. */
const REFINED = { segmentsMax: 500, rangesMax: 10_000 } as const;
/** Bounds what one agent's responses can make `logctl` hold. */
const PAGES_MAX = 1_000;
/** By the code in a segment's `unknown`. */
const UNCOUNTABLE = new Map([
  ["gap", "the delivery log has a gap here, and the agent cannot count the records from the file"],
  ["no-headers", 'the entry has "headers": false'],
  ["other-destination", "the records went to another destination"],
]);
const STRANGERS_MAX = 1_000;
const STRANGER = "it has records in these topics, but its agent is offline, so it may be in the group";
const EXTRA_RECORDS = "Kafka also has records that were made with other rules, which could hide missing ones";
const PARTLY_EXPIRED =
  "records are absent, and retention has deleted that time from only some of the partitions";
const RECOUNT_DIFFERS =
  "the delivery log has a gap here, and Kafka lacks records that the entry's current rules make of it";

export interface VerifyDeps {
  readonly ask: AskAgent;
  readonly topics: Topics;
  readonly nowMs: () => number;
  /** Whether a host that was not selected may belong to a selected group nevertheless. */
  readonly mayBeMember?: ((agent: string) => boolean) | undefined;
}

export interface Verification {
  readonly topics: readonly TopicReport[];
  readonly hosts: readonly HostReport[];
  /** In all passes. */
  readonly recordsRead: number;
}

/** A segment under examination. */
interface Check {
  readonly target: Target;
  readonly host: HostReport;
  readonly file: FileReport;
  readonly tally: Tally;
}

/** Rejects if Kafka or the store fails. An agent that fails is reported as unknown. */
export function verify(
  targets: readonly Target[],
  selection: Selection,
  deps: VerifyDeps,
): Promise<Verification> {
  return new Verifier(selection, deps).run(targets);
}

class Verifier {
  readonly #selection: Selection;
  readonly #deps: VerifyDeps;
  readonly #retentions = new Map<string, Promise<Retention>>();
  readonly #refined = new Map<HostReport, { segments: number; ranges: number }>();
  /** The hosts that have stopped responding, with the reason. They are not asked again. */
  readonly #silent = new Map<HostReport, string>();
  /** By topic: the `firstMs` of the newest segment with missing records. */
  readonly #missingAtMs = new Map<string, number>();
  /** The hosts that have no log at the selection's `path`. */
  readonly #withoutLog = new Set<HostReport>();
  readonly #strangers = new Set<string>();
  readonly #isWanted: (path: string) => boolean;
  /** The largest difference between an agent's clock and ours. */
  #skewMs = 0;
  #recordsRead = 0;

  constructor(selection: Selection, deps: VerifyDeps) {
    this.#selection = selection;
    this.#deps = deps;
    this.#isWanted = pathMatcher(selection.path);
  }

  async run(targets: readonly Target[]): Promise<Verification> {
    const { topics } = this.#deps;
    const clusterId = await topics.clusterId();
    // The agents are asked first, so everything that they report is in Kafka before it is read.
    const asked = await Promise.all(targets.map((target) => this.#askDeliveries(target, clusterId)));
    // Only some hosts may have the log, but a path that none has is a mistake.
    if (this.#withoutLog.size === asked.length)
      for (const host of this.#withoutLog)
        host.unknown.push(
          `no entry matches ${this.#selection.path}: give --path a log's path as its entry spells it`,
        );
    const files = asked.flatMap(({ checks }) => checks);
    await this.#count(
      files,
      rangesByTime(topics, talliesOf(files), { marginMs: MARGIN_MS.first, toEnd: false }),
      this.#noteOtherFile,
    );

    const segments = await perHost(withoutConfirmed(files), (check) => this.#split(check));
    const marginMs = MARGIN_MS.second + this.#skewMs;
    await this.#count(segments, rangesByTime(topics, talliesOf(segments), { marginMs, toEnd: true }));

    for (const batch of inExactBatches(withoutConfirmed(segments))) {
      const exact = batch.map((one) => ({
        ...one,
        tally: new Tally(one.file.id, one.tally.segment, { isExact: true }),
      }));
      await this.#count(exact, Promise.resolve(rangesFound(talliesOf(batch))));
      await perHost(withoutConfirmed(exact), (check) => this.#explain(check));
    }
    const strangers = [...this.#strangers]
      .sort()
      .map((agent) => ({ agent, unknown: [STRANGER], notes: [], files: [] }));
    const hosts: HostReport[] = [...asked.map(({ host }) => host), ...strangers];
    for (const { missing, expired, rejectedRanges } of hosts.flatMap((host) => host.files))
      [missing, expired, rejectedRanges].forEach(joinRanges);
    const causes = new Map<string, Cause>();
    for (const [topic, atMs] of this.#missingAtMs)
      causes.set(topic, likelyCause(await topics.startsOf(topic), atMs));
    return { topics: topicReports(hosts, causes), hosts, recordsRead: this.#recordsRead };
  }

  async #count(
    checks: readonly Check[],
    ranges: ReturnType<typeof rangesByTime>,
    onOtherFile?: OtherFileVisitor,
  ): Promise<void> {
    this.#recordsRead += await countRecords(this.#deps.topics, talliesOf(checks), await ranges, onOtherFile);
  }

  /** An offline host may have no key in the store, so that only its records show that it exists. */
  #noteOtherFile: OtherFileVisitor = (headerOf) => {
    const agent = headerOf("ip");
    if (agent === undefined || this.#strangers.size >= STRANGERS_MAX || this.#strangers.has(agent)) return;
    if (this.#deps.mayBeMember?.(agent) && this.#isWanted(headerOf("path") ?? "")) this.#strangers.add(agent);
  };

  async #askDeliveries(target: Target, clusterId: string): Promise<{ host: HostReport; checks: Check[] }> {
    const { agent, state } = target;
    const { ask, nowMs } = this.#deps;
    const host: HostReport = { agent, unknown: [], notes: [], files: [] };
    const failed = (reason: string) => ({ host: { ...host, unknown: [reason] }, checks: [] });
    if (state !== "online") return failed(UNAVAILABLE[state]);
    const delivered: DeliveredFile[] = [];
    try {
      for (let pages = 1; ; pages += 1) {
        const page = await ask(agent, {
          kind: "deliveries",
          ...this.#selection,
          after: delivered.at(-1)?.id ?? "",
          clusterId,
        });
        if ((page.clusterId ?? clusterId) !== clusterId)
          return failed(
            `it ships to the Kafka cluster ${page.clusterId}, but these brokers belong to ${clusterId}`,
          );
        if (pages > PAGES_MAX) return failed("it has too many files: use --path or a shorter range");
        delivered.push(...page.files);
        if (page.hasMore) continue;
        this.#skewMs = Math.max(this.#skewMs, Math.abs(page.nowMs - nowMs()));
        host.notes.push(...page.notes);
        if (page.hasNoSuchLog === true && delivered.length === 0) this.#withoutLog.add(host);
        if (page.coveredSinceMs > this.#selection.sinceMs)
          host.unknown.push(
            `its delivery log begins at ${timeText(page.coveredSinceMs)}, so only the time after that is verified`,
          );
        break;
      }
    } catch (error) {
      return failed(noResponseReason(error));
    }
    host.unknown.push(...otherDestinations(delivered));
    const checks = delivered.flatMap((one) => {
      const file = newFileReport(one);
      host.files.push(file);
      return checksOf({ target, host, file }, one.segments);
    });
    return { host, checks };
  }

  /** Replaces a merged segment with the delivery log's original segments. */
  async #split({ target, host, file, tally: { segment } }: Check): Promise<readonly Check[]> {
    const segments: Segment[] = [];
    const range = { sink: this.#selection.sink, file: file.id, path: file.path, to: segment.to };
    try {
      for (
        let hasMore = true, pages = 0;
        hasMore && pages < PAGES_MAX && !this.#silent.has(host);
        pages += 1
      ) {
        const page = await this.#deps.ask(host.agent, {
          kind: "segments",
          ...range,
          from: segments.at(-1)?.to ?? segment.from,
        });
        segments.push(...page.segments);
        hasMore = page.hasMore;
      }
    } catch (error) {
      this.#silent.set(host, noResponseReason(error));
    }
    // The agent may also have rotated its delivery log in the meantime.
    const isCovered = segments.every((one, index) => one.from === (segments[index - 1]?.to ?? segment.from));
    if (isCovered && (segments.at(-1)?.to ?? 0) >= segment.to)
      return checksOf({ target, host, file }, segments);
    const reason = `Kafka's records differ from the agent's count, and ${this.#silent.get(host) ?? "its delivery log has changed"}`;
    file.unknown.push({ from: segment.from, to: segment.to, reason });
    return [];
  }

  /** Reports a segment whose exact count differs from the agent's. */
  async #explain(check: Check): Promise<readonly never[]> {
    const { file, tally } = check;
    const { from, to, firstMs, rejected, isRecounted } = tally.segment;
    addCounts(check);
    const byCounts = rangesByCounts(tally);
    const isSettled =
      !byCounts.hasExtraRecords &&
      byCounts.ranges.every(({ isExact, topics }) => isExact && topics.length === 1);
    const exact = isSettled ? byCounts.ranges : await this.#exactRanges(check);
    const reasons = new Set(exact === undefined && byCounts.hasExtraRecords ? [EXTRA_RECORDS] : []);
    const ranges = exact ?? byCounts.ranges;
    // The delivery log counts the rejected records, but does not name them.
    const lacksOnlyRejected = recordsIn(ranges) <= rejected;
    file.rejected += exact === undefined ? rejected : Math.min(rejected, recordsIn(exact));
    for (const range of ranges) {
      const retentions = await Promise.all(range.topics.map((topic) => this.#retentionOf(topic)));
      // In a compacted topic, a repaired record would replace a newer one with its key.
      const isCompacted = retentions.some((retention) => retention.isCompacted);
      if (lacksOnlyRejected && !isCompacted) file.rejectedRanges.push(range);
      else if (retentions.every(({ expiredMs }) => firstMs <= expiredMs)) file.expired.push(range);
      else if (retentions.some(({ mayBeExpiredMs }) => firstMs <= mayBeExpiredMs))
        reasons.add(PARTLY_EXPIRED);
      else if (isCompacted) reasons.add("the topic is compacted");
      else if (isRecounted) reasons.add(RECOUNT_DIFFERS);
      else {
        file.missing.push(range);
        for (const topic of range.topics)
          this.#missingAtMs.set(topic, Math.max(firstMs, this.#missingAtMs.get(topic) ?? 0));
      }
    }
    for (const reason of reasons) file.unknown.push({ from, to, reason });
    return [];
  }

  /** Undefined if the agent can't reproduce the segment's records: its file is gone, or the rules have changed. */
  async #exactRanges({ target, host, file, tally }: Check): Promise<readonly AbsentRange[] | undefined> {
    const { segment } = tally;
    const used = this.#refined.getOrInsertComputed(host, () => ({ segments: 0, ranges: 0 }));
    if (used.segments >= REFINED.segmentsMax || used.ranges >= REFINED.rangesMax || this.#silent.has(host))
      return undefined;
    used.segments += 1;
    const { from, to } = segment;
    const query = {
      kind: "offsets",
      sink: this.#selection.sink,
      file: file.id,
      path: file.path,
      from,
      to,
    } as const;
    const response = await this.#deps.ask(host.agent, query).catch((error) => {
      this.#silent.set(host, noResponseReason(error));
      return undefined;
    });
    const keys = response?.encoded && decodeOffsets(response.encoded);
    if (keys?.length !== segment.records || checksumOfKeys(keys) !== segment.checksum) return undefined;
    const ranges = rangesByKeys(tally, keys, { spansRoutes: target.knowsTopics });
    used.ranges += ranges.length;
    return ranges;
  }

  #retentionOf(topic: string): Promise<Retention> {
    return this.#retentions.getOrInsertComputed(topic, () => this.#deps.topics.retentionOf(topic));
  }
}

/** A sentence for each other destination that has got records of the range. */
function otherDestinations(files: readonly DeliveredFile[]): readonly string[] {
  const segments = files
    .flatMap((file) => file.segments)
    .filter(({ unknown, records }) => unknown === "other-destination" && records > 0);
  return [...Map.groupBy(segments, ({ destination }) => destination)].map(([destination, some]) => {
    // Rounded up, so that a range that starts at this time has none of them.
    const until = timeText(some.reduce((ms, { lastMs }) => Math.max(ms, lastMs), 0) + 1000);
    return `not checked: ${counted(recordsIn(some), "record")} that went to ${destination} until ${until}. To leave them out, use --since ${until}`;
  });
}

/** The checks for the segments that can be counted. The others are reported. */
function checksOf(owner: Omit<Check, "tally">, segments: readonly Segment[]): Check[] {
  return segments.flatMap((segment) => {
    const { from, to, unknown } = segment;
    if (unknown === "other-destination" && segment.records === 0) return [];
    if (unknown === undefined) return { ...owner, tally: new Tally(owner.file.id, segment) };
    owner.file.unknown.push({ from, to, reason: UNCOUNTABLE.get(unknown) ?? unknown });
    return [];
  });
}

/** Reports the segments whose counts match, and returns the others. */
function withoutConfirmed(checks: readonly Check[]): readonly Check[] {
  for (const check of checks) if (check.tally.matches) addCounts(check);
  return checks.filter(({ tally }) => !tally.matches);
}

function addCounts({ file, tally: { records, duplicates, segment } }: Check): void {
  file.records += records;
  file.duplicates += duplicates;
  file.filtered += segment.filtered;
  file.sampled += segment.sampled ?? 0;
  file.skipped += segment.skipped ?? 0;
}

function talliesOf(checks: readonly Check[]): readonly Tally[] {
  return checks.map(({ tally }) => tally);
}

/** Hosts run in parallel, and each one's checks in turn. */
async function perHost(
  checks: readonly Check[],
  run: (check: Check) => Promise<readonly Check[]>,
): Promise<readonly Check[]> {
  const ofHosts = [...Map.groupBy(checks, ({ host }) => host).values()].map(async (own) => {
    const results: (readonly Check[])[] = [];
    for (const check of own) results.push(await run(check));
    return results.flat();
  });
  return (await Promise.all(ofHosts)).flat();
}

/** Oldest first, so that each batch is close together in Kafka. */
function* inExactBatches(checks: readonly Check[]): Generator<readonly Check[]> {
  let [batch, records]: [Check[], number] = [[], 0];
  for (const check of checks.toSorted((a, b) => a.tally.segment.firstMs - b.tally.segment.firstMs)) {
    batch.push(check);
    records += check.tally.records + check.tally.duplicates;
    if (records < EXACT_RECORDS_MAX) continue;
    yield batch;
    [batch, records] = [[], 0];
  }
  if (batch.length > 0) yield batch;
}
