import { asBuffer } from "../../base/as-buffer.ts";
import { BinaryReader } from "../proto/binary-reader.ts";
import { InternalRaftRequest, RequestHeader } from "../proto/gen/internal.ts";
import type { PlainPut, RaftRequest } from "./types.ts";

const KEY_TAG = 0x0a;
const VALUE_TAG = 0x12;
/** The tags of InternalRaftRequest.put and InternalRaftRequest.header (two bytes). */
const PUT_TAG = 0x22;
const HEADER_TAG = 0xa206;
const HEADER_START = 3;

/**
 * Fast path that locates the key and value of a put without decoding it. Returns undefined if the bytes need the
 * generated decoder, as for any other field or a put of 16 KiB or more.
 */
export function findPlainPut(request: Uint8Array, start = 0): PlainPut | undefined {
  const bytes = asBuffer(request);
  const keyEnd = fieldEnd(bytes, start, KEY_TAG);
  if (keyEnd === -1 || fieldEnd(bytes, keyEnd, VALUE_TAG) !== bytes.length) return undefined;
  return {
    $case: "plainPut",
    bytes,
    keyStart: contentStart(bytes, start),
    keyEnd,
    valueStart: contentStart(bytes, keyEnd),
  };
}

/** Like InternalRaftRequest.decode(), but returns a plain put undecoded. */
export function decodeEntry(data: Uint8Array): {
  readonly header: RequestHeader | undefined;
  readonly request?: RaftRequest | PlainPut | undefined;
} {
  const headerBytes = data[HEADER_START - 1]!;
  const putAt = HEADER_START + headerBytes;
  const isPut =
    ((data[0]! << 8) | data[1]!) === HEADER_TAG &&
    headerBytes < 0x80 &&
    fieldEnd(data, putAt, PUT_TAG) === data.length;
  const request = isPut ? findPlainPut(data, contentStart(data, putAt)) : undefined;
  if (request === undefined) return InternalRaftRequest.decode(data);
  const reader = new BinaryReader(data);
  reader.pos = HEADER_START;
  return { header: RequestHeader.decode(reader, headerBytes), request };
}

/** Returns -1 unless the field has this tag, a one- or two-byte length, and non-empty content. */
function fieldEnd(bytes: Uint8Array, at: number, tag: number): number {
  if (at + 2 >= bytes.length || bytes[at] !== tag) return -1;
  const low = bytes[at + 1]!;
  const high = low < 0x80 ? 0 : bytes[at + 2]!;
  const length = (low & 0x7f) | (high << 7);
  return high < 0x80 && length > 0 ? contentStart(bytes, at) + length : -1;
}

function contentStart(bytes: Uint8Array, at: number): number {
  return at + (bytes[at + 1]! < 0x80 ? 2 : 3);
}
