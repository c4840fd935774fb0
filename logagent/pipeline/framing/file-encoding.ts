import { UTF_8, UTF_16 } from "../../../conf/collect/encodings.ts";

/** From the start of a file: what tells its encoding. */
export const HEAD_BYTES = 64;
/** Not known to those who decode. */
export const UTF_32 = "utf-32";
/** With fewer words of four bytes their NULs say nothing, */
const NUL_WORDS_MIN = 2;
/** and with fewer bytes a text may be anything. */
const UTF_8_BYTES_MIN = 16;

const MARKS = [
  { encoding: UTF_8, hex: "efbbbf" },
  { encoding: "utf-16le", hex: "fffe" },
  { encoding: "utf-16be", hex: "feff" },
] as const;

/**
 * What a file is read in whose entry names `named`: a byte order mark knows better (WHATWG Encoding Standard, "decode"), but where
 * the entry names an order itself. `head`: the file's first bytes.
 */
export function encodingOfFile(named: string, head: Buffer): string {
  if (named === "utf-16le" || named === "utf-16be") return named;
  const mark = MARKS.find(({ hex }) => head.toString("hex", 0, hex.length / 2) === hex);
  return mark?.encoding ?? (named === UTF_16 ? "utf-16le" : named);
}

/**
 * The encoding that a text is plainly in, when that is not the one that it is read in; undefined: nothing speaks against that. `head`:
 * the file's first bytes.
 */
export function otherEncoding(readIn: string, head: Buffer): string | undefined {
  const seen = encodingByNuls(head) ?? (readIn.startsWith(UTF_16) && isUtf8(head) ? UTF_8 : undefined);
  return seen === readIn ? undefined : seen;
}

/** A text in UTF-16 has a NUL in nearly every second byte, one in UTF-32 in two or three of four. */
function encodingByNuls(head: Buffer): string | undefined {
  const words = Math.floor(head.length / 4);
  if (words < NUL_WORDS_MIN) return undefined;
  const nuls = [0, 0, 0, 0];
  for (let at = 0; at < words * 4; at++) if (head[at] === 0) nuls[at % 4]! += 1;
  const [first, second, third, fourth] = nuls as [number, number, number, number];
  if (first === 0 && third + fourth === 2 * words) return UTF_32;
  if (fourth === 0 && first + second === 2 * words) return UTF_32;
  const [even, odd] = [first + third, second + fourth];
  // Other characters than those of Latin have no NUL there, and a few have one in the other half.
  if (odd >= words && even * 8 <= odd) return "utf-16le";
  if (even >= words && odd * 8 <= even) return "utf-16be";
  return undefined;
}

/** Bytes that make up whole characters of UTF-8 without a control among them: in UTF-16 hardly a text is so by chance. */
function isUtf8(head: Buffer): boolean {
  const isControl = (byte: number) => byte < 0x20 && !(byte >= 0x09 && byte <= 0x0d) && byte !== 0x1b;
  if (head.length < UTF_8_BYTES_MIN || head.some(isControl)) return false;
  try {
    // The last character may be cut off.
    new TextDecoder(UTF_8, { fatal: true }).decode(head, { stream: true });
    return true;
  } catch {
    return false;
  }
}
