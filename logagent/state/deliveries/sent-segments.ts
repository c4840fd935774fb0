import { dirname } from "node:path";
import { ignoreMissing } from "../../../base/errors.ts";
import { writeFileAtomically } from "../../../base/fs/atomic-file.ts";
import type { Disk } from "../../../base/fs/disk.ts";
import { appendText } from "./log-files.ts";
import { decodeSegments, encodeSegment, type FileSegment } from "./segment-codec.ts";

/** Beyond this many files, the oldest is forgotten. Only files whose checkpoints are gone add up. */
const FILES_MAX = 20_000;

/**
 * A write-ahead log of exactly-once deliveries. A transaction can commit without the agent seeing the acknowledgment,
 * after a crash or a lost connection. The checkpoint then takes its offset from Kafka, and this log says what was sent
 * up to it. A failed write only leaves a gap in the delivery log.
 */
export class SentSegments {
  readonly #disk: Disk;
  readonly #path: string;
  /** By file ID, ascending: the segments whose outcome is not known. */
  readonly #unsettled = new Map<string, FileSegment[]>();
  /** What the file should contain. */
  #contents: FileSegment[] = [];
  /** How many segments of `#contents` the file has. Undefined if the file must be replaced. */
  #written: number | undefined;
  #lastWrite: Promise<void> = Promise.resolve();
  /** The last write has not started, so it will include any change. */
  #isWriteQueued = false;
  #isRestored = false;
  /** The file may end with a segment whose bytes have been sent again, possibly to another topic or under other rules. */
  #isOutdated = false;

  constructor(disk: Disk, path: string) {
    this.#disk = disk;
    this.#path = path;
  }

  /** Adds the content of the file, which is not written until then. */
  restore(content: string): void {
    const sentSince = new Set(this.#unsettled.keys());
    for (const segment of decodeSegments(content)) if (!sentSince.has(segment.file)) this.#remember(segment);
    this.#isRestored = true;
  }

  /** Call this before the sink gets the delivery. */
  add(segment: FileSegment): void {
    this.#isOutdated ||= (this.#unsettled.get(segment.file)?.at(-1)?.to ?? 0) > segment.from;
    this.#remember(segment);
    this.#queueWrite();
  }

  /** Resolves when the file has the segments that were added, or their write has failed. */
  written(): Promise<void> {
    return this.#lastWrite;
  }

  /** Returns the earlier segments of the file, which were committed without an acknowledgment. */
  acknowledged({ file, from, to }: FileSegment): readonly FileSegment[] {
    const unsettled = this.#unsettled.get(file);
    if (unsettled === undefined) return [];
    const committed = takeUpTo(unsettled, from);
    const own = unsettled.shift();
    // If the range differs, the rest was aborted, and the file is now shipped at least once.
    if (own?.from !== from || own.to !== to || unsettled.length === 0) this.#unsettled.delete(file);
    return committed;
  }

  /** Removes and returns the segments that their checkpoints have moved over. */
  takeCommitted(offsetOf: (file: string) => number | undefined): readonly FileSegment[] {
    return [...this.#unsettled].flatMap(([file, unsettled]) => {
      const committed = takeUpTo(unsettled, offsetOf(file) ?? 0);
      if (unsettled.length === 0) this.#unsettled.delete(file);
      return committed;
    });
  }

  /** Returns a function that drops the segments that are settled now. Call it when the delivery log has written them. */
  prepareCompaction(): () => Promise<void> {
    const [kept, length] = [[...this.#unsettled.values()].flat(), this.#contents.length];
    return async () => {
      const needsRetry = length > 0 && this.#written === undefined;
      if (kept.length === length && !needsRetry) return;
      this.#contents = [...kept, ...this.#contents.slice(length)];
      this.#written = undefined;
      this.#queueWrite();
      await this.written();
    };
  }

  #remember(segment: FileSegment): void {
    const unsettled = this.#unsettled.get(segment.file) ?? [];
    // Bytes are only sent again after an abort.
    while ((unsettled.at(-1)?.to ?? 0) > segment.from) {
      unsettled.pop();
      // Replace the file, which syncs it. After a power failure, the aborted segment would otherwise count as committed.
      this.#written = undefined;
    }
    unsettled.push(segment);
    this.#unsettled.set(segment.file, unsettled);
    this.#contents.push(segment);
    if (this.#unsettled.size > FILES_MAX)
      for (const oldest of this.#unsettled.keys().take(1)) this.#unsettled.delete(oldest);
  }

  #queueWrite(): void {
    if (this.#isWriteQueued || !this.#isRestored) return;
    this.#isWriteQueued = true;
    this.#lastWrite = this.#lastWrite.then(() => this.#write());
  }

  async #write(): Promise<void> {
    this.#isWriteQueued = false;
    const wasOutdated = this.#isOutdated;
    this.#isOutdated = false;
    try {
      const from = this.#written;
      const text = this.#contents.slice(from).map(encodeSegment).join("");
      this.#written = this.#contents.length;
      if (from === undefined) await writeFileAtomically(this.#disk, this.#path, Buffer.from(text));
      else await appendText(this.#disk, { path: this.#path, text, isSynced: false });
    } catch {
      // The delivery log is in the same folder, and reports the failure.
      this.#written = undefined;
      if (wasOutdated) await this.#removeFile();
    }
  }

  /** This works on a full disk. After a crash, a gap is counted from the log file, but an outdated segment would be believed. */
  async #removeFile(): Promise<void> {
    try {
      await this.#disk.remove(this.#path).catch(ignoreMissing);
      await this.#disk.syncFolder(dirname(this.#path));
    } catch {
      this.#isOutdated = true;
    }
  }
}

function takeUpTo(segments: FileSegment[], offset: number): FileSegment[] {
  const next = segments.findIndex(({ to }) => to > offset);
  return segments.splice(0, next === -1 ? segments.length : next);
}
