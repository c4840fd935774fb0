// Helpers for the hand-encoded messages on the put path. Values are non-negative safe integers.

export function varintBytes(value: number): number {
  if (value < 0x80) return 1;
  if (value < 0x4000) return 2;
  if (value < 0x200000) return 3;
  return value < 0x10000000 ? 4 : 4 + varintBytes(Math.floor(value / 0x10000000));
}

/** Returns the offset after the written bytes. */
export function writeVarint(target: Uint8Array, start: number, value: number): number {
  let at = start;
  let rest = value;
  for (; rest > 0x7fffffff; rest = Math.floor(rest / 0x80)) target[at++] = rest | 0x80;
  for (; rest > 0x7f; rest >>= 7) target[at++] = rest | 0x80;
  target[at] = rest;
  return at + 1;
}

/** Writes a one-byte tag and a varint (a value or a length). Returns the offset after them. */
export function writeField(target: Uint8Array, at: number, tag: number, value: number): number {
  target[at] = tag;
  return writeVarint(target, at + 1, value);
}
