import { crc32c } from "@node-rs/crc32";
import { simdModule } from "./simd/module.ts";

/** Less is not worth a fold. */
const FOLD_BYTES_MIN = 32 * 1024;
/** A CRC that goes on from this value begins with an empty register. */
const EMPTY_REGISTER = 0xffff_ffff;

/** The CRC-32C of `bytes`, going on from that of the bytes `before` them. The module folds a slot's bytes to a fiftieth first. */
export function checksum(bytes: Uint8Array, before: number): number {
  const simd = bytes.length >= FOLD_BYTES_MIN ? simdModule() : undefined;
  if (simd?.holds(bytes) !== true) return crc32c(bytes, before);
  let crc = before;
  let at = 0;
  while (bytes.length - at >= FOLD_BYTES_MIN) {
    const length = Math.min(bytes.length - at, simd.input.length);
    const foldedBytes = simd.exports.fold(bytes.byteOffset + at, length, ~crc);
    crc = crc32c(simd.input.subarray(0, foldedBytes), EMPTY_REGISTER);
    at += length;
  }
  return crc32c(bytes.subarray(at), crc);
}
