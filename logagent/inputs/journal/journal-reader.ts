import type { Clock } from "../../../base/async/clock.ts";
import { invariant } from "../../../base/invariant.ts";
import type { MessageShipper } from "../shared/message-shipper.ts";
import type { Message } from "../shared/types.ts";
import type { Cursor } from "./cursor.ts";
import { ExportParser, type JournalRecord } from "./export-parser.ts";
import type { JournalFile } from "./file-header.ts";
import { kindOfGap, missingBefore } from "./gaps.ts";
import { FILTER_FIELDS } from "./journal-filter.ts";
import type { JournalLook } from "./journal-folders.ts";
import type { JournalWalk } from "./journal-walk.ts";
import { followJournal } from "./journalctl.ts";
import { MovedEntries } from "./moved-entries.ts";
import { endOf, filesToFollow, isBehind, isBeyond, type Place, unreadFiles } from "./place.ts";
import type { JournalProgress } from "./progress-file.ts";
import { type Start, Starts } from "./starts.ts";

/** A journalctl that shows nothing for so long, though the files have more, is replaced. The time doubles while that does not help. */
const SILENCE_MS = 10_000;
const SILENCE_MS_MAX = 320_000;
/** So many new journalctl processes look for missing entries before they count as lost. */
const GAP_TRIES_MAX = 2;
/** Then further gaps are believed for so long. A deleted file leaves thousands between the entries of the files beside it. */
const GAPS_BELIEVED_MS = 1_000;
/** Why a run ends that has not failed. */
const BEGIN_AGAIN = new Error("what is unread lies elsewhere");
const RAW_FIELDS = ["MESSAGE", ...FILTER_FIELDS];

interface ReaderParts {
  readonly walk: JournalWalk;
  readonly shipper: MessageShipper<JournalProgress>;
  /** The files of the journal as they are now. */
  readonly look: () => Promise<readonly JournalFile[]>;
  /** journalctl has shown a new entry. */
  readonly onProgress: () => void;
  readonly clock: Clock;
}

/** One journalctl. */
interface Run {
  readonly abort: AbortController;
  /** As they were when it started. */
  readonly place: Place;
  readonly files: readonly JournalFile[];
  /** False: some could not be read, so a series that no file has may still be there. */
  readonly hasAllFiles: boolean;
  readonly directory: string;
  readonly start: Start;
  /** It ends at the end of the journal, so it shows whether journalctl hangs or cannot read the files. */
  readonly isOnce: boolean;
  readonly moved: MovedEntries;
  /** Those whose files are known to be inside `allow`. */
  readonly series: Set<string>;
  hasShown: boolean;
  hasShownNew: boolean;
  chunks: number;
  /** The agent is at work on a chunk, or waits for the sink. */
  isBusy: boolean;
  debt: Debt | undefined;
}

/** A look that found unread entries. */
interface Debt {
  readonly files: readonly JournalFile[];
  /** Of the run, at that time. */
  readonly chunks: number;
  readonly sinceMs: number;
}

/** Runs journalctl and ships what it shows. It trusts the sequence numbers and the headers of the files more than journalctl. */
export class JournalReader {
  readonly #parts: ReaderParts;
  readonly #starts = new Starts();
  #run: Run | undefined;
  #silenceMs = SILENCE_MS;
  /** The last gap, and how often it was met. */
  #doubted: { readonly behind: Cursor | undefined; readonly tries: number } | undefined;
  #believedUntilMs = 0;
  /** The last journalctl has shown nothing at all. */
  #wasSilent = false;
  /** The ends of the files that the last journalctl did not reach. */
  #unreached: readonly string[] = [];

  constructor(parts: ReaderParts) {
    this.#parts = parts;
  }

  /** Resolves when a new journalctl should take over at once. Rejects with why this one failed, or because the shipper stops. */
  async follow(look: JournalLook): Promise<void> {
    const { shipper } = this.#parts;
    const run = this.#newRun(look);
    const { directory, start, isOnce } = run;
    const fields = shipper.usesAttributes ? undefined : RAW_FIELDS;
    const signal = AbortSignal.any([shipper.signal, run.abort.signal]);
    const parser = new ExportParser();
    this.#run = run;
    try {
      for await (const chunk of followJournal(
        { directory, cursor: start.text, fields, isOnce },
        { signal },
      )) {
        run.chunks += 1;
        run.isBusy = true;
        if (!(await this.#ship(parser.push(chunk), run))) return;
        run.isBusy = false;
      }
      this.#ended(run);
    } catch (error) {
      if (error !== BEGIN_AGAIN) throw error;
    } finally {
      this.#run = undefined;
    }
  }

  /** Ends the journalctl that runs. `follow()` rejects with this error. */
  fail(error: unknown): void {
    this.#run?.abort.abort(error);
  }

  /** Call it every few seconds. It ends a journalctl that hangs, or that has lost track of the files. Returns whether all is read. */
  check(files: readonly JournalFile[]): boolean {
    const { walk, clock } = this.#parts;
    const run = this.#run;
    if (run === undefined || run.isBusy) return false;
    const unread = unreadFiles(walk.progress.place, files);
    if (!unread.some(({ directory }) => directory === run.directory)) {
      run.debt = undefined;
      if (unread.length > 0) this.fail(BEGIN_AGAIN);
      return unread.length === 0;
    }
    const nowMs = clock.monotonicMs();
    const { debt } = run;
    if (debt !== undefined && nowMs - debt.sinceMs < this.#silenceMs) return false;
    run.debt = { files, chunks: run.chunks, sinceMs: nowMs };
    if (debt !== undefined) this.#collect(debt, run);
    return false;
  }

  /** journalctl has had its time to show what the files had. */
  #collect(debt: Debt, run: Run): void {
    const { walk } = this.#parts;
    const { place } = walk.progress;
    const missed = unreadFiles(place, debt.files).filter(({ directory }) => directory === run.directory);
    const hasPassedOver = run.hasShownNew && isBeyond(place, debt.files);
    if (missed.length === 0 || (!hasPassedOver && run.chunks > debt.chunks)) return;
    const isWorking = hasPassedOver || (run.hasShown && !run.hasShownNew);
    if (isWorking && this.#givesUp(missed, run)) return;
    this.#unreached = missed.map(endOf);
    this.#wasSilent = !run.hasShown;
    this.fail(
      hasPassedOver
        ? BEGIN_AGAIN
        : new Error("journalctl shows nothing, though the journal has more entries"),
    );
    if (!run.hasShownNew) this.#silenceMs = Math.min(SILENCE_MS_MAX, this.#silenceMs * 2);
  }

  /** journalctl has come to the end of what it can read. */
  #ended(run: Run): void {
    if (run.hasShownNew || (!run.hasShown && !this.#starts.confirm(run.start, undefined))) return;
    const unread = unreadFiles(this.#parts.walk.progress.place, run.files);
    const missed = unread.filter(({ directory }) => directory === run.directory);
    if (missed.length > 0) this.#givesUp(missed, run);
  }

  /**
   * A journalctl that works, and had a closed file from its start, has shown all of it that any will. A file that a crash has damaged
   * may keep its name for ever, so an open one is given up when two of them have not reached the same end.
   */
  #givesUp(missed: readonly JournalFile[], run: Run): boolean {
    const { walk, shipper } = this.#parts;
    const wasClosed = ({ id }: JournalFile) => run.files.some((file) => file.id === id && file.isClosed);
    if (!missed.every((file) => wasClosed(file) || this.#unreached.includes(endOf(file)))) return false;
    walk.giveUp(missed);
    shipper.pass(walk.progress);
    return true;
  }

  #newRun({ files, unreadable }: JournalLook): Run {
    const { place } = this.#parts.walk.progress;
    const followed = filesToFollow(place, files);
    const start = this.#starts.next(place, { files, followed });
    const isOnce = this.#wasSilent;
    this.#wasSilent = false;
    invariant(followed[0] !== undefined, "a journal that is followed has a file");
    return {
      abort: new AbortController(),
      place,
      files,
      hasAllFiles: unreadable === undefined,
      directory: followed[0].directory,
      start,
      isOnce,
      moved: new MovedEntries(start.needsCopy ? place.last : undefined),
      series: new Set(files.map(({ series }) => series)),
      hasShown: false,
      hasShownNew: false,
      chunks: 0,
      isBusy: false,
      debt: undefined,
    };
  }

  /** False: journalctl has to begin again at the place. */
  async #ship(records: readonly JournalRecord[], run: Run): Promise<boolean> {
    const { walk, shipper } = this.#parts;
    const before = walk.progress;
    const messages: Message<JournalProgress>[] = [];
    try {
      return await this.#stepThrough(records, run, messages);
    } finally {
      // Also after an error: the walk is behind these messages, and the next journalctl begins there.
      await shipper.ship(messages);
      if (walk.progress !== before) shipper.pass(walk.progress);
    }
  }

  async #stepThrough(
    records: readonly JournalRecord[],
    run: Run,
    messages: Message<JournalProgress>[],
  ): Promise<boolean> {
    const { walk, look } = this.#parts;
    let files: readonly JournalFile[] | undefined;
    for (const entry of run.moved.unread(records)) {
      const { cursor, isCopy } = entry;
      if (!run.hasShown && !this.#starts.confirm(run.start, cursor)) return false;
      run.hasShown = true;
      if (!run.series.has(cursor.series)) {
        // journalctl opens a new link at once. The look throws if it leads out of `allow`.
        files ??= await look();
        run.series.add(cursor.series);
      }
      if (isBehind(run.place, cursor)) continue;
      const missing = isCopy ? 0 : missingBefore(walk.progress.place, cursor);
      if (missing > 0) {
        files ??= await look();
        if (!this.#crosses({ cursor, missing }, files)) return false;
      }
      if (!run.hasShownNew) this.#began(run, cursor);
      const message = walk.step(entry);
      if (message !== undefined) messages.push(message);
    }
    return true;
  }

  /** False: a new journalctl has to look for the missing entries. One that follows passes over some when files are rotated. */
  #crosses(
    gap: { readonly cursor: Cursor; readonly missing: number },
    files: readonly JournalFile[],
  ): boolean {
    const { walk, clock } = this.#parts;
    const { place } = walk.progress;
    const kind = kindOfGap(place, gap, files);
    if (kind === "harmless") return true;
    const nowMs = clock.monotonicMs();
    if (nowMs >= this.#believedUntilMs) {
      const tries = this.#doubted?.behind === place.last ? (this.#doubted?.tries ?? 0) : 0;
      this.#doubted = { behind: place.last, tries: tries + 1 };
      if (tries < GAP_TRIES_MAX) return false;
      this.#believedUntilMs = nowMs + GAPS_BELIEVED_MS;
    }
    walk.loseGap(gap.missing, kind);
    return true;
  }

  #began(run: Run, cursor: Cursor): void {
    const { walk, onProgress } = this.#parts;
    walk.resumeAt(cursor, run.files);
    if (run.hasAllFiles) walk.prune(run.files);
    run.hasShownNew = true;
    this.#silenceMs = SILENCE_MS;
    onProgress();
  }
}
