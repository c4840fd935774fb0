import { isUtf8 } from "node:buffer";

export type DecodedText =
  | { readonly text: string; readonly encoding: "utf-8" | "utf-16le" | "utf-16be" }
  | { readonly problem: string };

const REPLACEMENT = "\ufffd";
/** UTF-8 of the character above, where it really stands in the text. */
const REPLACEMENT_BYTES = [0xef, 0xbf, 0xbd];

/**
 * The text of a file or a value that a person wrote, whatever the editor saved around it: byte order marks go, UTF-16 is
 * decoded, an old Mac's line ends (`\r` alone) become `\n`, and what some editors and disks leave behind the end goes (Ctrl-Z,
 * NULs). A code page is not guessed: `problem` is a clause that names the line and what to do.
 */
export function decodeText(bytes: Uint8Array): DecodedText {
  const decoded = decode(bytes);
  if ("problem" in decoded) return decoded;
  const text = withoutFiller(decoded.text);
  if (text === "" && decoded.text.includes("\0")) {
    return { problem: "it holds nothing but NULs, as after a crash of the machine: write it again" };
  }
  // Of the same length, so that places in the text stay true.
  return { text: text.replace(/\r(?!\n)/g, "\n"), encoding: decoded.encoding };
}

function decode(bytes: Uint8Array): DecodedText {
  const [first, second, third, fourth] = bytes;
  if (first === 0xff && second === 0xfe && third === 0 && fourth === 0) return utf32();
  if (first === 0 && second === 0 && (third !== 0 || fourth !== 0) && bytes.length >= 4) return utf32();
  if (first === 0xff && second === 0xfe) return utf16(bytes, "utf-16le");
  if (first === 0xfe && second === 0xff) return utf16(bytes, "utf-16be");
  // Config starts with a character of ASCII: a NUL beside it is the other half of UTF-16 (YAML 1.2 §5.2, RFC 4627 §3).
  if (second === 0 && first !== 0 && third !== 0 && bytes.length >= 4) return utf16(bytes, "utf-16le");
  if (first === 0 && second !== undefined && second !== 0) return utf16(bytes, "utf-16be");
  return isUtf8(bytes)
    ? { text: new TextDecoder().decode(bytes), encoding: "utf-8" }
    : { problem: notUtf8(bytes) };
}

function utf32(): DecodedText {
  return { problem: "it is UTF-32: save it as UTF-8" };
}

function utf16(bytes: Uint8Array, encoding: "utf-16le" | "utf-16be"): DecodedText {
  try {
    return { text: new TextDecoder(encoding, { fatal: true }).decode(bytes), encoding };
  } catch {
    return { problem: `it is ${encoding.toUpperCase()} with a broken character in it: save it as UTF-8` };
  }
}

/** Names the first byte that is no part of a character, and what it is where most such files come from. */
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

/** Without a Ctrl-Z (the end of a file in CP/M and DOS) and NULs at the end, and the blanks among them. */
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
