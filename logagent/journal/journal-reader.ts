import type { Clock } from "../../base/clock.ts";
import { invariant } from "../../base/invariant.ts";
import type { MessageShipper } from "../messages/message-shipper.ts";
import type { Message } from "../messages/types.ts";
import { type Cursor, parseCursor, withoutSeqnum } from "./cursor.ts";
import { ExportParser, fieldOf, type JournalRecord } from "./export-parser.ts";
import type { JournalFile } from "./file-header.ts";
import { missingBefore } from "./gaps.ts";
import { FILTER_FIELDS } from "./journal-filter.ts";
import type { JournalWalk } from "./journal-walk.ts";
import { followJournal } from "./journalctl.ts";
import { filesToFollow, isBehind, isTakenBack, type Place, startOf, unreadFiles } from "./place.ts";
import type { Progress } from "./progress-file.ts";

/** A journalctl that shows nothing for so long, though the files have more, is replaced. The time doubles while that does not help. */
export const SILENCE_MS = 10_000;
export const SILENCE_MS_MAX = 320_000;
/** Why a run ends that has not failed. */
const OTHER_DIRECTORY = new Error("journald writes to its other directory");
const RAW_FIELDS = ["MESSAGE", ...FILTER_FIELDS];

interface ReaderParts {
  readonly walk: JournalWalk;
  readonly shipper: MessageShipper<Progress>;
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
  readonly directory: string;
  readonly start: Cursor | undefined;
  readonly isByTime: boolean;
  hasShown: boolean;
  hasShownNew: boolean;
  /** Monotonic milliseconds. Undefined: the agent is busy with its output. */
  silentSinceMs: number | undefined;
  /** Since when the files are known to have more, without a chunk from journalctl. */
  owesSinceMs: number | undefined;
}

/** Runs journalctl and ships what it shows. It trusts the sequence numbers and the headers of the files more than journalctl. */
export class JournalReader {
  readonly #parts: ReaderParts;
  #run: Run | undefined;
  #silenceMs = SILENCE_MS;
  /** The cursor whose number has turned out to be that of a later entry. */
  #renumbered: Cursor | undefined;

  constructor(parts: ReaderParts) {
    this.#parts = parts;
  }

  /** Resolves when a new journalctl should take over at once. Rejects with why this one failed, or because the shipper stops. */
  async follow(files: readonly JournalFile[]): Promise<void> {
    const { shipper, clock } = this.#parts;
    const run = this.#newRun(files);
    const { directory, start, isByTime } = run;
    const cursor = start && (isByTime ? withoutSeqnum(start) : start.text);
    const fields = shipper.usesAttributes ? undefined : RAW_FIELDS;
    const signal = AbortSignal.any([shipper.signal, run.abort.signal]);
    const parser = new ExportParser();
    this.#run = run;
    try {
      for await (const chunk of followJournal({ directory, cursor, fields }, { signal })) {
        run.silentSinceMs = run.owesSinceMs = undefined;
        if (!(await this.#ship(parser.push(chunk), run))) return;
        run.silentSinceMs = clock.monotonicMs();
      }
    } catch (error) {
      if (error !== OTHER_DIRECTORY) throw error;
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
    const { walk, shipper, clock } = this.#parts;
    const run = this.#run;
    if (run?.silentSinceMs === undefined) return false;
    const allUnread = unreadFiles(walk.progress.place, files);
    const unread = allUnread.filter(({ directory }) => directory === run.directory);
    if (unread.length === 0 && allUnread.length > 0) this.fail(OTHER_DIRECTORY);
    const nowMs = clock.monotonicMs();
    run.owesSinceMs = unread.length === 0 ? undefined : (run.owesSinceMs ?? nowMs);
    if (run.owesSinceMs === undefined) return true;
    if (nowMs - run.owesSinceMs < this.#silenceMs) return false;
    // This journalctl works, and had these files from its start: the next one would show no more of them.
    const hopeless = unread.filter(({ id }) => run.files.some((file) => file.id === id && file.isClosed));
    if (run.hasShown && hopeless.length === unread.length) {
      walk.giveUp(hopeless);
      shipper.pass(walk.progress);
      return true;
    }
    this.fail(new Error("journalctl shows nothing, though the journal has more entries"));
    if (!run.hasShownNew) this.#silenceMs = Math.min(SILENCE_MS_MAX, this.#silenceMs * 2);
    return false;
  }

  #newRun(files: readonly JournalFile[]): Run {
    const { place } = this.#parts.walk.progress;
    const followed = filesToFollow(place, files);
    const start = startOf(place, followed);
    invariant(followed[0] !== undefined, "a journal that is followed has a file");
    return {
      abort: new AbortController(),
      place,
      files,
      directory: followed[0].directory,
      start,
      isByTime: start !== undefined && (start === this.#renumbered || isTakenBack(start, files)),
      hasShown: false,
      hasShownNew: false,
      silentSinceMs: this.#parts.clock.monotonicMs(),
      owesSinceMs: undefined,
    };
  }

  /** False: journalctl has to begin again at the place. */
  async #ship(records: readonly JournalRecord[], run: Run): Promise<boolean> {
    const { walk, shipper } = this.#parts;
    const before = walk.progress;
    const messages: Message<Progress>[] = [];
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
    messages: Message<Progress>[],
  ): Promise<boolean> {
    const { walk, look } = this.#parts;
    let files: readonly JournalFile[] | undefined;
    for (const record of records) {
      const cursor = parseCursor(fieldOf(record, "__CURSOR") ?? "");
      if (!run.hasShown && !run.isByTime && isRenumbered(run.start, cursor)) {
        this.#renumbered = run.start;
        return false;
      }
      run.hasShown = true;
      if (isBehind(run.place, cursor)) continue;
      if (missingBefore(walk.progress.place, cursor) > 0) {
        files ??= await look();
        // journalctl may miss a file that is rotated while it follows. A new one that misses the same entries is believed.
        if (!walk.cross(cursor, files, { mayRetry: run.hasShownNew })) return false;
      }
      if (!run.hasShownNew) this.#began(run, cursor);
      const message = walk.step(record, cursor);
      if (message !== undefined) messages.push(message);
    }
    return true;
  }

  #began(run: Run, cursor: Cursor): void {
    const { walk, onProgress } = this.#parts;
    walk.resumeAt(cursor, run.files);
    walk.prune(run.files);
    run.hasShownNew = true;
    this.#silenceMs = SILENCE_MS;
    onProgress();
  }
}

function isRenumbered(start: Cursor | undefined, first: Cursor): boolean {
  if (start?.series !== first.series || start.seqnum !== first.seqnum) return false;
  return start.boot !== first.boot && start.timeUs < first.timeUs;
}
