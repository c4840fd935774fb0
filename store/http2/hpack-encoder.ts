import { STATIC_FIELDS } from "./hpack-tables.ts";

/** Sets the dynamic table size to 0 (RFC 7541 §6.3), which satisfies any limit that a client sets. */
export const EMPTY_TABLE = Buffer.from([0x20]);

/** Encodes ASCII headers without the dynamic table, so a block can be reused on any connection. */
export function encodeHeaders(headers: Readonly<Record<string, string>>): Buffer {
  const bytes = Object.entries(headers).flatMap(([name, value]) => {
    const whole = STATIC_FIELDS.findIndex((field) => field[0] === name && field[1] === value) + 1;
    if (whole > 0) return [0x80 | whole];
    const named = STATIC_FIELDS.findIndex((field) => field[0] === name) + 1;
    return [...integer(named, { prefixBits: 4 }), ...(named > 0 ? [] : text(name)), ...text(value)];
  });
  return Buffer.from(bytes);
}

function text(value: string): number[] {
  return [...integer(value.length, { prefixBits: 7 }), ...Buffer.from(value, "latin1")];
}

function integer(value: number, { prefixBits }: { readonly prefixBits: number }): number[] {
  const mask = (1 << prefixBits) - 1;
  if (value < mask) return [value];
  const bytes = [mask];
  let rest = value - mask;
  for (; rest >= 0x80; rest >>= 7) bytes.push(0x80 | (rest & 0x7f));
  return [...bytes, rest];
}
