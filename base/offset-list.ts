/** A compact text form of ascending offsets: their differences, deflated, in Base64. */
import { deflateRawSync, inflateRawSync } from "node:zlib";

const INFLATED_BYTES_MAX = 4 * 1024 * 1024;

/** Returns the text in pieces of at most `charactersMax`. */
export function encodeOffsets(offsets: readonly number[], charactersMax: number): string[] {
  const deltas = offsets.map((offset, index) => offset - (offsets[index - 1] ?? 0));
  const text = deflateRawSync(deltas.join()).toString("base64");
  return text.match(new RegExp(`.{1,${charactersMax}}`, "g")) ?? [];
}

/** Undefined if the text is invalid or inflates to too much. */
export function decodeOffsets(encoded: readonly string[]): number[] | undefined {
  let text: string;
  try {
    const deflated = Buffer.from(encoded.join(""), "base64");
    text = inflateRawSync(deflated, { maxOutputLength: INFLATED_BYTES_MAX }).toString("latin1");
  } catch {
    return undefined;
  }
  let offset = 0;
  const offsets = (text.match(/\d+/g) ?? []).map((delta) => (offset += Number(delta)));
  return Number.isSafeInteger(offset) ? offsets : undefined;
}
