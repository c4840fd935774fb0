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

/** journalctl is restarted after this long without output despite unread entries. Doubles while that doesn't help. */
const SILENCE_MS = 10_000;
const SILENCE_MS_MAX = 320_000;
/** How many times journalctl is restarted to find missing entries before they count as lost. */
const GAP_TRIES_MAX = 2;
/** After that, gaps are accepted without retries for this long. One deleted file can leave thousands of gaps. */
const GAPS_BELIEVED_MS = 1_000;
/** The abort reason for a restart that is not a failure. */
const BEGIN_AGAIN = new Error("what is unread lies elsewhere");
const RAW_FIELDS = ["MESSAGE", ...FILTER_FIELDS];

interface ReaderParts {
  readonly walk: JournalWalk;
  readonly shipper: MessageShipper<JournalProgress>;
  /** Scans the journal's files. */
  readonly look: () => Promise<readonly JournalFile[]>;
  /** Called when a journalctl process outputs its first new entry. */
  readonly onProgress: () => void;
  readonly clock: Clock;
}

/** The state of one journalctl process. */
interface Run {
  readonly abort: AbortController;
  /** The position and files at the start of the run. */
  readonly place: Place;
  readonly files: readonly JournalFile[];
  /** False if some files were unreadable, in which case a seqnum ID missing from `files` may still exist. */
  readonly hasAllFiles: boolean;
  readonly directory: string;
  readonly start: Start;
  /** Runs without `--follow`, to distinguish a hung journalctl from one that can't read the files. */
  readonly isOnce: boolean;
  readonly moved: MovedEntries;
  /** The seqnum IDs whose files are known to be inside `allow`. */
  readonly series: Set<string>;
  hasShown: boolean;
  hasShownNew: boolean;
  chunks: number;
  /** The agent is processing a chunk or waiting for the sink. */
  isBusy: boolean;
  debt: Debt | undefined;
}

/** A scan that found unread entries. */
interface Debt {
  readonly files: readonly JournalFile[];
  /** The run's chunk count at that time. */
  readonly chunks: number;
  readonly sinceMs: number;
}

/** Runs journalctl and ships its output, verifying it against the seqnums and the file headers. */
export class JournalReader {
  readonly #parts: ReaderParts;
  readonly #starts = new Starts();
  #run: Run | undefined;
  #silenceMs = SILENCE_MS;
  /** The most recent gap, and how often it was seen. */
  #doubted: { readonly behind: Cursor | undefined; readonly tries: number } | undefined;
  #believedUntilMs = 0;
  /** The previous journalctl produced no output at all. */
  #wasSilent = false;
  /** The tail keys of the files that the previous journalctl didn't read to the end. */
  #unreached: readonly string[] = [];

  constructor(parts: ReaderParts) {
    this.#parts = parts;
  }

  /** Runs one journalctl. Resolves if it should be restarted immediately. Rejects if it fails or the shipper stops. */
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

  /** Kills the running journalctl, making `follow()` reject with this error. */
  fail(error: unknown): void {
    this.#run?.abort.abort(error);
  }

  /** The watchdog, called every few seconds. Kills a journalctl that hangs or misses files. True if all is read. */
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

  /** Called when journalctl has had enough time to output the backlog. */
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

  /** Called when journalctl has exited after reading all that it can. */
  #ended(run: Run): void {
    if (run.hasShownNew || (!run.hasShown && !this.#starts.confirm(run.start, undefined))) return;
    const unread = unreadFiles(this.#parts.walk.progress.place, run.files);
    const missed = unread.filter(({ directory }) => directory === run.directory);
    if (missed.length > 0) this.#givesUp(missed, run);
  }

  /**
   * Records the unread rest of the files as lost, if no journalctl will output it. That holds for a file that was
   * already archived when a working journalctl started. A file corrupted by a crash may never be archived, so an active
   * file is abandoned after two runs fail to reach the same tail.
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

  /** Returns false if journalctl must be restarted from the current position. */
  async #ship(records: readonly JournalRecord[], run: Run): Promise<boolean> {
    const { walk, shipper } = this.#parts;
    const before = walk.progress;
    const messages: Message<JournalProgress>[] = [];
    try {
      return await this.#stepThrough(records, run, messages);
    } finally {
      // Ship even after an error: the position is already past these messages, and the next run starts there.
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
        // journalctl follows a new symlink immediately. The scan throws if it leads outside `allow`.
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

  /** Returns false to retry with a new journalctl, because `--follow` sometimes skips entries during rotation. */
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
