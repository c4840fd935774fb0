import { join } from "node:path";
import type { Clock } from "../../../base/async/clock.ts";
import { errorCode, errorMessage, ignoreMissing } from "../../../base/errors.ts";
import { withFile, writeFileAtomically } from "../../../base/fs/atomic-file.ts";
import type { Disk } from "../../../base/fs/disk.ts";
import type { Logger } from "../../../base/log/logger.ts";
import type { FileEntry } from "../../../conf/collect/entry.ts";
import { canMerge, merged, withheldOf } from "../../../conf/fleet/segment.ts";
import type { Delivery } from "../../outputs/output.ts";
import type { CheckpointStore } from "../checkpoints/checkpoint-store.ts";
import { hasShipped } from "../checkpoints/stream-ids.ts";
import { DestinationLog, type LoggedDestination } from "./destination-log.ts";
import { appendText, readLines, readRange, readText } from "./log-files.ts";
import {
  decodeHeader,
  decodeSegments,
  encodeHeader,
  encodeSegment,
  type FileSegment,
  segmentDecoder,
} from "./segment-codec.ts";
import { segmentOf, type Withheld } from "./segment-of.ts";
import { SelectionLog } from "./selection-log.ts";
import { SentSegments } from "./sent-segments.ts";

const CURRENT = "deliveries.jsonl";
const PREVIOUS = "deliveries.previous.jsonl";
/** The segments that are not in the log yet. */
const RECENT = "deliveries.recent.jsonl";
const SELECTIONS = "selections.json";
const DESTINATIONS = "destinations.json";
const SENT = "deliveries.sent.jsonl";
/** The log is rotated at this size, and one previous file is kept. */
const FILE_BYTES_MAX = 16 * 1024 * 1024;
const HEADER_BYTES_MAX = 128;
/** How much of the log's end is searched for segments that are ahead of their checkpoints. */
const TAIL_BYTES = 256 * 1024;
/**
 * The limits of a segment. They set the resolution of `logctl verify`, and the size of its queries. After a replay, it also
 * counts the withheld records.
 */
const SEGMENT = { msMax: 60_000, recordsMax: 16 * 1024, withheldMax: 256 * 1024 } as const;
/** With more open segments, all are closed, so that a flush doesn't rewrite them. */
const OPEN_MAX = 2_000;
/** While writes fail, older closed segments are dropped. */
const CLOSED_MAX = 100_000;
const SEGMENTS_PER_WRITE = 2_000;

export interface DeliveryLogOptions {
  readonly folder: string;
  readonly disk: Disk;
  /** Whether the agent has shipped anything before. If so, a new log is incomplete up to now. */
  readonly hasCheckpoints: boolean;
  /** The offset of a file's checkpoint. */
  readonly offsetOf: (file: string) => number | undefined;
  /** Whether the file's checkpoint has its offset from a position that this session did not write. */
  readonly hasOtherWriter?: (file: string, writer: string) => boolean;
  readonly clock: Clock;
  readonly logger: Logger;
  readonly fileBytesMax?: number;
}

/** A segment that can still grow. */
interface OpenSegment {
  readonly segment: FileSegment;
  /** The entry whose rules made it. */
  readonly entry: FileEntry | undefined;
  /** Its encoding. Segments of finished files are written again and again until they close. */
  line: string | undefined;
}

/** The log at one instant. The log is not rotated until the reader is disposed. */
export interface DeliveryLogReader extends Disposable {
  /** The log lacks what was read before this time. */
  readonly coveredSinceMs: number;
  /** Oldest first. After a crash, the segments of a file may repeat, overlap or have gaps. */
  segments(isWanted?: (file: string) => boolean): AsyncGenerator<FileSegment>;
}

/**
 * What the sink has acknowledged, for `logctl verify` and `logctl replay --withheld`. It is synced ahead of the checkpoints.
 * Its errors never affect shipping: a reader detects what is missing by comparing it with the checkpoints.
 */
export class DeliveryLog {
  readonly selections: SelectionLog;
  readonly destinations: DestinationLog;
  readonly #options: DeliveryLogOptions;
  /** By file ID. */
  readonly #open = new Map<string, OpenSegment>();
  #closed: FileSegment[] = [];
  readonly #sent: SentSegments;
  /** By file ID: where the log ends, if a crash has left it ahead of the checkpoint. */
  readonly #aheadTo = new Map<string, number>();
  /** When each file begins. Undefined if it doesn't exist. */
  #previousSinceMs: number | undefined;
  #sinceMs: number;
  /** The lines that the logged destinations have acknowledged were read before this time. */
  #ackedUntilMs: number;
  /** A sink may learn its first destination only after it has sent lines to it. */
  #hasDestination = false;
  /** The length of the current file, without a write that is in progress. */
  #bytes = 0;
  /** Until the files of earlier runs are read, nothing is written. */
  #isLoaded = false;
  #isDirty = false;
  #isFailing = false;
  #readers = 0;
  #rotating: Promise<void> | undefined;

  private constructor(options: DeliveryLogOptions) {
    const { folder, disk, hasCheckpoints, clock } = options;
    this.#options = options;
    this.#sent = new SentSegments(disk, join(folder, SENT));
    this.selections = new SelectionLog(disk, join(folder, SELECTIONS));
    this.destinations = new DestinationLog(disk, join(folder, DESTINATIONS));
    this.#ackedUntilMs = Math.floor(clock.wallMs());
    this.#sinceMs = hasCheckpoints ? clock.wallMs() : 0;
  }

  /** A file that is damaged or has another version is replaced. If one is unreadable, each flush and each read tries again. */
  static async open(options: DeliveryLogOptions): Promise<DeliveryLog> {
    const log = new DeliveryLog(options);
    await log.#load().catch((error: unknown) => {
      if (errorCode(error) === undefined) throw error;
      options.logger.warn(
        { folder: options.folder, reason: errorMessage(error) },
        "cannot read the delivery log; shipping continues",
      );
    });
    return log;
  }

  /** Opens the log in the folder of the checkpoints, and has it written ahead of them. */
  static async beside(
    checkpoints: CheckpointStore,
    deps: Pick<DeliveryLogOptions, "clock" | "logger">,
  ): Promise<DeliveryLog> {
    const log = await DeliveryLog.open({
      ...deps,
      folder: checkpoints.folder,
      disk: checkpoints.disk,
      hasCheckpoints: Iterator.from(checkpoints.all()).some(hasShipped),
      offsetOf: (file) => checkpoints.offsetOf(file),
      hasOtherWriter: (file, writer) => checkpoints.get(file)?.mirrored?.[writer] === undefined,
    });
    checkpoints.onSnapshot.push(() => log.flush());
    return log;
  }

  /**
   * Call this before the sink gets a delivery. Returns the segment to {@link add} when it is acknowledged, or undefined
   * if the log has it already. With a `writer`, it goes into a transaction, which can commit without an acknowledgment.
   */
  prepare(
    delivery: Delivery,
    details: Withheld & Pick<FileSegment, "writer"> & { readonly rules?: FileEntry },
  ): FileSegment | undefined {
    const { rules, writer } = details;
    const loggedTo = this.#aheadTo.get(delivery.file.id) ?? 0;
    if (loggedTo > 0 && delivery.spans.to <= loggedTo) return undefined;
    const segment = segmentOf(delivery, details, {
      selection: rules && this.selections.idOf(rules),
      loggedTo,
    });
    if (writer !== undefined) {
      this.#isDirty = true;
      this.#sent.add({ ...segment, writer });
    }
    return segment;
  }

  /**
   * Call this for the deliveries of a file in order, as its checkpoint moves over them. A changed `entry` starts a new
   * segment, so that records of the same bytes under other rules have timestamps outside the segment's.
   */
  add(segment: FileSegment, entry?: FileEntry): void {
    this.#isDirty = true;
    if (this.#hasDestination) this.#ackedUntilMs = Math.max(this.#ackedUntilMs, segment.lastMs + 1);
    this.#addCommitted(this.#sent.acknowledged(segment));
    const last = this.#open.get(segment.file);
    const extendsLast = last !== undefined && last.entry === entry && fitsInto(last.segment, segment);
    if (last !== undefined && !extendsLast) this.#closed.push(last.segment);
    const open = extendsLast ? merged(last.segment, segment) : segment;
    this.#open.set(segment.file, { segment: open, entry, line: undefined });
  }

  /** The destination gets the lines that no earlier one has acknowledged, including those that are read already. */
  setDestination(destination: LoggedDestination): void {
    this.#hasDestination = true;
    if (!this.destinations.add({ sinceMs: this.#ackedUntilMs, destination })) return;
    this.closeSegments();
    this.#isDirty = true;
  }

  /** Resolves when the segments that were prepared for a transaction would survive a kill. Never rejects. */
  sentWritten(): Promise<void> {
    return this.#sent.written();
  }

  /** Writes what was added before the call. Calls must not overlap. Never rejects. */
  async flush(): Promise<void> {
    this.#addCommitted(this.#sent.takeCommitted(this.#options.offsetOf));
    if (!this.#isDirty) return;
    this.#isDirty = false;
    const { folder, disk, clock, logger } = this.#options;
    const closesAll = this.#open.size > OPEN_MAX;
    const oldestMs = clock.wallMs() - SEGMENT.msMax;
    for (const { segment } of this.#open.values()) {
      if (!closesAll && segment.firstMs > oldestMs) continue;
      this.#open.delete(segment.file);
      this.#closed.push(segment);
    }
    const recent = [...this.#open.values()];
    const compactSent = this.#sent.prepareCompaction();
    try {
      if (!this.#isLoaded) await this.#load();
      const closed = this.#closed.length;
      await this.selections.flush();
      await this.destinations.flush();
      await this.#append(closed);
      const text = recent.map(lineOf).join("");
      await writeFileAtomically(disk, join(folder, RECENT), Buffer.from(text));
      this.#isFailing = false;
    } catch (error) {
      if (!this.#isFailing)
        logger.warn(
          { folder, reason: errorMessage(error) },
          "cannot write the delivery log; shipping continues",
        );
      this.#isFailing = this.#isDirty = true;
      if (this.#closed.length > CLOSED_MAX) {
        this.#closed = this.#closed.slice(-CLOSED_MAX / 2);
        this.#previousSinceMs = undefined;
        this.#sinceMs = clock.wallMs();
      }
      // The checkpoints need the space more.
      if (errorCode(error) === "ENOSPC" && this.#readers === 0) await this.#dropPrevious();
    }
    await compactSent();
  }

  /** Call this before withheld records are replayed. `logctl verify` tells them from a segment's own by their later timestamps. */
  closeSegments(): void {
    for (const { segment } of this.#open.values()) this.#closed.push(segment);
    this.#isDirty ||= this.#open.size > 0;
    this.#open.clear();
  }

  /** `snapshot` is called at the instant that the reader shows. Throws disk errors. */
  async read(snapshot: () => void): Promise<DeliveryLogReader> {
    if (!this.#isLoaded) await this.#load();
    while (this.#rotating !== undefined) await this.#rotating.catch(() => undefined);
    this.#addCommitted(this.#sent.takeCommitted(this.#options.offsetOf));
    snapshot();
    this.#readers += 1;
    const { folder, disk } = this.#options;
    const files = [
      ...(this.#previousSinceMs === undefined ? [] : [{ name: PREVIOUS, bytes: Number.POSITIVE_INFINITY }]),
      ...(this.#bytes === 0 ? [] : [{ name: CURRENT, bytes: this.#bytes }]),
    ];
    const inMemory = [...this.#closed, ...this.#open.values().map(({ segment }) => segment)];
    return {
      coveredSinceMs: this.#previousSinceMs ?? this.#sinceMs,
      async *segments(isWanted = () => true) {
        for (const { name, bytes } of files) {
          const decode = segmentDecoder(isWanted);
          for await (const line of readLines(disk, join(folder, name), bytes)) {
            const segment = decode(line);
            if (segment !== undefined) yield segment;
          }
        }
        yield* inMemory.filter(({ file }) => isWanted(file));
      },
      [Symbol.dispose]: () => {
        this.#readers -= 1;
      },
    };
  }

  /** Puts the files of earlier runs before what is in memory. Throws disk errors, and changes nothing then. */
  async #load(): Promise<void> {
    const { folder, disk, offsetOf } = this.#options;
    const [previous, current, recentText, sent, selections, destinations] = await Promise.all([
      inspect(disk, join(folder, PREVIOUS)),
      inspect(disk, join(folder, CURRENT), TAIL_BYTES),
      readText(disk, join(folder, RECENT)),
      readText(disk, join(folder, SENT)),
      readText(disk, join(folder, SELECTIONS)),
      readText(disk, join(folder, DESTINATIONS)),
    ]);
    // A flush and a read may load at the same time.
    if (this.#isLoaded) return;
    this.#isLoaded = true;
    this.#sent.restore(sent);
    this.selections.restore(selections);
    this.destinations.restore(destinations);
    if (current === undefined) return;
    const recent = decodeSegments(recentText);
    this.#closed = [...recent, ...this.#closed];
    const hasCheckpoint = (file: string) => offsetOf(file) !== undefined;
    for (const { file, to } of [...decodeSegments(current.tail, hasCheckpoint), ...recent])
      if (to > (this.#aheadTo.get(file) ?? offsetOf(file) ?? 0)) this.#aheadTo.set(file, to);
    this.#previousSinceMs = previous?.sinceMs;
    this.#sinceMs = current.sinceMs;
    this.#bytes = current.bytes;
  }

  /** The segments are not merged, because after a crash the log may have some already, which a reader skips. */
  #addCommitted(segments: readonly FileSegment[]): void {
    for (const { writer, ...segment } of segments) {
      this.#isDirty = true;
      // The other session may have sent these bytes under other rules, so they stay a gap.
      if (writer !== undefined && this.#options.hasOtherWriter?.(segment.file, writer)) continue;
      const open = this.#open.get(segment.file);
      if (open !== undefined) this.#closed.push(open.segment);
      this.#open.delete(segment.file);
      this.#closed.push(segment);
    }
  }

  /** Moves the first `count` closed segments to the log. */
  async #append(count: number): Promise<void> {
    const { folder, disk, fileBytesMax = FILE_BYTES_MAX } = this.#options;
    if (this.#bytes >= fileBytesMax && this.#readers === 0) {
      this.#rotating = this.#rotate().finally(() => {
        this.#rotating = undefined;
      });
      await this.#rotating;
    }
    const path = join(folder, CURRENT);
    if (this.#bytes === 0) {
      const header = encodeHeader(this.#sinceMs);
      await writeFileAtomically(disk, path, Buffer.from(header));
      this.#bytes = header.length;
    }
    for (let left = count; left > 0; left -= SEGMENTS_PER_WRITE) {
      const segments = this.#closed.slice(0, Math.min(left, SEGMENTS_PER_WRITE));
      // The first newline ends the torn line that a failed write may have left. The last keeps the next one from damaging this line.
      const text = `\n${segments.map(encodeSegment).join("")}`;
      this.#bytes = await appendText(disk, { path, text, isSynced: true });
      this.#closed.splice(0, segments.length);
    }
  }

  async #rotate(): Promise<void> {
    const { folder, disk, clock } = this.#options;
    await disk.rename(join(folder, CURRENT), join(folder, PREVIOUS));
    this.#previousSinceMs = this.#sinceMs;
    this.#sinceMs = clock.wallMs();
    this.#bytes = 0;
  }

  async #dropPrevious(): Promise<void> {
    this.#previousSinceMs = undefined;
    const { folder, disk } = this.#options;
    await disk.remove(join(folder, PREVIOUS)).catch(() => undefined);
  }
}

interface Generation {
  readonly sinceMs: number;
  readonly bytes: number;
  /** The file's last lines. The first may be incomplete. */
  readonly tail: string;
}

async function inspect(disk: Disk, path: string, tailBytes = 0): Promise<Generation | undefined> {
  try {
    return await withFile(disk, { path, create: false, isReadOnly: true }, async (file) => {
      const head = await readRange(file, { position: 0, length: HEADER_BYTES_MAX });
      const sinceMs = decodeHeader(head.toString().split("\n")[0] ?? "");
      if (sinceMs === undefined) return undefined;
      const bytes = await file.size();
      const tail = await readRange(file, { position: Math.max(0, bytes - tailBytes), length: tailBytes });
      return { sinceMs, bytes, tail: tail.toString() };
    });
  } catch (error) {
    return ignoreMissing(error);
  }
}

function lineOf(open: OpenSegment): string {
  open.line ??= encodeSegment(open.segment);
  return open.line;
}

function fitsInto(last: FileSegment, next: FileSegment): boolean {
  return (
    canMerge(last, next) &&
    last.records + next.records <= SEGMENT.recordsMax &&
    withheldOf(last) + withheldOf(next) <= SEGMENT.withheldMax &&
    last.selection === next.selection &&
    Math.abs(next.lastMs - last.firstMs) < SEGMENT.msMax
  );
}
