// The invariants of records: the promises of docs/guides/filter-and-redact.md, parse.md, volume.md and verify.md. oracle.ts shows that
// every byte passes through a delivery or is reported. These show what became of each event in those deliveries.
import { isDeepStrictEqual } from "node:util";
import { fileVerdict, type HostReport } from "../../../../ctl/fleet/verify/report.ts";
import { Violation } from "../../../support/simulation/violation.ts";
import { findException } from "../exceptions.ts";
import type { History } from "../history.ts";
import type { ModelDelivery } from "../model-sink.ts";
import { isFiltered, type ModelEntry, mayBeSampled, topicOf } from "./entry.ts";
import { type LogEvent, SECRET, type TimeRange } from "./events.ts";
import type { Replayed } from "./queries.ts";
import { type KafkaRecord, posOf } from "./topics.ts";

/** A delivery that the brokers have acknowledged. */
interface Settled {
  readonly delivery: ModelDelivery;
  readonly isRejected: boolean;
  readonly events: readonly { readonly event: LogEvent; readonly disposition: Disposition }[];
  /** The number of the operation since which the agent has known that all bytes up to its end are acknowledged. */
  knownAt?: number;
  /** A crash or the loss of the data directory may have erased the agent's account of it. */
  mayBeForgotten?: true;
}

type Disposition = "shipped" | "filtered" | "withheld";

export class RecordOracle {
  /** The first one. */
  violation: Violation | undefined;
  readonly exceptionsUsed = new Set<string>();
  /** What the brokers have, in order of arrival. */
  readonly records: KafkaRecord[] = [];
  /** How many withheld events replays have sent. */
  replayedEvents = 0;
  readonly #history: History;
  readonly #inFlight: () => readonly ModelDelivery[];
  readonly #entries = new WeakMap<ModelDelivery["file"], ModelEntry>();
  /** The files of the running task. */
  #ofTask = new Set<ModelDelivery["file"]>();
  #settled: Settled[] = [];
  readonly #rejected: KafkaRecord[] = [];
  /** The entry of each delivery that had the whole event. */
  readonly #reads = new Map<LogEvent, ModelEntry[]>();
  /** The events that a consumer or the dead letters got from live shipping. */
  readonly #shipped = new Set<LogEvent>();
  /** The events that a delivery had only a part of, after a timeout or at the end of a file. The rules saw other records then. */
  readonly #torn = new Set<LogEvent>();
  /** A skipped range stays skipped after the limit is removed. */
  #hadLimit = false;
  /** The `path` headers under which each event was read. */
  readonly #paths = new Map<LogEvent, Set<string>>();
  /** The logs with a torn event, or a repeated or forgotten delivery. The agent may be unable to reproduce what it did with them. */
  readonly #doubtfulPaths = new Set<string>();
  #hasLostData = false;

  constructor(history: History, inFlight: () => readonly ModelDelivery[]) {
    this.#history = history;
    this.#inFlight = inFlight;
  }

  // Observations.

  sent(delivery: ModelDelivery, entry: ModelEntry): void {
    this.#entries.set(delivery.file, entry);
    this.#ofTask.add(delivery.file);
    this.#hadLimit ||= entry.rules?.limit === true;
    const events = this.#wholeEvents(delivery);
    for (const event of this.#eventsTouchedBy(delivery)) {
      const paths = this.#paths.getOrInsertComputed(event, () => new Set()).add(delivery.file.path);
      if (!events.includes(event) || this.#isSplitByMask(event, delivery, entry)) this.#torn.add(event);
      if (this.#torn.has(event) || this.#reads.has(event))
        for (const path of paths) this.#doubtfulPaths.add(path);
    }
    for (const event of events) this.#reads.getOrInsertComputed(event, () => []).push(entry);
    this.#checkMasked(delivery.records, entry);
    for (const { event, disposition } of this.#dispositionsIn(delivery, entry)) {
      const isAllowed = disposition !== "withheld" || this.#hadLimit || mayBeSampled(event, entry);
      this.#check("only sampling and limits withhold a line", isAllowed, () => show(event));
    }
  }

  acked(delivery: ModelDelivery, { isRejected }: { readonly isRejected: boolean }): void {
    const entry = this.#entries.get(delivery.file) as ModelEntry;
    const events = this.#dispositionsIn(delivery, entry);
    (isRejected ? this.#rejected : this.records).push(...delivery.records);
    for (const { event, disposition } of events) if (disposition === "shipped") this.#shipped.add(event);
    // With at-least-once delivery, the next task reads these bytes again.
    if (this.#isExactlyOnce || this.#ofTask.has(delivery.file))
      this.#settled.push({ delivery, isRejected, events });
  }

  /** Call when the agent is idle, and before a task ends. */
  rested(): void {
    const inFlight = this.#inFlight();
    for (const settled of this.#settled) {
      const { file, from } = settled.delivery;
      const isWaiting = inFlight.some((other) => other.file === file && other.from <= from);
      if (!isWaiting) settled.knownAt ??= this.#history.now;
    }
  }

  taskEnded(): void {
    this.#ofTask = new Set();
    if (!this.#isExactlyOnce) this.#settled = this.#settled.filter(({ knownAt }) => knownAt !== undefined);
  }

  /** The agent has died, and must remember only what it knew before the operation `durableAt`. */
  crashed(durableAt: number): void {
    const isRecent = ({ knownAt = Number.POSITIVE_INFINITY }: Settled) => knownAt >= durableAt;
    for (const settled of this.#settled.filter(isRecent)) {
      this.#doubtfulPaths.add(settled.delivery.file.path);
      settled.mayBeForgotten = true;
    }
    if (!this.#isExactlyOnce) this.#settled = this.#settled.filter((settled) => !isRecent(settled));
  }

  /** The positions no longer say what was delivered, so the next task reads the forgotten deliveries again. */
  lostPositions(): void {
    this.#settled = this.#settled.filter(
      ({ knownAt, mayBeForgotten }) => knownAt !== undefined && !mayBeForgotten,
    );
  }

  lostData(): void {
    this.#hasLostData = true;
    for (const settled of this.#settled) settled.mayBeForgotten = true;
  }

  // 8. An event is one record in its topic, unless the rules filter or withhold it. No record has a secret.

  #dispositionsIn(delivery: ModelDelivery, entry: ModelEntry): Settled["events"] {
    const recordOf = this.#recordsByEvent(delivery.records);
    return this.#wholeEvents(delivery).map((event) => {
      const record = recordOf.get(event);
      if (record === undefined && this.#isMaskedWithCause(event, delivery.records))
        return { event, disposition: "shipped" };
      if (record === undefined)
        return { event, disposition: isFiltered(event, entry) ? "filtered" : "withheld" };
      this.#check("a filtered line stays on the host", !isFiltered(event, entry), () => show(event));
      this.#checkRecord(record, { event, entry });
      return { event, disposition: "shipped" };
    });
  }

  /** Call this for an event that no record mentions. */
  #isMaskedWithCause(event: LogEvent, records: readonly KafkaRecord[]): boolean {
    if (!records.some(({ offset, value }) => offset === event.offset && value.includes("***"))) return false;
    return this.#mayBeMasked(event);
  }

  /** A line that counts as the rest of another is not joined with its stack trace. */
  #isSplitByMask(event: LogEvent, { records }: ModelDelivery, { rules }: ModelEntry): boolean {
    const [first = "", ...frames] = event.markers;
    if (frames.length === 0 || (rules?.redact !== true && rules?.filter !== "exclude")) return false;
    return !records.some(({ value }) => value.includes(first)) && this.#mayBeMasked(event);
  }

  #mayBeMasked(event: LogEvent): boolean {
    const [name] = this.#history.world.contents
      .filter((content) => content.has(event.bytes, event.offset))
      .flatMap((content) => findException("mask", content, this.#history, event.offset) ?? []);
    if (name !== undefined) this.exceptionsUsed.add(name);
    return name !== undefined;
  }

  #checkRecord(record: KafkaRecord, { event, entry }: { event: LogEvent; entry: ModelEntry }): void {
    const detail = () => `${show(event)} is ${JSON.stringify(record)}`;
    const isWhole = event.markers.every((marker) => record.value.includes(marker));
    this.#check("an event is one record at its offset", isWhole && record.offset === event.offset, detail);
    this.#check("a record is in its topic", record.topic === topicOf(event, entry), detail);
  }

  #checkMasked(records: readonly KafkaRecord[], { rules }: ModelEntry): void {
    const leak = rules?.redact === true ? records.find(({ value }) => SECRET.test(value)) : undefined;
    this.#check("no secret is in Kafka", leak === undefined, () => JSON.stringify(leak));
  }

  // 9. A replay sends the withheld lines whose files exist, and no others. If it leaves one out, it fails.

  /** `entry` is the current one. */
  replayed(
    { records, problems, notes }: Replayed,
    { entry, range }: { entry: ModelEntry; range: TimeRange | undefined },
  ): void {
    const isInRange = ({ atMs }: LogEvent) =>
      range === undefined || (atMs >= range.sinceMs && atMs < range.untilMs);
    const releasesFiltered = entry.rules?.replayFiltered === true;
    const inexact = notes.filter((note) => note.startsWith("inexact"));
    const recordOf = this.#recordsByEvent(records);
    this.#checkMasked(records, entry);
    for (const [event, record] of recordOf) {
      const reads = this.#reads.get(event) ?? [];
      if (this.#torn.has(event)) continue;
      const mustStay =
        isFiltered(event, entry) || (reads.length > 0 && reads.every((former) => isFiltered(event, former)));
      this.#check("a filtered line stays on the host", releasesFiltered || !mustStay, () => show(event));
      this.#check("a replay sends only lines of its range", isInRange(event), () => show(event));
      const mayRepeat =
        inexact.some((note) => this.#isAbout(note, event)) || reads.length > 1 || !this.#shipped.has(event);
      this.#check("a replay repeats no line without saying so", mayRepeat, () => show(event));
      this.#checkRecord(record, { event, entry });
    }

    const isOwed = ({ event, disposition }: Settled["events"][number]) => {
      if (disposition === "shipped" || this.#shipped.has(event) || !isInRange(event)) return false;
      const entries = [entry, ...(this.#reads.get(event) ?? [])];
      return releasesFiltered || !entries.some((one) => isFiltered(event, one));
    };
    for (const settled of this.#settled.filter(({ knownAt }) => knownAt !== undefined))
      for (const { event } of settled.events.filter(isOwed)) {
        if (recordOf.has(event) || this.#isMaskedWithCause(event, records)) this.replayedEvents += 1;
        else this.#checkLeftOut(event, { settled, problems });
      }
    for (const note of inexact)
      this.#check("a replay is exact unless the agent may not know", this.#mayNotKnow(note), () => note);
    const gone = [...this.#reads.keys()].filter((event) => !this.#isOnDisk(event));
    for (const problem of problems) {
      const hasCause =
        this.#mayNotKnow(problem) ||
        this.#hadReadErrors ||
        gone.some((event) => this.#isAbout(problem, event));
      this.#check("a replay fails only for a cause", hasCause, () => problem);
    }
    this.records.push(...records);
  }

  lostSkips(lines: number): void {
    const hasCause = lines === 0 || this.#reads.keys().some((event) => !this.#isOnDisk(event));
    this.#check("skipped lines are lost only with their file", hasCause, () => `${lines} lines`);
  }

  #checkLeftOut(
    event: LogEvent,
    { settled, problems }: { settled: Settled; problems: readonly string[] },
  ): void {
    const detail = () => `${show(event)} as ${settled.delivery.file.id}; problems: [${problems}]`;
    const isOnDisk = this.#isOnDisk(event);
    // Then neither the file nor the agent's account of it is left.
    if (!isOnDisk && settled.mayBeForgotten) return;
    this.#check(
      "a replay that leaves out a withheld line fails",
      problems.some((problem) => this.#isAbout(problem, event)),
      detail,
    );
    const mayNotKnow = settled.mayBeForgotten === true || this.#hasLostData || this.#hadReadErrors;
    this.#check("a withheld line is replayed while its file exists", !isOnDisk || mayNotKnow, detail);
  }

  /** Whether every stream with the event still has it in a file that the agent was able to follow. */
  #isOnDisk({ bytes, offset }: LogEvent): boolean {
    const history = this.#history;
    const holders = history.world.contents.filter((content) => content.has(bytes, offset));
    return Map.groupBy(holders, ({ original }) => original)
      .values()
      .every((copies) =>
        copies.some(
          (one) =>
            (history.isMatched(one) || history.isNearItsLog(one)) &&
            history.of(one).unreachableAt === undefined &&
            !history.unobserved.affects(one),
        ),
      );
  }

  // 10. `verify` agrees.

  /** The `pos` of a record that `verify` must miss if Kafka loses it. `at` is in [0, 1). */
  verifiablePos(at: number): string | undefined {
    const records = this.#accounted().flatMap(({ delivery, isRejected }) =>
      isRejected ? [] : delivery.records,
    );
    const record = records[Math.floor(at * records.length)];
    return record && posOf(record);
  }

  /** `lostPos` is that of the records that Kafka has lost, if any. `lostBytes` is the sum of the ranges in the loss journal. */
  verified(
    host: HostReport,
    { lostPos, lostBytes }: { lostPos: string | undefined; lostBytes: number },
  ): void {
    const { files, unknown } = host;
    const detail = () => `${JSON.stringify(host)}, with ${lostPos ?? "nothing"} lost`;
    const sum = (count: (file: HostReport["files"][number]) => number) =>
      files.reduce((total, file) => total + count(file), 0);
    const [lostId] = lostPos?.split(":") ?? [];
    const absent = [...this.#rejected.map(posOf), ...(lostPos === undefined ? [] : [lostPos])].map((pos) =>
      pos.split(":"),
    );
    for (const file of files) {
      const isTrue = [...file.missing, ...file.expired, ...file.rejectedRanges].every(({ from, to }) =>
        absent.some(([id, offset]) => id === file.id && Number(offset) >= from && Number(offset) < to),
      );
      this.#check("verify misses no record that Kafka has", isTrue, detail);
    }
    const mayNotKnow = (path: string) => this.#mayNotKnow(path) || this.#hadReadErrors;
    const unsure = files
      .filter((file) => file.unknown.length > 0 && file.id !== lostId)
      .map(({ path }) => path);
    this.#check(
      "verify is sure unless the agent may not know",
      [...unknown, ...unsure].every(mayNotKnow),
      detail,
    );
    if (unknown.length > 0) return;
    const reportedBytes = sum(({ lost }) =>
      lost.reduce((bytes, { from, to }) => bytes + (to === "unknown" ? 0 : to - from), 0),
    );
    this.#check("verify has the loss records", reportedBytes === lostBytes, detail);
    if (lostPos !== undefined) {
      const file = files.find(({ id }) => id === lostId);
      this.#check(
        "verify notices a missing record",
        file !== undefined && fileVerdict(file) !== "complete",
        detail,
      );
    }
    const isSure = (path: string) => lostPos === undefined && !this.#mayNotKnow(path);
    const withheld = this.#accounted()
      .flatMap(({ delivery, events }) => (isSure(delivery.file.path) ? events : []))
      .filter(({ disposition }) => disposition !== "shipped");
    const counted = sum(({ path, filtered, sampled, skipped }) =>
      isSure(path) ? filtered + sampled + skipped : 0,
    );
    this.#check(
      "verify counts the withheld lines",
      counted === withheld.length,
      () => `${withheld.length}: ${detail()}`,
    );
  }

  /** A repair of the rejected records, and the verification after it. The brokers don't keep its records. */
  repaired({ records }: Replayed, { entry, after }: { entry: ModelEntry; after: HostReport }): void {
    const placeOf = (record: KafkaRecord) => `${record.topic} ${posOf(record)}`;
    const inKafka = new Set(this.records.map(placeOf));
    this.#checkMasked(records, entry);
    for (const place of records.map(placeOf)) {
      this.#check("a repair of rejected records repeats no record", !inKafka.has(place), () => place);
      inKafka.add(place);
    }
    for (const file of after.files) {
      const detail = () => JSON.stringify(file);
      const own = this.#accounted().filter(({ delivery }) => delivery.file.id === file.id);
      if (this.#mayNotKnow(file.path)) continue;
      const hasAll = own.every(({ delivery }) => delivery.records.every((one) => inKafka.has(placeOf(one))));
      this.#check(
        "verify fails while a rejected record is absent",
        hasAll || fileVerdict(file) !== "complete",
        detail,
      );
      const isReproducible = own.every(
        ({ delivery, events }) =>
          isDeepStrictEqual(this.#entries.get(delivery.file), entry) &&
          events.length > 0 &&
          events.every(({ event }) => this.#isOnDisk(event)),
      );
      if (isReproducible && !this.#hadReadErrors)
        this.#check(
          "a rejected record is repaired while its file and rules exist",
          hasAll && file.rejected === 0,
          detail,
        );
    }
  }

  /** Whether the agent may be unable to reproduce what it did with the log that a path or a message names. */
  #mayNotKnow(text: string): boolean {
    return this.#hasLostData || this.#doubtfulPaths.values().some((path) => this.#names(text, path));
  }

  /** Whether a message names the event's log, under any name that its files have had. */
  #isAbout(text: string, event: LogEvent): boolean {
    return [...(this.#paths.get(event) ?? [])].some((path) => this.#names(text, path));
  }

  #names(text: string, log: string): boolean {
    const files = this.#history.world.contents.filter(
      (one) => one.log === log || one.inode.pastPaths.has(log),
    );
    return [log, ...files.flatMap(({ inode }) => [...inode.pastPaths])].some((path) => text.includes(path));
  }

  /** The deliveries that the agent must have an account of. */
  #accounted(): readonly Settled[] {
    return this.#settled.filter(({ knownAt, mayBeForgotten }) => knownAt !== undefined && !mayBeForgotten);
  }

  get #isExactlyOnce(): boolean {
    return this.#history.settings.delivery === "exactly-once";
  }

  get #hadReadErrors(): boolean {
    return this.#history.world.contents.some(
      (content) => this.#history.of(content).hadReadError || content.inode.badRange,
    );
  }

  #wholeEvents(delivery: ModelDelivery): readonly LogEvent[] {
    return this.#history.world.events?.wholeIn(delivery) ?? [];
  }

  #eventsTouchedBy({ from, to, bytes }: ModelDelivery): ReadonlySet<LogEvent> {
    const holders = this.#history.world.contents.filter((content) => content.has(bytes, from));
    const events = holders.flatMap((content) => content.events);
    return new Set(events.filter(({ offset, bytes: own }) => offset < to && offset + own.length > from));
  }

  #recordsByEvent(records: readonly KafkaRecord[]): ReadonlyMap<LogEvent, KafkaRecord> {
    const { events } = this.#history.world;
    const recordOf = new Map<LogEvent, KafkaRecord>();
    for (const record of records)
      for (const event of events?.mentionedIn(record.value) ?? []) {
        const isRepeat = recordOf.get(event)?.id === record.id && !this.#torn.has(event);
        this.#check("a delivery or a replay has a line once", !isRepeat, () => show(event));
        recordOf.set(event, record);
      }
    return recordOf;
  }

  #check(invariant: string, holds: boolean, detail: () => string): void {
    if (!holds) this.violation ??= new Violation(invariant, detail());
  }
}

function show({ number, level, offset }: LogEvent): string {
  return `line ${number} (${level}) at ${offset}`;
}
