import { ByteWriter, wordsOf } from "../../encode/byte-writer.ts";
import type { JsonLine } from "../json-line.ts";
import type { LogRecord, RecordOrigin } from "../log-record.ts";

const PIECE_BYTES = 96;
/** From this size on, a native copy is faster than writing words. Pod metadata makes gaps of hundreds of bytes. */
const NATIVE_COPY_BYTES_MIN = 64;
const NO_BYTES = Buffer.alloc(0);

/** What the encoder has worked out for the current record. */
export interface Derived {
  /** The line as an object, if it is embedded under `jsonField`. */
  object: JsonLine | undefined;
  /** The values of the schema's `attributes`. */
  attributes: Readonly<Record<string, unknown>>;
}

/** Writes text that differs from record to record. */
export type Writer = (out: ByteWriter, record: LogRecord, derived: Derived) => void;

/** A piece of a serialized record: constant text, text that is the same for a whole read, or a writer. */
export type Piece = string | { readonly ofOrigin: (origin: RecordOrigin) => string } | Writer;

/** The text before a writer, or after the last one. */
interface Gap {
  readonly pieces: Exclude<Piece, Writer>[];
  /** The encoded text. A short one is also in `words`. */
  bytes: Buffer;
  length: number;
  words: readonly number[] | undefined;
  writer: Writer | undefined;
}

/** Serializes records that have the same members. The text between two writers is encoded at most once for each read. */
export class Template {
  /** An estimate. */
  readonly memoryBytes: number;
  readonly #gaps: Gap[] = [];
  /** The gaps that depend on the origin. In `#text` they follow the constant ones. */
  readonly #variableGaps: Gap[] = [];
  readonly #text = new ByteWriter();
  readonly #constantBytes: number;
  #origin: RecordOrigin | undefined;

  constructor(pieces: readonly Piece[], origin: RecordOrigin) {
    let gap = this.#addGap();
    for (const piece of pieces) {
      const last = gap.pieces.at(-1);
      if (typeof piece === "function") [gap.writer, gap] = [piece, this.#addGap()];
      else if (typeof piece === "string" && typeof last === "string") gap.pieces.splice(-1, 1, last + piece);
      else gap.pieces.push(piece);
    }
    for (const one of this.#gaps) {
      if (one.pieces.every((piece) => typeof piece === "string")) this.#encode(one, origin);
      else this.#variableGaps.push(one);
    }
    this.#constantBytes = this.#text.length;
    this.#bind(origin);
    this.memoryBytes = pieces.length * PIECE_BYTES + 2 * this.#text.bytes.length;
  }

  write(out: ByteWriter, record: LogRecord, derived: Derived): void {
    if (record.origin !== this.#origin) this.#bind(record.origin);
    const gaps = this.#gaps;
    for (let i = 0; i < gaps.length; i++) {
      const { bytes, length, words, writer } = gaps[i]!;
      if (words === undefined) out.write(bytes);
      else out.words(words, length);
      writer?.(out, record, derived);
    }
  }

  #addGap(): Gap {
    const gap: Gap = { pieces: [], bytes: NO_BYTES, length: 0, words: undefined, writer: undefined };
    this.#gaps.push(gap);
    return gap;
  }

  #bind(origin: RecordOrigin): void {
    this.#text.length = this.#constantBytes;
    for (const gap of this.#variableGaps) this.#encode(gap, origin);
    this.#origin = origin;
  }

  /** If `#text` grows later, `gap.bytes` keeps the old buffer, which no longer changes. */
  #encode(gap: Gap, origin: RecordOrigin): void {
    let text = "";
    for (const piece of gap.pieces) text += typeof piece === "string" ? piece : piece.ofOrigin(origin);
    const start = this.#text.length;
    this.#text.text(text);
    gap.bytes = this.#text.bytes.subarray(start, this.#text.length);
    gap.length = gap.bytes.length;
    gap.words = gap.length < NATIVE_COPY_BYTES_MIN ? wordsOf(gap.bytes) : undefined;
  }
}
