import { doubledMs } from "../../../base/async/backoff.ts";
import type { Clock } from "../../../base/async/clock.ts";
import { invariant } from "../../../base/invariant.ts";
import type { Message } from "../../pipeline/messages/message.ts";
import type { MessageShipper } from "../shared/message-shipper.ts";
import type { JournalProgress } from "./checkpointer.ts";
import type { Cursor } from "./cursor.ts";
import { ExportParser, type JournalRecord } from "./export-parser.ts";
import type { JournalFile } from "./file-header.ts";
import { classifyGap, missingBefore } from "./gaps.ts";
import { FILTER_FIELDS } from "./journal-filter.ts";
import type { JournalProcessor } from "./journal-processor.ts";
import type { JournalScan } from "./journal-scanner.ts";
import { followJournal } from "./journalctl.ts";
import { PARTIAL_FIELDS } from "./partial-lines.ts";
import {
  filesToFollow,
  isPastFiles,
  type JournalPosition,
  tailKeyOf,
  unreadFiles,
  wasRead,
} from "./position.ts";
import { FlushDeduplicator, type Seek, Seeker } from "./seek.ts";

/** journalctl is restarted after this long without output despite unread entries. Doubles while that doesn't help. */
const STALL = { baseMs: 10_000, maxMs: 320_000 };
/** How many times journalctl is restarted to find missing entries before they count as lost. */
const GAP_TRIES_MAX = 2;
/** After that, gaps are accepted without retries for this long. One deleted file can leave thousands of gaps. */
const GAPS_ACCEPTED_MS = 1_000;
/** The pause before an entry without a message is read again. It also limits the restarts if such entries are common. */
const REREAD_PAUSE_MS = 1_000;
/** The abort reason for a restart that is not a failure. */
const RESTART = new Error("restarting journalctl at another position");
const RAW_FIELDS = ["MESSAGE", ...FILTER_FIELDS, ...PARTIAL_FIELDS];

interface ReaderDeps {
  readonly processor: JournalProcessor;
  readonly shipper: MessageShipper<JournalProgress>;
  readonly scan: () => Promise<readonly JournalFile[]>;
  /** Called when a journalctl process outputs its first new entry. */
  readonly onProgress: () => void;
  readonly clock: Clock;
}

/** The state of one journalctl process. */
interface Run {
  readonly abort: AbortController;
  /** The position and files at the start of the run. */
  readonly position: JournalPosition;
  readonly files: readonly JournalFile[];
  /** False if some files were unreadable, in which case a seqnum ID missing from `files` may still exist. */
  readonly hasAllFiles: boolean;
  readonly directory: string;
  readonly seek: Seek;
  /** Runs without `--follow`, to distinguish a hung journalctl from one that can't read the files. */
  readonly isOnce: boolean;
  /** The previous run ended at an entry without a message, so the entries in `files` are taken as they come. */
  readonly isReread: boolean;
  readonly deduplicator: FlushDeduplicator;
  /** The seqnum IDs whose files are known to be inside `allow`. */
  readonly seqnumId: Set<string>;
  hasOutput: boolean;
  hasNewOutput: boolean;
  chunks: number;
  /** The agent is processing a chunk or waiting for the sink. */
  isBusy: boolean;
  backlog: Backlog | undefined;
}

/** A scan that found unread entries. */
interface Backlog {
  readonly files: readonly JournalFile[];
  /** The run's chunk count at that time. */
  readonly chunks: number;
  readonly sinceMs: number;
}

/** Runs journalctl and ships its output, verifying it against the seqnums and the file headers. */
export class JournalReader {
  readonly #deps: ReaderDeps;
  readonly #seeker = new Seeker();
  #run: Run | undefined;
  #stalls = 0;
  /** The most recent gap, and how often it was seen. */
  #lastGap: { readonly after: Cursor | undefined; readonly tries: number } | undefined;
  #acceptGapsUntilMs = 0;
  /** The previous journalctl produced no output at all. */
  #wasSilent = false;
  #mustReread = false;
  /** The tail keys of the files that the previous journalctl didn't read to the end. */
  #unreached: readonly string[] = [];
  /** Set while overdue messages are shipped. Reading waits for it, because the shipper is not reentrant. */
  #expiring: Promise<void> | undefined;

  constructor(deps: ReaderDeps) {
    this.#deps = deps;
  }

  /** Runs one journalctl. Resolves if it should be restarted immediately. Rejects if it fails or the shipper stops. */
  async follow(scan: JournalScan): Promise<void> {
    const { shipper, clock } = this.#deps;
    const run = this.#newRun(scan);
    const { directory, seek, isOnce } = run;
    const fields = shipper.usesAttributes ? undefined : RAW_FIELDS;
    const signal = AbortSignal.any([shipper.signal, run.abort.signal]);
    const parser = new ExportParser();
    this.#run = run;
    try {
      if (run.isReread) await clock.sleep(REREAD_PAUSE_MS, shipper);
      for await (const chunk of followJournal({ directory, cursor: seek.text, fields, isOnce }, { signal })) {
        run.chunks += 1;
        run.isBusy = true;
        await this.#expiring;
        if (!(await this.#ship(parser.push(chunk), run))) return;
        run.isBusy = false;
      }
      run.isBusy = true;
      await this.#expiring;
      this.#onExit(run);
    } catch (error) {
      if (error !== RESTART) throw error;
    } finally {
      this.#run = undefined;
    }
  }

  /** Ships the held messages that have waited for their timeout or for `holdMsMax`, if all of `files` is read. */
  expireHeld(files: readonly JournalFile[], holdMsMax = Number.POSITIVE_INFINITY): void {
    if (unreadFiles(this.#deps.processor.progress.position, files).length === 0) this.shipOverdue(holdMsMax);
  }

  /** Like `expireHeld()`, for a journal that can't be read any further. */
  shipOverdue(holdMsMax = Number.POSITIVE_INFINITY): void {
    const { processor, shipper } = this.#deps;
    if (this.#run?.isBusy || this.#expiring !== undefined || !processor.isOverdue(holdMsMax)) return;
    this.#expiring = shipper.ship(processor.releaseOverdue(holdMsMax)).then(
      () => {
        shipper.advanceTo(processor.releasedProgress);
        this.#expiring = undefined;
      },
      (error: unknown) => this.fail(error),
    );
  }

  /** Kills the running journalctl, making `follow()` reject with this error. */
  fail(error: unknown): void {
    this.#run?.abort.abort(error);
  }

  /** The watchdog, called every few seconds. Kills a journalctl that hangs or misses files. True if all is read. */
  check(files: readonly JournalFile[]): boolean {
    const { processor, clock } = this.#deps;
    const run = this.#run;
    if (run === undefined || run.isBusy || this.#expiring !== undefined) return false;
    this.expireHeld(files);
    const unread = unreadFiles(processor.progress.position, files);
    if (!unread.some(({ directory }) => directory === run.directory)) {
      run.backlog = undefined;
      if (unread.length > 0) this.fail(RESTART);
      return unread.length === 0;
    }
    const nowMs = clock.monotonicMs();
    const { backlog } = run;
    if (backlog !== undefined && nowMs - backlog.sinceMs < doubledMs(this.#stalls, STALL)) return false;
    run.backlog = { files, chunks: run.chunks, sinceMs: nowMs };
    if (backlog !== undefined) this.#handleStall(backlog, run);
    return false;
  }

  /** Called when journalctl has had enough time to output the backlog. */
  #handleStall(backlog: Backlog, run: Run): void {
    const { processor } = this.#deps;
    const { position } = processor.progress;
    const missed = unreadFiles(position, backlog.files).filter(
      ({ directory }) => directory === run.directory,
    );
    const hasSkipped = run.hasNewOutput && isPastFiles(position, backlog.files);
    if (missed.length === 0 || (!hasSkipped && run.chunks > backlog.chunks)) return;
    const isWorking = hasSkipped || (run.hasOutput && !run.hasNewOutput);
    if (isWorking && this.#tryAbandon(missed, run)) return;
    this.#unreached = missed.map(tailKeyOf);
    this.#wasSilent = !run.hasOutput;
    this.fail(
      hasSkipped ? RESTART : new Error("journalctl returned nothing, although the journal has more entries"),
    );
    if (!run.hasNewOutput) this.#stalls += 1;
  }

  /** Called when journalctl has exited after reading all that it can. */
  #onExit(run: Run): void {
    if (run.hasNewOutput || (!run.hasOutput && !this.#seeker.confirm(run.seek, undefined))) return;
    const unread = unreadFiles(this.#deps.processor.progress.position, run.files);
    const missed = unread.filter(({ directory }) => directory === run.directory);
    if (missed.length > 0) this.#tryAbandon(missed, run);
  }

  /**
   * Records the unread rest of the files as lost, if no journalctl will output it. That holds for a file that was
   * already archived when a working journalctl started. A file corrupted by a crash may never be archived, so an active
   * file is abandoned after two runs fail to reach the same tail.
   */
  #tryAbandon(missed: readonly JournalFile[], run: Run): boolean {
    const { processor, shipper } = this.#deps;
    const wasArchived = ({ id }: JournalFile) => run.files.some((file) => file.id === id && file.isArchived);
    if (!missed.every((file) => wasArchived(file) || this.#unreached.includes(tailKeyOf(file)))) return false;
    processor.abandon(missed);
    shipper.advanceTo(processor.releasedProgress);
    return true;
  }

  #newRun({ files, unreadable }: JournalScan): Run {
    const { position } = this.#deps.processor.progress;
    const followed = filesToFollow(position, files);
    const seek = this.#seeker.next(position, { files, followed });
    const isOnce = this.#wasSilent;
    const isReread = this.#mustReread;
    this.#wasSilent = false;
    this.#mustReread = false;
    invariant(followed[0] !== undefined, "a journal that is followed has a file");
    return {
      abort: new AbortController(),
      position,
      files,
      hasAllFiles: unreadable === undefined,
      directory: followed[0].directory,
      seek,
      isOnce,
      isReread,
      deduplicator: new FlushDeduplicator(seek.needsCopy ? position : undefined),
      seqnumId: new Set(files.map(({ seqnumId }) => seqnumId)),
      hasOutput: false,
      hasNewOutput: false,
      chunks: 0,
      isBusy: false,
      backlog: undefined,
    };
  }

  /** Returns false if journalctl must be restarted from the current position. */
  async #ship(records: readonly JournalRecord[], run: Run): Promise<boolean> {
    const { processor, shipper } = this.#deps;
    const before = processor.releasedProgress;
    const messages: Message<JournalProgress>[] = [];
    try {
      return await this.#processRecords(records, run, messages);
    } finally {
      // Ship even after an error: the position is already past these messages, and the next run starts there.
      await shipper.ship(messages.concat(processor.releaseGroups()));
      if (processor.releasedProgress !== before) shipper.advanceTo(processor.releasedProgress);
    }
  }

  async #processRecords(
    records: readonly JournalRecord[],
    run: Run,
    messages: Message<JournalProgress>[],
  ): Promise<boolean> {
    const { processor, scan } = this.#deps;
    let files: readonly JournalFile[] | undefined;
    for (const entry of run.deduplicator.unread(records)) {
      const { cursor, isCopy } = entry;
      if (!run.hasOutput && !this.#seeker.confirm(run.seek, cursor)) return false;
      run.hasOutput = true;
      if (!run.seqnumId.has(cursor.seqnumId)) {
        // journalctl follows a new symlink immediately. The scan throws if it leads outside `allow`.
        files ??= await scan();
        // journald may have written to /var before it began this file in /run.
        if (filesToFollow(processor.progress.position, files)[0]?.directory !== run.directory) return false;
        run.seqnumId.add(cursor.seqnumId);
      }
      if (wasRead(run.position, cursor)) continue;
      this.#mustReread = entry.record.lacksMessage === true && mayBeHalfWritten(cursor, run);
      if (this.#mustReread) return false;
      const missing = isCopy ? 0 : missingBefore(processor.progress.position, cursor);
      if (missing > 0) {
        files ??= await scan();
        if (!this.#acceptGap({ cursor, missing }, files)) return false;
      }
      if (!run.hasNewOutput) this.#onFirstNewEntry(run, cursor);
      processor.process(entry, messages);
    }
    return true;
  }

  /** Returns false to retry with a new journalctl, because `--follow` sometimes skips entries during rotation. */
  #acceptGap(
    gap: { readonly cursor: Cursor; readonly missing: number },
    files: readonly JournalFile[],
  ): boolean {
    const { processor, clock } = this.#deps;
    const { position } = processor.progress;
    const kind = classifyGap(position, gap, files);
    if (kind === "harmless") return true;
    const nowMs = clock.monotonicMs();
    if (nowMs >= this.#acceptGapsUntilMs) {
      const tries = this.#lastGap?.after === position.last ? (this.#lastGap?.tries ?? 0) : 0;
      this.#lastGap = { after: position.last, tries: tries + 1 };
      if (tries < GAP_TRIES_MAX) return false;
      this.#acceptGapsUntilMs = nowMs + GAPS_ACCEPTED_MS;
    }
    processor.recordGap(gap.missing, kind);
    return true;
  }

  #onFirstNewEntry(run: Run, cursor: Cursor): void {
    const { processor, onProgress } = this.#deps;
    processor.resumeAt(cursor, run.files);
    if (run.hasAllFiles) processor.prune(run.files);
    run.hasNewOutput = true;
    this.#stalls = 0;
    onProgress();
  }
}

/**
 * journald makes an entry visible before it has linked the entry's fields, and journalctl silently skips a field that is
 * half linked (systemd issue 40263). That can't affect an entry that already had a successor when the run began.
 */
function mayBeHalfWritten({ seqnumId, seqnum }: Cursor, { files, isReread, hasNewOutput }: Run): boolean {
  // A damaged header may never show the entry.
  if (isReread && !hasNewOutput) return false;
  const laterSeqnum = isReread ? seqnum : seqnum + 1;
  return !files.some((file) => file.seqnumId === seqnumId && file.tail.seqnum >= laterSeqnum);
}
