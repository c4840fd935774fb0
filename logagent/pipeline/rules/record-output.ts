import { type LineSpans, type PartMark, type RuntimeStamps, STREAM_NAMES } from "../framing/types.ts";
import { ByteArena } from "./byte-arena.ts";
import type { JsonEnvelope } from "./json-envelope.ts";
import type { RecordStamp } from "./schemas/schema.ts";

/** A run stops at this output size. The rest of the chunk goes to the next run. */
const OUTPUT_BYTES = 1024 * 1024;
const CAPACITY_MIN = 4096;

/** Framed records. The output overwrites their `starts` and `ends`. */
export interface RawRecords {
  readonly bytes: Buffer;
  /** File offset of `bytes[0]`. */
  readonly base: number;
  readonly count: number;
  readonly starts: Uint32Array;
  readonly ends: Uint32Array;
  /** For container logs: each record's position in the file, and its stream and timestamp. Also overwritten. */
  readonly positions?: Uint32Array;
  readonly stamps?: RuntimeStamps;
}

/** Collects the records to ship. They stay in the chunk, or are copied to an arena if rules can change their bytes. */
export class RecordOutput {
  readonly #records: RawRecords;
  readonly #envelope: JsonEnvelope | undefined;
  readonly #copy: { readonly arena: ByteArena; readonly positions: Uint32Array } | undefined;
  #count = 0;

  constructor(
    records: RawRecords,
    { copies, envelope }: { readonly copies: boolean; readonly envelope: JsonEnvelope | undefined },
  ) {
    this.#records = records;
    this.#envelope = envelope;
    if (copies) {
      // The arena lives as long as the contents of `starts`: until the next run with the same arrays.
      const arena = new ByteArena(capacityFor(records), records.starts.buffer);
      this.#copy = { arena, positions: new Uint32Array(records.count) };
    }
  }

  get count(): number {
    return this.#count;
  }

  get isFull(): boolean {
    return this.#copy !== undefined && this.#copy.arena.length >= OUTPUT_BYTES;
  }

  /** Emits record `index` with this value. Indexes must ascend. */
  keep(index: number, value: Uint8Array, mark: PartMark | undefined): void {
    const { base, starts, ends, positions, stamps } = this.#records;
    const count = this.#count++;
    const position = (positions ?? starts)[index]!;
    if (positions !== undefined) positions[count] = position;
    if (stamps !== undefined) moveStamp(stamps, index, count);
    if (this.#copy === undefined) {
      starts[count] = starts[index]!;
      ends[count] = ends[index]!;
      return;
    }
    const { arena } = this.#copy;
    this.#copy.positions[count] = position;
    starts[count] = arena.length;
    if (this.#envelope === undefined) arena.write(value);
    else
      arena.writeText(
        this.#envelope(value, { offset: base + position, mark, stamp: stampOf(stamps, count) }),
      );
    ends[count] = arena.length;
  }

  get values(): Pick<LineSpans, "bytes" | "count" | "positions" | "stamps"> {
    const count = this.#count;
    const { bytes, positions, stamps } = this.#records;
    const stamped = stamps === undefined ? {} : { stamps };
    if (this.#copy !== undefined) {
      return { bytes: this.#copy.arena.bytes, count, positions: this.#copy.positions, ...stamped };
    }
    return { bytes, count, ...(positions === undefined ? {} : { positions }), ...stamped };
  }
}

function moveStamp({ streams, timeStarts, timeLengths }: RuntimeStamps, from: number, to: number): void {
  streams[to] = streams[from]!;
  timeStarts[to] = timeStarts[from]!;
  timeLengths[to] = timeLengths[from]!;
}

/** Returns undefined for a record that no container runtime wrote. */
function stampOf(stamps: RuntimeStamps | undefined, record: number): RecordStamp | undefined {
  const length = stamps?.timeLengths[record] ?? 0;
  if (stamps === undefined || length === 0) return undefined;
  const start = stamps.timeStarts[record]!;
  const stream = STREAM_NAMES[stamps.streams[record]!] ?? "";
  return { time: stamps.bytes.toString("latin1", start, start + length), stream };
}

function capacityFor({ count, starts, ends }: RawRecords): number {
  const bytes = count === 0 ? 0 : ends[count - 1]! - starts[0]!;
  return Math.min(OUTPUT_BYTES, Math.max(CAPACITY_MIN, Math.ceil(bytes * 1.25)));
}
