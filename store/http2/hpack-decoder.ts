import { STATIC_FIELDS } from "./hpack-tables.ts";
import { HTTP2_LIMITS } from "./http2-limits.ts";
import { decodeHuffman } from "./huffman.ts";
import { ConnectionError, ERROR, type Span } from "./protocol.ts";
import { checkedField, type Field, type HeaderBlock, headerBlockOf } from "./request-head.ts";

/** Headers worth interning: a whole fleet sends the same few values, and none is secret. */
const SHARED_NAMES = new Set([
  ":method",
  ":scheme",
  ":path",
  ":authority",
  "content-type",
  "te",
  "user-agent",
  "accept-encoding",
  "grpc-accept-encoding",
  "hasleader",
  "client-api-version",
]);
const VALUE_BYTES_MAX = 128;
/** Entries per intern table. A full table is cleared. */
const SHARED_MAX = 256;

const fields = new Map<string, Field>();
const blocks = new Map<string, HeaderBlock>();
const numbers = new WeakMap<Field, number>();
let nextNumber = 0;

const STATIC_TABLE = STATIC_FIELDS.map(([name, value]) => sharedField(name, value));
/** The default of SETTINGS_HEADER_TABLE_SIZE. */
const TABLE_BYTES_MAX = 4096;
const CACHED_BLOCKS_MAX = 8;
const CACHED_BLOCK_BYTES_MAX = 256;

/**
 * Decodes the header blocks of one connection (RFC 7541). Clients send identical bytes for every call of a method, so
 * decoded blocks are cached until the dynamic table changes.
 */
export class HpackDecoder {
  /** The dynamic table, oldest field first. */
  readonly #table: Field[] = [];
  #tableBytes = 0;
  #tableBytesMax = TABLE_BYTES_MAX;
  #cache: { readonly encoded: string; readonly block: HeaderBlock }[] | undefined;

  /** Every block must be decoded, in order, even for a refused stream. Throws ConnectionError. */
  decode(span: Span): HeaderBlock {
    this.#cache ??= [];
    const cache = this.#cache;
    for (const { encoded, block } of cache) if (isSame(encoded, span)) return block;
    const block = sharedBlock(this.#fields(new BlockReader(span)));
    const isTableSame = this.#cache === cache;
    if (isTableSame && span.end - span.start <= CACHED_BLOCK_BYTES_MAX) {
      if (cache.length === CACHED_BLOCKS_MAX) cache.shift();
      cache.push({ encoded: span.bytes.toString("latin1", span.start, span.end), block });
    }
    return block;
  }

  dropCache(): void {
    this.#cache = undefined;
  }

  #fields(reader: BlockReader): Field[] {
    // RFC 7541 §4.2: a block may start with two size updates, the minimum since the last block and the final size.
    for (let count = 0; count < 2 && reader.hasMore && reader.first >> 5 === 1; count += 1) {
      this.#tableBytesMax = reader.integer(5);
      if (this.#tableBytesMax > TABLE_BYTES_MAX)
        throw compressionError("the dynamic table size is too large");
      this.#tableChanged();
    }
    const fields: Field[] = [];
    let bytes = 0;
    while (reader.hasMore) {
      const field = this.#field(reader);
      bytes += sizeOf(field);
      if (bytes > HTTP2_LIMITS.headerBytes) {
        throw new ConnectionError(
          ERROR.enhanceYourCalm,
          `The decoded headers are larger than ${HTTP2_LIMITS.headerBytes} bytes`,
        );
      }
      fields.push(field);
    }
    return fields;
  }

  /** RFC 7541 §6. */
  #field(reader: BlockReader): Field {
    const { first } = reader;
    if (first >= 0x80) return this.#lookUp(reader.integer(7));
    if (first >> 5 === 1) throw compressionError("a table size update follows a header field");
    const isIndexed = first >= 0x40;
    const index = reader.integer(isIndexed ? 6 : 4);
    const field = sharedField(index === 0 ? reader.text() : this.#lookUp(index).name, reader.text());
    if (isIndexed) {
      this.#table.push(field);
      this.#tableBytes += sizeOf(field);
      this.#tableChanged();
    }
    return field;
  }

  #lookUp(index: number): Field {
    const age = index - STATIC_TABLE.length;
    const field = age > 0 ? this.#table[this.#table.length - age] : STATIC_TABLE[index - 1];
    if (field === undefined) throw compressionError(`the table has no index ${index}`);
    return field;
  }

  #tableChanged(): void {
    this.dropCache();
    while (this.#tableBytes > this.#tableBytesMax) {
      this.#tableBytes -= sizeOf(this.#table[0]!);
      this.#table.shift();
    }
  }
}

/** Reads the integers and string literals of one block (RFC 7541 §5). */
class BlockReader {
  readonly #bytes: Buffer;
  readonly #end: number;
  #at: number;

  constructor({ bytes, start, end }: Span) {
    this.#bytes = bytes;
    this.#at = start;
    this.#end = end;
  }

  get hasMore(): boolean {
    return this.#at < this.#end;
  }

  /** Peeks at the next byte. */
  get first(): number {
    if (!this.hasMore) throw compressionError("a field is truncated");
    return this.#bytes[this.#at]!;
  }

  integer(prefixBits: number): number {
    const mask = (1 << prefixBits) - 1;
    let value = this.first & mask;
    this.#at += 1;
    if (value < mask) return value;
    for (let shift = 0; shift < 28; shift += 7) {
      const byte = this.first;
      this.#at += 1;
      value += (byte & 0x7f) << shift;
      if (byte < 0x80) return value;
    }
    throw compressionError("an integer is too long");
  }

  text(): string {
    const isHuffman = this.first >= 0x80;
    const length = this.integer(7);
    const start = this.#at;
    const end = start + length;
    if (end > this.#end) throw compressionError("a string is truncated");
    this.#at = end;
    return isHuffman
      ? decodeHuffman({ bytes: this.#bytes, start, end })
      : this.#bytes.toString("latin1", start, end);
  }
}

function isSame(encoded: string, { bytes, start, end }: Span): boolean {
  if (encoded.length !== end - start) return false;
  for (let at = 0; at < encoded.length; at += 1)
    if (encoded.charCodeAt(at) !== bytes[start + at]) return false;
  return true;
}

/** RFC 7541 §4.1. */
function sizeOf({ name, value }: Field): number {
  return name.length + value.length + 32;
}

function compressionError(why: string): ConnectionError {
  return new ConnectionError(ERROR.compression, `Cannot decode a header block: ${why}`);
}

/** Like `checkedField()`, but interns common headers across connections. */
export function sharedField(name: string, value: string): Field {
  if (value.length > VALUE_BYTES_MAX || !SHARED_NAMES.has(name)) return checkedField(name, value);
  return intern(fields, `${name} ${value}`, () => {
    const field = checkedField(name, value);
    numbers.set(field, nextNumber++);
    return field;
  });
}

/** Like `headerBlockOf()`, but interns the block if all its fields are interned. */
export function sharedBlock(list: readonly Field[]): HeaderBlock {
  if (list.length > SHARED_NAMES.size || !list.every((field) => numbers.has(field)))
    return headerBlockOf(list);
  return intern(blocks, list.map((field) => numbers.get(field)).join(), () => headerBlockOf(list));
}

function intern<T>(table: Map<string, T>, key: string, make: () => T): T {
  const known = table.get(key);
  if (known !== undefined) return known;
  if (table.size === SHARED_MAX) table.clear();
  const made = make();
  table.set(key, made);
  return made;
}
