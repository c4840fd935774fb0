import { partHeader } from "../../../pipeline/framing/part-header.ts";
import { STREAM_NAMES } from "../../../pipeline/framing/runtime-stamps.ts";
import type { PartMark } from "../../../pipeline/framing/types.ts";
import type { ShippedFile } from "../../port.ts";
import { writeVarint } from "../protocol/varint.ts";

/** Digits of the largest safe integer. */
const DIGITS_MAX = 16;
/** Of the header `part`, at most: its name, its value, and both their lengths. */
export const PART_HEADER_BYTES_MAX = 1 + 4 + 1 + 2 * DIGITS_MAX + 1;

/** Of the headers `stream` and `time`, at most. */
export const STAMP_HEADERS_BYTES_MAX = 1 + 6 + 1 + 6 + 1 + 4 + 1 + 35;
/** More than the length of any time. */
const TIME_LENGTHS = 64;

/** Encoded bytes, one character each. To join strings costs less than to make small buffers. */
type Latin1 = string;

/**
 * The headers `ip`, `path` and `pos` of a file's records, encoded but for the digits of the offset, which stand last. A prefix
 * exists for each number of digits, since the length of `pos` stands before it.
 */
export class HeaderTemplate {
  readonly file: ShippedFile;
  /** Upper bound of the headers' bytes. */
  readonly bytesMax: number;
  readonly #ipAndPath: Latin1;
  #prefix: { readonly digits: number; readonly bytes: Buffer } | undefined;
  /** Only for containers, which need them for each record. */
  #stamped: Map<number, Buffer> | undefined;
  #position: { readonly digits: number; readonly bytes: Buffer } | undefined;

  constructor(file: ShippedFile) {
    this.file = file;
    this.#ipAndPath = IP + withLength(file.ip) + PATH + withLength(file.path);
    this.bytesMax = this.#head([]).length + this.#positionOf(DIGITS_MAX).length + DIGITS_MAX;
  }

  /** Everything before an offset of `digits` digits: the count of headers, `ip`, `path`, and `pos` up to its colon. */
  prefix(digits: number): Buffer {
    if (this.#prefix?.digits !== digits)
      this.#prefix = { digits, bytes: bytesOf(this.#head([]) + this.#positionOf(digits)) };
    return this.#prefix.bytes;
  }

  /** The same with the header `part` among them. */
  prefixOfPart(digits: number, mark: PartMark): Buffer {
    return bytesOf(this.#head([partOf(mark)]) + this.#positionOf(digits));
  }

  /** Of a container's record, everything before its time, which has so many bytes. Behind the time stands {@link position}. */
  stamped(stream: number, timeLength: number, mark?: PartMark): Buffer {
    if (mark !== undefined) return this.#stampedHead(stream, timeLength, [partOf(mark)]);
    const index = stream * TIME_LENGTHS + timeLength;
    this.#stamped ??= new Map();
    let head = this.#stamped.get(index);
    if (head === undefined) {
      head = this.#stampedHead(stream, timeLength, []);
      this.#stamped.set(index, head);
    }
    return head;
  }

  /** `pos` up to its colon, before an offset of `digits` digits. */
  position(digits: number): Buffer {
    if (this.#position?.digits !== digits)
      this.#position = { digits, bytes: bytesOf(this.#positionOf(digits)) };
    return this.#position.bytes;
  }

  #positionOf(digits: number): Latin1 {
    const id = utf8Of(`${this.file.id}:`);
    return POS + varint(id.length + digits) + id;
  }

  #stampedHead(stream: number, timeLength: number, part: readonly Latin1[]): Buffer {
    const stamps = [
      withLength("stream") + withLength(STREAM_NAMES[stream] ?? ""),
      withLength("time") + varint(timeLength),
    ];
    return bytesOf(this.#head([...part, ...stamps]));
  }

  /** The count of headers, `ip`, `path`, and the other headers. `pos` comes behind. */
  #head(others: readonly Latin1[]): Latin1 {
    return varint(3 + others.length) + this.#ipAndPath + others.join("");
  }
}

/** All headers of a part, where the others are off. */
export function onlyPartHeader(mark: PartMark): Buffer {
  return bytesOf(varint(1) + partOf(mark));
}

/** A text with its length, as the name and the value of a header have it. */
export function field(value: string): Buffer {
  return bytesOf(withLength(value));
}

function partOf(mark: PartMark): Latin1 {
  return withLength("part") + withLength(partHeader(mark));
}

function withLength(value: string): Latin1 {
  const bytes = utf8Of(value);
  return varint(bytes.length) + bytes;
}

function utf8Of(value: string): Latin1 {
  return Buffer.byteLength(value) === value.length ? value : Buffer.from(value).toString("latin1");
}

const varintRoom = new Uint8Array(5);

function varint(value: number): Latin1 {
  const length = writeVarint(varintRoom, 0, value);
  let bytes = "";
  for (let at = 0; at < length; at += 1) bytes += String.fromCharCode(varintRoom[at]!);
  return bytes;
}

function bytesOf(encoded: Latin1): Buffer {
  return Buffer.from(encoded, "latin1");
}

const [IP, PATH, POS] = [withLength("ip"), withLength("path"), withLength("pos")];
