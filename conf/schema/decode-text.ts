import { isUtf8 } from "node:buffer";

export type DecodedText =
  | { readonly text: string; readonly encoding: "utf-8" | "utf-16le" | "utf-16be" }
  | { readonly problem: string };

const REPLACEMENT = "\ufffd";
/** U+FFFD in UTF-8, to tell a literal one from a decoding error. */
const REPLACEMENT_BYTES = [0xef, 0xbf, 0xbd];

/**
 * Decodes a hand-written file or value. Strips byte order marks, decodes UTF-16, converts lone `\r` to `\n`, and drops
 * trailing Ctrl-Z and NULs. Legacy code pages are not guessed: `problem` gives the position and the fix.
 */
export function decodeText(bytes: Uint8Array): DecodedText {
  const decoded = decode(bytes);
  if ("problem" in decoded) return decoded;
  const text = withoutFiller(decoded.text);
  if (text === "" && decoded.text.includes("\0")) {
    return {
      problem: "it contains only NUL bytes, which can happen after a system crash: restore or rewrite it",
    };
  }
  // The length stays the same, so error positions remain valid.
  return { text: text.replace(/\r(?!\n)/g, "\n"), encoding: decoded.encoding };
}

function decode(bytes: Uint8Array): DecodedText {
  const [first, second, third, fourth] = bytes;
  if (first === 0xff && second === 0xfe && third === 0 && fourth === 0) return utf32();
  if (first === 0 && second === 0 && (third !== 0 || fourth !== 0) && bytes.length >= 4) return utf32();
  if (first === 0xff && second === 0xfe) return utf16(bytes, "utf-16le");
  if (first === 0xfe && second === 0xff) return utf16(bytes, "utf-16be");
  // A config starts with an ASCII character, so a NUL next to it means UTF-16 (YAML 1.2 §5.2, RFC 4627 §3).
  if (second === 0 && first !== 0 && third !== 0 && bytes.length >= 4) return utf16(bytes, "utf-16le");
  if (first === 0 && second !== undefined && second !== 0) return utf16(bytes, "utf-16be");
  return isUtf8(bytes)
    ? { text: new TextDecoder().decode(bytes), encoding: "utf-8" }
    : { problem: notUtf8(bytes) };
}

function utf32(): DecodedText {
  return { problem: "it is encoded in UTF-32: save it as UTF-8" };
}

function utf16(bytes: Uint8Array, encoding: "utf-16le" | "utf-16be"): DecodedText {
  try {
    return { text: new TextDecoder(encoding, { fatal: true }).decode(bytes), encoding };
  } catch {
    return { problem: `it is not valid ${encoding.toUpperCase()}: save it as UTF-8` };
  }
}

/** Describes the first invalid byte, and its meaning in Windows-1252, the most common culprit. */
function notUtf8(bytes: Uint8Array): string {
  const text = new TextDecoder().decode(bytes);
  const bom = bytes[0] === 0xef && bytes[1] === 0xbb && bytes[2] === 0xbf ? 3 : 0;
  let offset = bom;
  let at = 0;
  for (let next = text.indexOf(REPLACEMENT); next !== -1; next = text.indexOf(REPLACEMENT, at)) {
    offset += Buffer.byteLength(text.slice(at, next));
    if (REPLACEMENT_BYTES.some((byte, index) => bytes[offset + index] !== byte)) {
      const before = text.slice(0, next).split(/\r\n|\r|\n/);
      const byte = bytes[offset] ?? 0;
      const hex = byte.toString(16).toUpperCase().padStart(2, "0");
      const shown = new TextDecoder("windows-1252").decode(Uint8Array.of(byte));
      const place = `line ${before.length}, column ${(before.at(-1) ?? "").length + 1}`;
      return `${place}: the byte 0x${hex} is not UTF-8 ("${shown}" in Windows-1252): save it as UTF-8`;
    }
    offset += REPLACEMENT_BYTES.length;
    at = next + 1;
  }
  return "it is not UTF-8: save it as UTF-8";
}

/** Strips trailing Ctrl-Z (the DOS end-of-file marker) and NULs, and the whitespace among them. */
function withoutFiller(text: string): string {
  let end = text.length;
  let hasFiller = false;
  for (; end > 0; end--) {
    const char = text[end - 1] ?? "";
    if (char === "\0" || char === "\u001a") hasFiller = true;
    else if (!/\s/.test(char)) break;
  }
  return hasFiller ? text.slice(0, end) : text;
}
