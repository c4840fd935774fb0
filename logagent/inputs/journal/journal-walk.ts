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
  /** The process whose entries are left out, because shipping them may write more. */
  readonly own: { readonly pid: string; readonly boot: string } | undefined;
  readonly wallMs: () => number;
  /** `isNew`: it has a record of its own. */
  readonly onLoss: (loss: JournalLoss, isNew: boolean) => void;
}

/** A progress that has its place. */
export type Placed = JournalProgress & { readonly place: Place };

/** Steps through the entries of a journal: moves the place, records what is missing, and makes messages. It does no I/O. */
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

  /** Of what is read. Not all of it is acknowledged. */
  get progress(): Placed {
    return this.#progress;
  }

  /** Call it with the first new entry of each journalctl. */
  resumeAt(cursor: Cursor, files: readonly JournalFile[]): void {
    if (isCutOff(this.#progress.place, cursor, files)) this.#lose(undefined, LOSS_REASONS.cutOff);
  }

  /** Forgets the series that no file has. */
  prune(files: readonly JournalFile[]): void {
    this.#progress = { ...this.#progress, place: pruned(this.#progress.place, files) };
  }

  /** Records that so many entries are missing before the next one. */
  loseGap(missing: number, kind: Exclude<GapKind, "harmless">): void {
    this.#lose(missing, kind === "removed" ? LOSS_REASONS.removed : LOSS_REASONS.notShown);
  }

  /** Records the unread rest of these files as lost. Should journalctl show it after all, it is shipped. */
  giveUp(files: readonly JournalFile[]): void {
    const { place } = this.#progress;
    this.#lose(backlogOf(place, files).entries, LOSS_REASONS.notShown);
    const givenUp = [...place.givenUp, ...files.map(endOf)];
    this.#progress = { ...this.#progress, place: { ...place, givenUp } };
  }

  /** Moves behind an entry. Undefined: it is not to be shipped. */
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

  /** Clones of a machine go on with the same series, but each in a boot of its own. Two entries of the config may ship one message. */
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
