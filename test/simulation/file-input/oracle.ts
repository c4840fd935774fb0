// The invariants of the file input: the promises of docs/guides/delivery.md, logagent/inputs/file/rotation/README.md and docs/guides/consume.md.
// What the agent owes follows from the History. What it did is known only from its outputs, which arrive in the methods below.
import { matchesGlob } from "node:path";
import type { LossRecord } from "../../../logagent/state/losses/loss.ts";
import { Violation } from "../../support/simulation/violation.ts";
import { ByteSet } from "./byte-set.ts";
import type { Content } from "./content.ts";
import { type ExceptionKind, findException, OPENED_WITHIN_MS } from "./exceptions.ts";
import type { History } from "./history.ts";
import { type LossScope, MISSED_FILE, scopeOf, watchLosses } from "./loss-scope.ts";
import { ENOUGH } from "./scenario.ts";

const LF = 10;
const MINUTE_MS = 60_000;

/** Consecutive lines of one file id. */
export interface Batch {
  readonly id: string;
  readonly from: number;
  readonly bytes: Buffer;
  readonly isRejected?: boolean | undefined;
  readonly records?: readonly { readonly offset: number }[];
}

/** File id → offset, from the checkpoint file or the positions topic. */
export type Offsets = ReadonlyMap<string, number>;

interface Loss extends LossRecord {
  /** The number of the operation. */
  readonly at: number;
  /** The last lines before `from` that had been sent under its id. They show which content the id stands for. */
  readonly lastSent: Batch | undefined;
}

function keyOf({ file, from, to, reason, noticedAtMs }: LossRecord): string {
  return [file, from, to, reason, noticedAtMs].join(" ");
}

export class Oracle {
  /** The first one. It is not thrown, because the agent would catch it. */
  violation: Violation | undefined;
  readonly exceptionsUsed = new Set<string>();
  /** What the agent has noticed. It counts as a false alarm from then on, but as a report only once it is in the journal. */
  readonly losses: Loss[] = [];
  /** The loss records in the journal on disk, and in the journals of lost data directories. */
  #journaled = new Set<string>();
  #inLostJournals = new Set<string>();
  /** By {@link keyOf}. */
  readonly #scopes = new Map<string, LossScope>();
  readonly #history: History;
  readonly #sent: Batch[] = [];
  readonly #acked: Batch[] = [];
  /** What `from: end` may skip. */
  readonly #preexisting: Batch[] = [];
  /** What consumers have received: file id → offset → line. */
  readonly #received = new Map<string, Map<number, Buffer>>();
  /** In the current task: file id → the lowest offset that may be sent next, and log → the newest content that was sent. */
  #nextOffsets = new Map<string, number>();
  #newest = new Map<string, Content>();
  #checkedLosses = 0;
  /** The `pos` of each record that a repair or a replay has sent. */
  readonly #resent = new Set<string>();
  #hasLostJournal = false;
  /** Lines that a rate limit skipped are gone. */
  hasLostSkips = false;

  constructor(history: History) {
    this.#history = history;
    history.onRelease = (content) => this.#checkRelease(content);
    watchLosses((loss, stream) => {
      this.#scopes.set(keyOf(loss), scopeOf(loss, stream, history));
      if (loss.reason === MISSED_FILE) history.contentsAtMissedFile.set(loss.path, this.#contents.length);
    });
  }

  get #contents(): readonly Content[] {
    return this.#history.world.contents;
  }

  get #reported(): readonly Loss[] {
    return this.losses.filter(
      (loss) => this.#journaled.has(keyOf(loss)) || this.#inLostJournals.has(keyOf(loss)),
    );
  }

  // Observations.

  taskStarted(checkpoints: Offsets): void {
    this.checkOffsets(checkpoints);
    this.#nextOffsets = new Map(checkpoints);
    this.#newest = new Map();
  }

  /** A new entry with `from: end` has scanned. */
  skipExisting(): void {
    for (const content of this.#contents) {
      this.#preexisting.push({ id: `c${content.number}`, from: 0, bytes: content.bytes });
      this.#history.of(content).ackedTo = content.completeLinesTo;
    }
  }

  /** `path` is the header that its lines get. */
  sent(batch: Batch, path: string): void {
    const holders = this.#holders(batch);
    this.#checkOrigin(batch, holders);
    this.#checkOrder(batch, holders, path);
    this.#sent.push(batch);
    if (this.#history.settings.delivery === "at-least-once") this.#checkDuplicates(batch);
  }

  /** Also for lines that the brokers reject permanently. */
  acked(batch: Batch): void {
    this.#acked.push(batch);
    for (const trace of this.#holders(batch).map((one) => this.#history.of(one)))
      trace.ackedTo = Math.max(trace.ackedTo ?? 0, endOf(batch));
  }

  /** A repair or a replay has sent the records with these `pos` headers. */
  repaired(positions: readonly string[]): void {
    for (const pos of positions) this.#resent.add(pos);
  }

  #hasArrived({ id, isRejected, records = [] }: Batch): boolean {
    return isRejected !== true || records.every(({ offset }) => this.#resent.has(`${id}:${offset}`));
  }

  /** A delivery that passes over a hole or over damage has no bytes, so each has its end. */
  committed(batches: readonly (Batch & { readonly to: number })[], positions: Offsets): void {
    for (const batch of batches) {
      this.acked(batch);
      this.#checkDuplicates(batch);
      const [holder, ...others] = this.#holders(batch);
      if (holder !== undefined && others.length === 0) this.#history.committed(holder, endOf(batch));
    }
    for (const [id, to] of new Map(batches.map((batch) => [batch.id, batch.to])))
      this.#check("lines are committed with their position", positions.get(id) === to, () => `${id}:${to}`);
    this.checkOffsets(positions);
  }

  noticed(loss: LossRecord): void {
    const lastSent = this.#sent.findLast((batch) => batch.id === loss.file && endOf(batch) <= loss.from);
    this.losses.push({ ...loss, at: this.#history.now, lastSent });
  }

  /** Call with all loss records of the journal on disk. */
  journaled(losses: readonly LossRecord[]): void {
    const known = new Set(this.losses.map(keyOf));
    for (const loss of losses) if (!known.has(keyOf(loss))) this.noticed(loss);
    this.#journaled = new Set(losses.map(keyOf));
  }

  /** The data directory is gone, so only the agent's log can tell of the losses so far. */
  lostJournal(): void {
    this.#hasLostJournal = true;
    this.#inLostJournals = new Set(this.losses.map(keyOf));
  }

  /** "It resends lines that are not in its checkpoints with a new `pos`." */
  renewedIds(checkpoints: Offsets): void {
    for (const [id, lines] of this.#received)
      for (const from of lines.keys()) if (from >= (checkpoints.get(id) ?? 0)) lines.delete(from);
  }

  /** The only record of which lines were sent, and under which ids, is gone: the data disk was full, or the positions were deleted. */
  forgetReceived(): void {
    this.#received.clear();
  }

  // 1. Only the entry's lines are shipped.

  #checkOrigin(batch: Batch, holders: readonly Content[]): void {
    const isLog = holders.some(
      (one) => this.#history.isLog(one) || this.#excuses("foreign", one, batch.from),
    );
    this.#check("only the entry's lines are shipped", isLog, () => `${show(batch)} is from [${holders}]`);
  }

  // 2. Nothing is lost silently.

  /** Call when the agent has had time to ship everything. While reads fail, it covers only the files that can be read. */
  checkDelivery({ isFinal = false } = {}): void {
    this.violation ??= this.findUndelivered({ isFinal });
  }

  /** After a final stop that the agent calls complete, it also owes unreadable files and unfinished lines. */
  findUndelivered({ isFinal = false } = {}): Violation | undefined {
    const history = this.#history;
    const hasReadErrors = !isFinal && history.world.inodes.some(({ badRange }) => badRange !== undefined);
    // Unreadable files may hold all descriptors.
    if (hasReadErrors && history.settings.openFilesMax < ENOUGH) return undefined;
    const isDue = (content: Content) =>
      !hasReadErrors ||
      (history.isMatched(content) && content.copyOf === undefined && content.inode.badRange === undefined);
    const logs = this.#contents.filter((content) => history.isLog(content) && isDue(content));
    // An unfinished last line is pending for as long as its file exists.
    const pending = this.#contents
      .filter(({ exists }) => exists && !isFinal)
      .map(({ number, bytes, completeLinesTo: from }) => ({
        id: `c${number}`,
        from,
        bytes: bytes.subarray(from),
      }));
    const settled = [...this.#acked, ...this.#preexisting, ...pending];
    for (const content of logs) {
      const violation = this.#findDebt(content, covered(content, settled));
      if (violation !== undefined) return violation;
    }
    // Equal lines in two files are two lines, so each needs a file id of its own.
    for (const first of new Set(logs.flatMap(({ repeats }) => repeats ?? []))) {
      const line = first.bytes.subarray(0, first.bytes.indexOf(LF) + 1);
      const ids = new Set(
        settled
          .filter(({ from, bytes }) => from === 0 && line.equals(bytes.subarray(0, line.length)))
          .map(({ id }) => id),
      );
      // What is left of a shortened file is checked as a content of its own.
      const isOwed = (one: Content) =>
        !this.#contents.some(({ source }) => source?.kind === "shortened" && source.content === one) &&
        !this.#isReportedRepeat(one.original) &&
        this.#findDebt(one, new ByteSet(line.length, Number.POSITIVE_INFINITY)) !== undefined;
      const owed = new Set(
        logs
          .filter((one) => (one.original.repeats ?? one.original) === first && isOwed(one))
          .map(({ original }) => original),
      );
      if (ids.size < owed.size)
        return new Violation("repeated lines are shipped or reported", `${ids.size} ids for ${[...owed]}`);
    }
    return undefined;
  }

  /** `ends` has the end of each content's complete lines at the time of the watermark. A loss counts once the agent has noticed it. */
  checkWatermark(ends: ReadonlyMap<Content, number>): void {
    const batches = [...this.#acked, ...this.#preexisting];
    for (const [content, end] of ends) {
      const settled = covered(content, batches);
      settled.add(end, Number.POSITIVE_INFINITY);
      const debt = this.#findDebt(content, settled, this.losses);
      this.#check(
        "the watermark passes only lines that are accounted for",
        debt === undefined,
        () => `${debt?.message}`,
      );
    }
  }

  /** Describes claimed bytes that are not in Kafka. A removed entry owes at least what it had begun to send. */
  findNotArrived(
    content: Content,
    claimed: ByteSet,
    { hasEntry }: { readonly hasEntry: boolean },
  ): string | undefined {
    const arrived = this.#acked.filter((batch) => this.#hasArrived(batch));
    const settled = covered(content, [...arrived, ...this.#preexisting]);
    const sent = hasEntry ? [] : this.#sent.filter(({ bytes, from }) => content.has(bytes, from));
    for (const owed of hasEntry ? [claimed] : [claimed, covered(content, sent)])
      for (const { from, to } of owed.gaps(content.size)) settled.add(from, to);
    return this.#findDebt(content, settled, [])?.message;
  }

  /** {@link checkLosses} has shown that each loss record had a cause. That cause is gone if the file is back at its path. */
  justifiedAlarms(): readonly ("lost" | "possibly-lost")[] {
    const isBack = (loss: Loss) => {
      const stream = [...(this.#scopes.get(keyOf(loss))?.stream ?? [])];
      const isAtPath = (one: Content) =>
        one.exists && one.inode.paths.has(loss.path) && one.inode.btimeNs !== 0n;
      return loss.reason === "gone while nobody held it" && stream.length > 0 && stream.every(isAtPath);
    };
    const losses = this.losses.filter((loss) => this.#hasLostJournal || !isBack(loss));
    const isRejected = this.#acked.some((batch) => !this.#hasArrived(batch));
    const isCertain = isRejected || this.hasLostSkips || losses.some(({ to }) => to !== "unknown");
    if (isCertain) return ["lost", "possibly-lost"];
    return losses.length > 0 || this.#hasLostJournal ? ["possibly-lost"] : [];
  }

  /** Whether it repeats lines whose file it has replaced, so that it can't be told from a copy, and a possible loss was reported. */
  #isReportedRepeat(content: Content): boolean {
    const { number, repeats } = content;
    const isRepeated = (one: Content) => one.copyOf === undefined && (one.repeats ?? one) === repeats;
    const replaced = this.#contents.slice(0, number).filter((one) => isRepeated(one) && !one.exists);
    const sinceAt = Math.min(...replaced.map((one) => this.#firstAtRisk(one)));
    return this.#reported.some(
      (loss) =>
        loss.to === "unknown" &&
        loss.at >= sinceAt &&
        [content, ...replaced].some((one) => this.#covers(loss, one)),
    );
  }

  #covers(loss: Loss, { original }: Content): boolean {
    const scope = this.#scopes.get(keyOf(loss));
    if (scope === undefined) return false;
    return scope.stream.has(original) || (loss.to === "unknown" && scope.window.has(original));
  }

  /** Such a loss record stands for all files that its entry misses within a minute. verdicts.ts demands a gap for each. */
  #coversUnopened({ reason, noticedAtMs }: Loss, content: Content): boolean {
    const { seen, leftMs } = this.#history.of(content);
    if (reason !== "gone before it was opened" || seen !== undefined || leftMs === undefined) return false;
    return this.#history.hasClockJumped || leftMs < noticedAtMs + MINUTE_MS;
  }

  #findDebt(content: Content, settled: ByteSet, reported = this.#reported): Violation | undefined {
    const { unreachableAt, seenSinceCrash, keptTo = 0, hadReadError } = this.#history.of(content);
    const debt = (invariant: string, to: number) => {
      const isExcused = (offset: number) => this.#excuses("loss", content, offset);
      const gap = settled.gaps(to).find((range) => !isExcused(range.from) || !isExcused(range.to - 1));
      return gap && new Violation(invariant, `[${gap.from}, ${gap.to}) of ${content}`);
    };
    if (unreachableAt === undefined) return debt("a file that can be found is shipped", content.size);
    const kept = hadReadError
      ? undefined
      : debt("a deleted file that is open at a stop, or buffered, is shipped", keptTo);
    if (kept !== undefined) return kept;
    const losses = reported.filter(
      (loss) => loss.at >= this.#firstAtRisk(content) && this.#covers(loss, content),
    );
    for (const loss of losses)
      if (loss.to !== "unknown" && this.#mayBeAbout(loss, content)) settled.add(loss.from, loss.to);
    const isPossibleLossReported =
      losses.some(({ to }) => to === "unknown") ||
      reported.some((loss) => this.#coversUnopened(loss, content));
    return (
      debt("seen bytes are shipped or in a loss record", seenSinceCrash) ??
      (isPossibleLossReported
        ? undefined
        : debt("unseen bytes are shipped or reported as a possible loss", content.size))
    );
  }

  #checkRelease(content: Content): void {
    if (content.exists || !this.#history.isLog(content)) return;
    const [gap] = covered(content, [...this.#acked, ...this.#preexisting]).gaps(
      this.#history.of(content).seenSinceCrash,
    );
    if (gap === undefined) return;
    if (this.#history.isInDataDirectory(content)) {
      const trace = this.#history.of(content);
      trace.keptTo = trace.seenSinceCrash;
      return;
    }
    // It may go on in a copy, and a task that has ended leaves its deleted files behind.
    const isHandedOver =
      this.#history.copiesOf(content).some(({ exists }) => exists) ||
      this.losses.some(
        ({ reason, path }) =>
          reason === "deleted, and left by its entry" && content.inode.pastPaths.has(path),
      );
    this.#check(
      "a deleted file stays open until it is shipped",
      isHandedOver,
      () => `from ${gap.from} of ${content}`,
    );
  }

  /** An unreadable file may be deleted before reads succeed again. A log's first file has no older one to wait for. */
  checkUnreadableAreOpen(): void {
    const history = this.#history;
    if (history.settings.openFilesMax < ENOUGH || history.settings.from === "end") return;
    for (const [first] of Map.groupBy(this.#contents, ({ log }) => log).values()) {
      if (first === undefined || !history.isLog(first) || first.inode.btimeNs === 0n) continue;
      const { hadReadError, everReadTo, closedMs = 0 } = history.of(first);
      const isHeld = !hadReadError || everReadTo > 0 || closedMs < OPENED_WITHIN_MS;
      this.#check("an unreadable file stays open", isHeld, () => `${first}`);
    }
  }

  // 3. There are no false alarms, except for a possible loss after a change that no agent could observe.

  /** Call when the agent is idle. */
  checkLosses(): void {
    for (const loss of this.losses.slice(this.#checkedLosses)) {
      // The record of a missed directory has the pattern of its logs.
      const isAbout = (path: string) =>
        loss.path.includes("*") ? matchesGlob(path, loss.path) : path === loss.path;
      const ofPath = this.#contents.filter(({ inode }) => inode.pastPaths.values().some(isAbout));
      const detail = () => `${loss.file}:${loss.from}-${loss.to} (${loss.reason}) with ${ofPath}`;
      if (loss.to === "unknown")
        this.#check(
          "a possible loss is reported only if one was possible",
          ofPath.some((one) => this.#isUnobserved(one, loss) || this.#mayHaveLost(one, loss)),
          detail,
        );
      else
        this.#check(
          "a range is reported only if it was lost",
          ofPath.some((one) => this.#hasLost(one, loss)),
          detail,
        );
    }
    this.#checkedLosses = this.losses.length;
  }

  /** Its file had that size, and the content was lost without a copy that could be found and compared with it. */
  #hasLost(content: Content, loss: Loss): boolean {
    const to = Number(loss.to);
    const copies = this.#history.copiesOf(content).filter(({ size }) => size >= Math.min(to, content.size));
    const isReadable = copies.every((one) => !this.#history.of(one).hadReadError);
    const isSafe = copies.some(
      (one) => this.#wasAlwaysReachable(one) && (one === content.original || isReadable),
    );
    const hadSize = this.#contents.some(
      (one) =>
        one.inode === content.inode &&
        one.number >= content.number &&
        Math.max(one.size, this.#history.of(one).largestSize) >= to,
    );
    return hadSize && !isSafe && this.#mayBeAbout(loss, content);
  }

  #isUnobserved(content: Content, loss: Loss): boolean {
    return this.#history.unobserved.affects(content) && this.#mayBeAbout(loss, content);
  }

  #mayHaveLost(content: Content, loss: Loss): boolean {
    const history = this.#history;
    const { seen, leftPoll, firstSeenPoll = 0 } = history.of(content);
    const isCompressed = history
      .copiesOf(content)
      .some(
        (one) =>
          one.source?.kind === "compressed" &&
          one.source.content === content &&
          this.#wasAlwaysReachable(one),
      );
    // A file that no agent has seen has no id, so it is reported under that of another file at its path.
    const mayBeMeant =
      seen === undefined ||
      firstSeenPoll >= (leftPoll ?? Number.POSITIVE_INFINITY) ||
      this.#mayBeAbout(loss, content);
    return !this.#wasAlwaysReachable(content) && !isCompressed && mayBeMeant;
  }

  // 4. Duplicates can be recognized by `pos`, and exactly-once delivery has none.

  #checkDuplicates(batch: Batch): void {
    const { id } = batch;
    const ofId = this.#received.get(id) ?? new Map<number, Buffer>();
    this.#received.set(id, ofId);
    for (const line of linesOf(batch)) {
      const { from, bytes } = line;
      const earlier = ofId.get(from);
      ofId.set(from, bytes);
      if (earlier !== undefined) {
        this.#check("a line is committed once", this.#history.settings.delivery === "at-least-once", () =>
          show(line),
        );
        // One of them may be unfinished.
        if (earlier.subarray(0, bytes.length).equals(bytes.subarray(0, earlier.length))) continue;
        const isExcused = this.#holders({ id, from, bytes: earlier }).some((old) =>
          this.#excuses("pos", old, from),
        );
        this.#check(
          "a pos stands for one line",
          isExcused,
          () => `${show(line)} was ${JSON.stringify(`${earlier}`)}`,
        );
      }
      const ids = [...this.#received]
        .filter(([, lines]) => lines.get(from)?.equals(bytes) === true)
        .map(([other]) => other);
      if (ids.length === 1) continue;
      const holders = this.#holders(line);
      const { settings, unobserved } = this.#history;
      if (settings.delivery === "at-least-once" && holders.some((one) => unobserved.affects(one))) continue;
      const writes = holders.filter(
        (one) => endOf(line) > (one.source?.length ?? 0) || this.#excuses("duplicate", one, from),
      );
      this.#check(
        "a line has one file id",
        ids.length <= writes.length,
        () => `${show(line)} has ${ids} and is in ${holders}`,
      );
    }
  }

  // 5. Lines arrive in order.

  #checkOrder(batch: Batch, holders: readonly Content[], path: string): void {
    const { id, from } = batch;
    const next = this.#nextOffsets.get(id) ?? 0;
    this.#check(
      "a task sends a file in order, from its checkpoint",
      from >= next,
      () => `${show(batch)} after ${next}`,
    );
    this.#nextOffsets.set(id, endOf(batch));

    const [content, ...others] = new Set(holders.map(({ original }) => original));
    if (
      content === undefined ||
      others.length > 0 ||
      content.log !== path ||
      !this.#hasPlaceInOrder(content, holders, batch)
    )
      return;
    const newest = this.#newest.get(content.log) ?? content;
    if (newest.number <= content.number) this.#newest.set(content.log, content);
    else
      this.#check(
        "the files of a log arrive in order",
        this.#excuses("order", content, from, newest),
        () => `${show(batch)} of ${content} after ${newest}`,
      );
  }

  /** Order is promised for the lines written before a rotation, in files that stay in their log and can be found and read. */
  #hasPlaceInOrder(content: Content, holders: readonly Content[], batch: Batch): boolean {
    const history = this.#history;
    return (
      holders.every((one) => one.size <= history.of(one).liveSize) &&
      endOf(batch) > (content.source?.length ?? 0) &&
      holders.some((one) => this.#wasAlwaysReachable(one)) &&
      this.#contents.every(
        (one) =>
          !one.inode.pastPaths.has(content.log) ||
          (one.inode.wasRelinked !== true && !history.of(one).hadReadError),
      )
    );
  }

  // 6. A checkpoint or position advances only past acknowledged bytes.

  checkOffsets(offsets: Offsets): void {
    for (const [id, offset] of offsets) {
      const sent = this.#sent.filter((batch) => batch.id === id);
      const settled = new ByteSet(0, sent[0]?.from ?? 0);
      for (const batch of this.#acked) if (batch.id === id) settled.add(batch.from, endOf(batch));
      for (const { file, from, to } of this.losses)
        if (file === id && to !== "unknown") settled.add(from, to);
      const [gap] = settled.gaps(Math.min(offset, Math.max(0, ...sent.map(endOf))));
      this.#check(
        "a checkpoint advances only past acknowledged bytes",
        gap === undefined,
        () => `${id}:${offset} skips ${gap?.from}`,
      );
    }
  }

  /** When the agent is idle, losing the data directory would change nothing. */
  checkMirrored(checkpoints: Offsets, positions: Offsets): void {
    const [local, topic] = [checkpoints, positions].map((offsets) => [...offsets].sort().join(" "));
    this.#check("the positions equal the checkpoints", local === topic, () => `${topic} and ${local}`);
  }

  // 7. The limit of open files holds.

  checkOpenFiles(): void {
    const { openFiles, settings } = this.#history;
    this.#check(
      "the limit of open files holds",
      openFiles <= settings.openFilesMax,
      () => `${openFiles} are open`,
    );
  }

  /** Whether its id may stand for this content. An id can't be matched to bytes that could not be read. */
  #mayBeAbout({ lastSent }: Loss, content: Content): boolean {
    return (
      lastSent === undefined ||
      content.has(lastSent.bytes, lastSent.from) ||
      this.#history.of(content).hadReadError
    );
  }

  #wasAlwaysReachable(content: Content): boolean {
    return this.#history.of(content).unreachableAt === undefined;
  }

  #holders({ from, bytes }: Batch): Content[] {
    return this.#contents.filter((content) => content.has(bytes, from));
  }

  /** A loss record counts for a content if it was written after the content, or the one that it came from, became unreachable. */
  #firstAtRisk(content: Content): number {
    const own = this.#history.of(content).unreachableAt ?? Number.POSITIVE_INFINITY;
    return content.source === undefined ? own : Math.min(own, this.#firstAtRisk(content.source.content));
  }

  #excuses(kind: ExceptionKind, content: Content, offset: number, newer?: Content): boolean {
    const name = findException(kind, content, this.#history, offset, newer);
    if (name !== undefined) this.exceptionsUsed.add(name);
    return name !== undefined;
  }

  #check(invariant: string, holds: boolean, detail: () => string): void {
    if (!holds) this.violation ??= new Violation(invariant, detail());
  }
}

/** The bytes of a content that are in these batches, at the same offsets. */
function covered(content: Content, batches: readonly Batch[]): ByteSet {
  const bytes = new ByteSet();
  for (const { from, bytes: sent } of batches) bytes.add(from, from + content.matchLength(sent, from));
  return bytes;
}

function* linesOf({ id, from, bytes }: Batch): Generator<Batch> {
  for (let start = 0; start < bytes.length;) {
    const end = bytes.indexOf(LF, start) + 1 || bytes.length;
    yield { id, from: from + start, bytes: bytes.subarray(start, end) };
    start = end;
  }
}

function endOf({ from, bytes }: Batch): number {
  return from + bytes.length;
}

export function show(batch: Batch): string {
  return `${batch.id}:${batch.from}-${endOf(batch)} ${JSON.stringify(`${batch.bytes.subarray(0, 40)}`)}`;
}
