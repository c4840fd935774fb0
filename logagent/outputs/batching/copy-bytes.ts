/** Below this size a JavaScript loop is faster than a native copy. */
const COPY_CALL_MIN_BYTES = 64;

/** Copies `source[start, end)` to `target[at]`, which must have room. Returns the end position. Runs for every line. */
export function copyBytes(
  target: Uint8Array,
  at: number,
  source: Buffer,
  start: number,
  end: number,
): number {
  if (end - start >= COPY_CALL_MIN_BYTES) {
    if (end - start === source.length) target.set(source, at);
    else source.copy(target, at, start, end);
    return at + end - start;
  }
  let next = at;
  for (let i = start; i < end; i++) target[next++] = source[i]!;
  return next;
}
