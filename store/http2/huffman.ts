import { HUFFMAN_BITS } from "./hpack-tables.ts";
import { HTTP2_LIMITS } from "./http2-limits.ts";
import { ConnectionError, ERROR, type Span } from "./protocol.ts";

const BITS_MIN = 5;
const BITS_MAX = 30;
/** Symbols in code order. EOS is omitted, because it must not occur in a string. */
const SYMBOLS = Uint8Array.from(HUFFMAN_BITS.keys()).sort(
  (a, b) => HUFFMAN_BITS[a]! - HUFFMAN_BITS[b]! || a - b,
);
/** Per code length: one past the last code, and the offset from a code to its index in SYMBOLS. */
const { ends, shifts } = codeRanges();
const text = Buffer.allocUnsafeSlow(Math.ceil((HTTP2_LIMITS.headerBytes * 8) / BITS_MIN));

/** Decodes at most `headerBytes` of input to a Latin-1 string (RFC 7541 §5.2). Throws ConnectionError. */
export function decodeHuffman({ bytes, start, end }: Span): string {
  let length = 0;
  let code = 0;
  let bits = 0;
  for (let at = start; at < end; at += 1) {
    const byte = bytes[at]!;
    for (let bit = 7; bit >= 0; bit -= 1) {
      code = (code << 1) | ((byte >> bit) & 1);
      bits += 1;
      if (code < ends[bits]!) {
        text[length++] = SYMBOLS[code + shifts[bits]!]!;
        code = 0;
        bits = 0;
      } else if (bits === BITS_MAX) {
        throw new ConnectionError(ERROR.compression, "A header contains the Huffman end-of-string symbol");
      }
    }
  }
  if (bits > 7 || code !== (1 << bits) - 1)
    throw new ConnectionError(ERROR.compression, "A header has invalid Huffman padding");
  return text.toString("latin1", 0, length);
}

function codeRanges(): { readonly ends: Int32Array; readonly shifts: Int32Array } {
  const ends = new Int32Array(BITS_MAX + 1);
  const shifts = new Int32Array(BITS_MAX + 1);
  let index = 0;
  for (let bits = 1; bits <= BITS_MAX; bits += 1) {
    const first = 2 * ends[bits - 1]!;
    const count = HUFFMAN_BITS.filter((length) => length === bits).length;
    ends[bits] = first + count;
    shifts[bits] = index - first;
    index += count;
  }
  return { ends, shifts };
}
