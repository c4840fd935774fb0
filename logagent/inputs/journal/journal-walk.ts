import { createHash } from "node:crypto";
import type { JournalEntry } from "../../../conf/collect/entry.ts";
import { type JournalLoss, LOSS_REASONS, withLoss } from "../../state/checkpoints/lost-entries.ts";
import type { Message } from "../shared/types.ts";
import type { Cursor } from "./cursor.ts";
import { fieldOf, type JournalRecord } from "./export-parser.ts";
import type { JournalFile } from "./file-header.ts";
import { type GapKind, isCutOff } from "./gaps.ts";
import { JournalFilter } from "./journal-filter.ts";
import { attributesOf, timeOf } from "./journal-message.ts";
import type { ShownEntry } from "./moved-entries.ts";
import { backlogOf, endOf, movedTo, type Place, pruned } from "./place.ts";
import type { JournalProgress } from "./progress-file.ts";

const NO_ATTRIBUTES = {};

export interface WalkParts {
  readonly entry: JournalEntry;
  readonly usesAttributes: boolean;
  /** The agent's own process. Its entries are skipped, because shipping them could log more. */
  readonly own: { readonly pid: string; readonly boot: string } | undefined;
  readonly wallMs: () => number;
  /** `isNew` is false if the loss was merged into an existing loss record. */
  readonly onLoss: (loss: JournalLoss, isNew: boolean) => void;
}

export type Placed = JournalProgress & { readonly place: Place };

/** Processes journal entries in order: advances the position, records losses and builds messages. Does no I/O. */
export class JournalWalk {
  readonly #parts: WalkParts;
  readonly #filter: JournalFilter;
  #progress: Placed;
  #source = { series: "", boot: "", id: "" };

  constructor(parts: WalkParts, progress: Placed) {
    this.#parts = parts;
    this.#filter = new JournalFilter(parts.entry.journal);
    this.#progress = progress;
  }

  /** The read progress, which is ahead of the acknowledged progress. */
  get progress(): Placed {
    return this.#progress;
  }

  /** Call with the first new entry of each journalctl run. */
  resumeAt(cursor: Cursor, files: readonly JournalFile[]): void {
    if (isCutOff(this.#progress.place, cursor, files)) this.#lose(undefined, LOSS_REASONS.cutOff);
  }

  /** Drops the seqnum IDs that no file has. */
  prune(files: readonly JournalFile[]): void {
    this.#progress = { ...this.#progress, place: pruned(this.#progress.place, files) };
  }

  /** Records the loss of `missing` entries before the next one. */
  loseGap(missing: number, kind: Exclude<GapKind, "harmless">): void {
    this.#lose(missing, kind === "removed" ? LOSS_REASONS.removed : LOSS_REASONS.notShown);
  }

  /** Records the unread rest of these files as lost. If journalctl outputs it later, it is still shipped. */
  giveUp(files: readonly JournalFile[]): void {
    const { place } = this.#progress;
    this.#lose(backlogOf(place, files).entries, LOSS_REASONS.notShown);
    const givenUp = [...place.givenUp, ...files.map(endOf)];
    this.#progress = { ...this.#progress, place: { ...place, givenUp } };
  }

  /** Advances past an entry. Returns undefined if the entry is not shipped. */
  step({ record, cursor, isCopy }: ShownEntry): Message<JournalProgress> | undefined {
    const isWanted = !this.#isBeforeStart(cursor) && !isCopy;
    const suppressed = isWanted ? this.#filter.suppressedBy(record) : undefined;
    if (suppressed !== undefined) this.#lose(suppressed, LOSS_REASONS.suppressed);
    const { place, notBeforeUs, losses } = this.#progress;
    this.#progress = { place: movedTo(place, cursor), notBeforeUs, losses };
    if (!isWanted || !this.#filter.takes(record) || this.#isOwn(record, cursor)) return undefined;
    const { usesAttributes, entry } = this.#parts;
    return {
      source: this.#sourceOf(cursor),
      offset: cursor.seqnum,
      bytes: record.message,
      skippedBytes: record.skippedBytes,
      time: usesAttributes ? timeOf(record, cursor) : undefined,
      attributes: usesAttributes
        ? attributesOf(record, { isRedacted: entry.redact.length > 0 })
        : NO_ATTRIBUTES,
      mark: this.#progress,
    };
  }

  #isBeforeStart({ series, seqnum, timeUs }: Cursor): boolean {
    const { place, notBeforeUs } = this.#progress;
    return timeUs < notBeforeUs && seqnum <= (place.history.get(series) ?? 0);
  }

  #isOwn(record: JournalRecord, { boot }: Cursor): boolean {
    const { own } = this.#parts;
    return own?.boot === boot && own.pid === fieldOf(record, "_PID");
  }

  /** Includes the boot ID because clones share a seqnum ID, and the path because two tasks may ship the same message. */
  #sourceOf({ series, boot }: Cursor): string {
    if (this.#source.series !== series || this.#source.boot !== boot) {
      const hash = createHash("sha256").update(`${series} ${boot} ${this.#parts.entry.path}`);
      this.#source = { series, boot, id: hash.digest("hex").slice(0, 24) };
    }
    return this.#source.id;
  }

  #lose(entries: number | undefined, reason: string): void {
    const loss = { entries, reason, noticedAtMs: this.#parts.wallMs() };
    const { losses, isNew } = withLoss(this.#progress.losses, loss);
    this.#progress = { ...this.#progress, losses };
    this.#parts.onLoss(loss, isNew);
  }
}
