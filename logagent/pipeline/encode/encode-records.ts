import { placeInModule, simdModule } from "./simd/module.ts";

/** Lines in a chunk, as `LineSpans` has them. */
interface Lines {
  readonly bytes: Buffer;
  readonly base: number;
  readonly count: number;
  readonly starts: Uint32Array;
  readonly ends: Uint32Array;
  readonly positions?: Uint32Array;
}

/** Records that differ only in value, offset delta and position. */
interface Run {
  /** The index of its first line, and that line's number in the batch. */
  readonly first: number;
  readonly offsetDelta: number;
  /** Attributes and timestamp delta. */
  readonly front: Uint8Array;
  /** With its length. */
  readonly key: Uint8Array;
  /** With their count, and without the `digits` of the position that end them. */
  readonly headers: Uint8Array;
  readonly digits: number;
}

/** Writes the first records of a run into `target`. It may stop before any line, and may overwrite a few bytes behind the last. */
export function encodeRecords(
  lines: Lines,
  run: Run,
  target: Buffer,
): { readonly lines: number; readonly bytes: number } {
  const { bytes, base, count, starts, ends, positions = starts } = lines;
  const { first, offsetDelta, front, key, headers, digits } = run;
  const simd = simdModule();
  if (simd === undefined || front.length + key.length + headers.length > simd.template.length)
    return { lines: 0, bytes: 0 };
  simd.template.set(front);
  simd.template.set(key, front.length);
  simd.template.set(headers, front.length + key.length);

  const origin = starts[first]!;
  const end = Math.min(count, first + simd.starts.length);
  simd.starts.set(starts.subarray(first, end));
  simd.ends.set(ends.subarray(first, end));
  if (digits > 0) simd.positions.set(positions.subarray(first, end));
  const input = placeInModule(simd, bytes, [origin, Math.min(ends[end - 1]!, origin + target.length)]);
  const output = simd.holds(target) ? target : simd.output.subarray(0, target.length);

  const written = simd.exports.encode(
    input.byteOffset,
    origin,
    input.length,
    end - first,
    output.byteOffset,
    output.length,
    offsetDelta,
    front.length,
    key.length,
    headers.length,
    digits,
    base,
  );
  const writtenBytes = simd.exports.bytesDone.value;
  if (output !== target) output.copy(target, 0, 0, writtenBytes);
  return { lines: written, bytes: writtenBytes };
}
