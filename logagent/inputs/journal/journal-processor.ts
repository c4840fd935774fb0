import { createHash } from "node:crypto";
import type { JournalEntry } from "../../../conf/collect/inputs/journal.ts";
import type { Message } from "../../pipeline/messages/message.ts";
import { CONTAINER_LINE_TIMEOUT_MS } from "../../pipeline/rules/flush-timeouts.ts";
import { type Attributes, type AttributeValue, integerOf } from "../../pipeline/rules/schemas/attributes.ts";
import { type Instant, instantOf } from "../../pipeline/rules/time/instant.ts";
import type { JournalProgress, PositionedProgress } from "./checkpointer.ts";
import type { Cursor } from "./cursor.ts";
import { fieldOf, type JournalRecord } from "./export-parser.ts";
import type { JournalFile } from "./file-header.ts";
import { type GapKind, vanishedWithBoot } from "./gaps.ts";
import { JournalFilter } from "./journal-filter.ts";
import { type Expiry, type JournalLine, LineGroups, writerOf } from "./line-groups.ts";
import { type JournalLoss, LOSS_REASONS, withLoss } from "./losses.ts";
import { PartialLines } from "./partial-lines.ts";
import { advancedTo, backlogOf, pruned, tailKeyOf } from "./position.ts";
import type { ParsedEntry } from "./seek.ts";

const PRIORITY_MAX = 7;
const FACILITY_MAX = 23;

const NO_ATTRIBUTES = {};

export interface ProcessorDeps {
  readonly entry: JournalEntry;
  readonly usesAttributes: boolean;
  readonly idSalt: string | undefined;
  /** The agent's own process. Its entries are skipped, because shipping them could log more. */
  readonly own: { readonly pid: string; readonly bootId: string } | undefined;
  readonly wallMs: () => number;
  /** `isNew` is false if the loss was merged into an existing loss record. */
  readonly onLoss: (loss: JournalLoss, isNew: boolean) => void;
}

/** Processes journal entries in order: advances the position, records losses and builds messages. Does no I/O. */
export class JournalProcessor {
  readonly #deps: ProcessorDeps;
  readonly #filter: JournalFilter;
  readonly #lines: PartialLines<JournalLine>;
  readonly #groups: LineGroups | undefined;
  /** The mark of the last record that `#groups` has released. */
  #groupsMark: PositionedProgress;
  #progress: PositionedProgress;
  /** While messages are held: the progress before the first, its timestamp, and when it was read. */
  #held:
    | { readonly before: PositionedProgress; readonly timeUs: number; readonly readAtMs: number }
    | undefined;
  #source = { seqnumId: "", bootId: "", id: "" };

  constructor(deps: ProcessorDeps, progress: PositionedProgress) {
    this.#deps = deps;
    this.#filter = new JournalFilter(deps.entry.journal);
    this.#lines = new PartialLines(progress.unfinished, { mayGuess: deps.entry.redact.length === 0 });
    this.#progress = progress;
    const { multiline, maxLineBytes } = deps.entry;
    // The rules would split a larger message in the middle of a line.
    this.#groups =
      multiline &&
      new LineGroups(
        { ...multiline, maxBytes: Math.min(multiline.maxBytes, maxLineBytes) },
        progress.shipped,
      );
    this.#groupsMark = progress;
  }

  /** The read progress, which is ahead of the acknowledged progress. */
  get progress(): PositionedProgress {
    return this.#progress;
  }

  /** The progress that may be stored once all returned messages are acknowledged. */
  get releasedProgress(): PositionedProgress {
    const progress = this.#held?.before ?? this.#progress;
    return this.#groups?.checkpoint(progress) ?? progress;
  }

  /** The size of the messages that wait for the rest of a line or of a multiline record. */
  get heldBytes(): number {
    return this.#lines.heldBytes + (this.#groups?.heldBytes ?? 0);
  }

  /** Whether held messages have waited for their timeout, or for `holdMsMax`. */
  isOverdue(holdMsMax = Number.POSITIVE_INFINITY): boolean {
    const nowMs = this.#deps.wallMs();
    if (this.#held === undefined) return this.#groups?.isOverdue({ nowMs, holdMsMax }) ?? false;
    // Multiline records wait too, because their next lines may be among the held lines.
    return Math.abs(nowMs - this.#held.readAtMs) >= Math.min(CONTAINER_LINE_TIMEOUT_MS, holdMsMax);
  }

  /** Call with the first new entry of each journalctl run. */
  resumeAt(cursor: Cursor, files: readonly JournalFile[]): void {
    if (vanishedWithBoot(this.#progress.position, cursor, files))
      this.#recordLoss(undefined, LOSS_REASONS.cutOff);
  }

  /** Drops the seqnum IDs that no file has. */
  prune(files: readonly JournalFile[]): void {
    this.#progress = { ...this.#progress, position: pruned(this.#progress.position, files) };
  }

  /** Records the loss of `missing` entries before the next one. */
  recordGap(missing: number, kind: Exclude<GapKind, "harmless">): void {
    this.#recordLoss(missing, kind === "removed" ? LOSS_REASONS.removed : LOSS_REASONS.notShown);
  }

  /** Records the unread rest of these files as lost. If journalctl outputs it later, it is still shipped. */
  abandon(files: readonly JournalFile[]): void {
    const { position } = this.#progress;
    this.#recordLoss(backlogOf(position, files).entries, LOSS_REASONS.notShown);
    const abandoned = [...position.abandoned, ...files.map(tailKeyOf)];
    this.#progress = { ...this.#progress, position: { ...position, abandoned } };
  }

  /** Advances past an entry, and appends the messages that are ready to `out`. */
  process(entry: ParsedEntry, out: Message<JournalProgress>[]): void {
    const { timeUs } = entry.cursor;
    const waitedUs = Math.abs(timeUs - (this.#held?.timeUs ?? timeUs));
    if (waitedUs > CONTAINER_LINE_TIMEOUT_MS * 1000) out.push(...this.#releaseLines());
    const before = this.#progress;
    const message = this.#advancePast(entry);
    if (message === undefined) return;
    const line = this.#lines.add(entry.record, message, this.#filter.matchesPriority(entry.record));
    if (line !== undefined) {
      if (this.#groups === undefined) out.push(line);
      else this.#groups.add(line, before, this.#deps.wallMs());
      return;
    }
    this.#held ??= { before, timeUs, readAtMs: this.#deps.wallMs() };
    if (this.#lines.isDue) out.push(...this.#releaseLines());
  }

  /** Returns the multiline records that are complete. Call it after a series of `process()`. */
  releaseGroups(expiry?: Expiry): readonly Message<JournalProgress>[] {
    if (this.#groups === undefined) return [];
    const timeUs = this.#held?.timeUs ?? this.#progress.position.last?.timeUs ?? 0;
    const records = this.#groups.release(timeUs, expiry);
    const before = this.#groupsMark;
    this.#groupsMark = this.releasedProgress;
    return withMarks(records, { before, after: this.#groupsMark });
  }

  /** Call it if `isOverdue()`, and the journal has no more entries. */
  releaseOverdue(holdMsMax: number): readonly Message<JournalProgress>[] {
    return [...this.#releaseLines(), ...this.releaseGroups({ nowMs: this.#deps.wallMs(), holdMsMax })];
  }

  /** Returns the held lines, or passes them on to `multiline`. */
  #releaseLines(): readonly Message<JournalProgress>[] {
    if (this.#held === undefined) return [];
    const { before } = this.#held;
    const { messages, unfinished } = this.#lines.release();
    this.#held = undefined;
    this.#progress = { ...this.#progress, unfinished: unfinished.length > 0 ? unfinished : undefined };
    if (this.#groups === undefined) return withMarks(messages, { before, after: this.#progress });
    for (const line of messages) this.#groups.add(line, before, this.#deps.wallMs());
    return [];
  }

  /** Returns undefined if the entry is not shipped. */
  #advancePast({ record, cursor, isCopy }: ParsedEntry): JournalLine | undefined {
    const isWanted = !this.#isBeforeStart(cursor) && !isCopy;
    const suppressed = isWanted ? this.#filter.suppressedBy(record) : undefined;
    if (suppressed !== undefined) this.#recordLoss(suppressed, LOSS_REASONS.suppressed);
    const { position, notBeforeUs, losses, unfinished } = this.#progress;
    this.#progress = { position: advancedTo(position, cursor), notBeforeUs, losses, unfinished };
    if (!isWanted || !this.#filter.matchesSender(record) || this.#isOwn(record, cursor)) return undefined;
    // The pieces of a line can differ in priority, and the first piece decides.
    if (!this.#filter.matchesPriority(record) && !this.#lines.isPiece(record)) return undefined;
    const { usesAttributes, entry } = this.#deps;
    return {
      source: this.#sourceOf(cursor),
      offset: cursor.seqnum,
      cursor,
      writer: this.#groups === undefined ? "" : writerOf(record, cursor),
      bytes: record.message,
      skippedBytes: record.skippedBytes,
      sender:
        entry.rateLimit &&
        (record.fields.get("_SYSTEMD_UNIT") ?? record.fields.get("SYSLOG_IDENTIFIER"))?.[0],
      time: usesAttributes ? timeOf(record, cursor) : undefined,
      attributes: usesAttributes
        ? attributesOf(record, { isRedacted: entry.redact.length > 0 })
        : NO_ATTRIBUTES,
      mark: this.#progress,
    };
  }

  #isBeforeStart({ seqnumId, seqnum, timeUs }: Cursor): boolean {
    const { position, notBeforeUs } = this.#progress;
    return timeUs < notBeforeUs && seqnum <= (position.initialTails.get(seqnumId) ?? 0);
  }

  #isOwn(record: JournalRecord, { bootId }: Cursor): boolean {
    const { own } = this.#deps;
    return own?.bootId === bootId && own.pid === fieldOf(record, "_PID");
  }

  /**
   * Includes the path because two tasks may ship the same message. Clones share a seqnum ID, so it includes the boot ID,
   * and the salt for clones that share that too: containers, and copies of a running machine.
   */
  #sourceOf({ seqnumId, bootId }: Cursor): string {
    if (this.#source.seqnumId !== seqnumId || this.#source.bootId !== bootId) {
      const { entry, idSalt = "" } = this.#deps;
      const hash = createHash("sha256").update(`${idSalt}${seqnumId} ${bootId} ${entry.path}`);
      this.#source = { seqnumId, bootId, id: hash.digest("hex").slice(0, 24) };
    }
    return this.#source.id;
  }

  #recordLoss(entries: number | undefined, reason: string): void {
    const loss = { entries, reason, noticedAtMs: this.#deps.wallMs() };
    const { losses, isNew } = withLoss(this.#progress.losses, loss);
    this.#progress = { ...this.#progress, losses };
    this.#deps.onLoss(loss, isNew);
  }
}

/** Only the last message moves the cursor, so a restart never begins between two joined entries. */
function withMarks(
  messages: readonly JournalLine[],
  { before, after }: Record<"before" | "after", JournalProgress>,
): readonly JournalLine[] {
  return messages.map((one) => ({ ...one, mark: one === messages.at(-1) ? after : before }));
}

/** The source timestamp if there is one, otherwise the time at which journald received the entry. */
function timeOf(record: JournalRecord, cursor: Cursor): Instant | undefined {
  const written = Number(fieldOf(record, "_SOURCE_REALTIME_TIMESTAMP"));
  const us = Number.isSafeInteger(written) && written > 0 ? written : cursor.timeUs;
  return instantOf(Math.floor(us / 1e6), `${us % 1e6}`.padStart(6, "0"));
}

/** Maps each field to a well-known attribute, or else puts it under `journal`. Address fields (`__*`) are dropped. */
function attributesOf(record: JournalRecord, { isRedacted }: { readonly isRedacted: boolean }): Attributes {
  const taken = new Set(["_SOURCE_REALTIME_TIMESTAMP"]);
  // SYSLOG_RAW repeats the message between a header and a newline, where anchored patterns would miss a secret.
  if (isRedacted) taken.add("SYSLOG_RAW");
  const text = (name: string): string | undefined => {
    const values = record.fields.get(name);
    if (values?.length === 1) taken.add(name);
    return values?.[0];
  };
  const number = (name: string, max: number): number | undefined =>
    (integerOf(fieldOf(record, name)) ?? max + 1) <= max ? Number(text(name)) : undefined;
  const known = {
    host: text("_HOSTNAME"),
    app: text("SYSLOG_IDENTIFIER") ?? fieldOf(record, "_COMM"),
    pid: text("_PID") ?? text("SYSLOG_PID"),
    priority: number("PRIORITY", PRIORITY_MAX),
    facility: number("SYSLOG_FACILITY", FACILITY_MAX),
    messageId: text("MESSAGE_ID"),
    unit: text("_SYSTEMD_UNIT"),
    uid: text("_UID"),
    executable: text("_EXE"),
    bootId: text("_BOOT_ID"),
  };
  let journal: Record<string, AttributeValue> | undefined;
  for (const [name, values] of record.fields) {
    if (taken.has(name) || name.startsWith("__")) continue;
    journal ??= {};
    journal[name] = values.length === 1 ? (values[0] ?? "") : values;
  }
  return { ...known, journal };
}
