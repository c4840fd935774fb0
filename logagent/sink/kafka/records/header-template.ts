import { partHeader } from "../../../framing/part-header.ts";
import { STREAM_NAMES } from "../../../framing/runtime-stamps.ts";
import type { PartMark } from "../../../framing/types.ts";
import type { ShippedFile } from "../../port.ts";
import { varintBytes, writeVarint } from "../protocol/varint.ts";

/** Digits of the largest safe integer. */
const DIGITS_MAX = 16;
/** Of the header `part`, at most: its name, its value, and both their lengths. */
export const PART_HEADER_BYTES_MAX = 1 + 4 + 1 + 2 * DIGITS_MAX + 1;

/** Of the headers `stream` and `time`, at most. */
export const STAMP_HEADERS_BYTES_MAX = 1 + 6 + 1 + 6 + 1 + 4 + 1 + 35;
/** More than the length of any time. */
const TIME_LENGTHS = 64;

/** Lines with keys ask for the same prefix one by one. */
let lastPrefix = { text: "", bytes: Buffer.alloc(0) };

/**
 * The headers `ip`, `path` and `pos` of a file's records, encoded but for the digits of the offset, which stand last. A prefix
 * exists for each number of digits, since the length of `pos` stands before it.
 */
export class HeaderTemplate {
  readonly #file: ShippedFile;
  /** The last prefix, a character for each byte. A small Buffer would keep a whole slab of Node's pool alive for each quiet file. */
  #prefix = "";
  #prefixDigits = 0;
  /** Only for containers, which need them for each record. */
  #stamped: Map<number, Buffer> | undefined;
  #position: { readonly digits: number; readonly bytes: Buffer } | undefined;
  /** Upper bound of the headers' bytes. */
  readonly bytesMax: number;

  constructor(file: ShippedFile) {
    this.#file = file;
    this.bytesMax = this.prefix(DIGITS_MAX).length + DIGITS_MAX;
  }

  /** Everything before an offset of `digits` digits: the count of headers, `ip`, `path`, and `pos` up to its colon. */
  prefix(digits: number): Buffer {
    if (digits !== this.#prefixDigits) {
      this.#prefix = Buffer.concat([this.#head([]), this.#positionOf(digits)]).toString("latin1");
      this.#prefixDigits = digits;
    }
    if (lastPrefix.text !== this.#prefix)
      lastPrefix = { text: this.#prefix, bytes: Buffer.from(this.#prefix, "latin1") };
    return lastPrefix.bytes;
  }

  /** The same with the header `part` among them. */
  prefixOfPart(digits: number, mark: PartMark): Buffer {
    return Buffer.concat([this.#head(partFields(mark)), this.position(digits)]);
  }

  /** Of a container's record, everything before its time, which has so many bytes. Behind the time stands {@link position}. */
  stamped(stream: number, timeLength: number, mark?: PartMark): Buffer {
    if (mark !== undefined) return this.#stampedHead(stream, timeLength, partFields(mark));
    const index = stream * TIME_LENGTHS + timeLength;
    this.#stamped ??= new Map();
    let head = this.#stamped.get(index);
    if (head === undefined) {
      head = unpooled(this.#stampedHead(stream, timeLength, []));
      this.#stamped.set(index, head);
    }
    return head;
  }

  /** `pos` up to its colon, before an offset of `digits` digits. */
  position(digits: number): Buffer {
    if (this.#position?.digits !== digits)
      this.#position = { digits, bytes: unpooled(this.#positionOf(digits)) };
    return this.#position.bytes;
  }

  #positionOf(digits: number): Buffer {
    const id = Buffer.from(`${this.#file.id}:`);
    return Buffer.concat([field("pos"), varint(id.length + digits), id]);
  }

  #stampedHead(stream: number, timeLength: number, part: readonly Buffer[]): Buffer {
    const fields = [
      ...part,
      field("stream"),
      field(STREAM_NAMES[stream] ?? ""),
      field("time"),
      varint(timeLength),
    ];
    return this.#head(fields);
  }

  /** The count of headers, `ip`, `path`, and others: each is two fields. `pos` comes behind. */
  #head(others: readonly Buffer[]): Buffer {
    const { ip, path } = this.#file;
    return Buffer.concat([
      varint(3 + others.length / 2),
      field("ip"),
      field(ip),
      field("path"),
      field(path),
      ...others,
    ]);
  }
}

function unpooled(bytes: Buffer): Buffer {
  return Buffer.alloc(bytes.length, bytes);
}

function partFields(mark: PartMark): readonly Buffer[] {
  return [field("part"), field(partHeader(mark))];
}

/** All headers of a part, where the others are off. */
export function onlyPartHeader(mark: PartMark): Buffer {
  return Buffer.concat([varint(1), ...partFields(mark)]);
}

/** A text with its length, as the name and the value of a header have it. */
export function field(text: string): Buffer {
  const bytes = Buffer.from(text);
  return Buffer.concat([varint(bytes.length), bytes]);
}

function varint(value: number): Buffer {
  const bytes = Buffer.allocUnsafe(varintBytes(value));
  writeVarint(bytes, 0, value);
  return bytes;
}
