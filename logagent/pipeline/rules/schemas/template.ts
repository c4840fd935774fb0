import { ByteWriter } from "../../encode/byte-writer.ts";
import type { JsonLine } from "../json-line.ts";
import type { LogRecord, RecordOrigin } from "../log-record.ts";

const PIECE_BYTES = 96;
/** From this size on, copying a whole view is faster than copying a range. Pod metadata makes gaps of hundreds of bytes. */
const VIEW_BYTES_MIN = 32;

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
  /** Its place in the template's text, and a view of it if it is long. */
  start: number;
  end: number;
  view: Buffer | undefined;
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
      const { start, end, view, writer } = gaps[i]!;
      if (view === undefined) out.copy(this.#text, start, end);
      else out.write(view);
      writer?.(out, record, derived);
    }
  }

  #addGap(): Gap {
    const gap: Gap = { pieces: [], start: 0, end: 0, view: undefined, writer: undefined };
    this.#gaps.push(gap);
    return gap;
  }

  #bind(origin: RecordOrigin): void {
    this.#text.length = this.#constantBytes;
    for (const gap of this.#variableGaps) this.#encode(gap, origin);
    this.#origin = origin;
  }

  /** If `#text` grows later, the view keeps the old buffer, where its bytes no longer change. */
  #encode(gap: Gap, origin: RecordOrigin): void {
    let text = "";
    for (const piece of gap.pieces) text += typeof piece === "string" ? piece : piece.ofOrigin(origin);
    gap.start = this.#text.length;
    this.#text.text(text);
    gap.end = this.#text.length;
    gap.view =
      gap.end - gap.start < VIEW_BYTES_MIN ? undefined : this.#text.bytes.subarray(gap.start, gap.end);
  }
}
