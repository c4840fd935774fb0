import { placeInModule, simdModule } from "./simd/module.ts";

/** The subset of `LineSpans` that the encoder needs. */
interface Lines {
  readonly bytes: Buffer;
  readonly base: number;
  readonly count: number;
  readonly starts: Uint32Array;
  readonly ends: Uint32Array;
  readonly positions?: Uint32Array;
}

/** Consecutive records that differ only in value, offset delta and file position. */
interface Run {
  /** The index of the first line, and its offset delta in the batch. */
  readonly first: number;
  readonly offsetDelta: number;
  /** Encoded attributes and timestamp delta. */
  readonly front: Uint8Array;
  /** Including the length prefix. */
  readonly key: Uint8Array;
  /** Including the header count, but without the trailing `digits` of the position. */
  readonly headers: Uint8Array;
  readonly digits: number;
}

/** Encodes a prefix of the run into `target` with SIMD. It may stop at any line, and may clobber a few bytes past the end. */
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
