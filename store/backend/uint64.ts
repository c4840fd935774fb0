import { invariant } from "../../base/invariant.ts";

const TWO_32 = 2 ** 32;

/** Writes a safe integer as a big-endian uint64, as etcd does in its backend. */
export function writeUint64(target: Buffer, offset: number, value: number): void {
  target.writeUInt32BE(Math.floor(value / TWO_32), offset);
  target.writeUInt32BE(value >>> 0, offset + 4);
}

/** Only safe integers are ever written, so a larger value violates an invariant. */
export function readUint64(source: Buffer, offset: number): number {
  const value = source.readUInt32BE(offset) * TWO_32 + source.readUInt32BE(offset + 4);
  if (!Number.isSafeInteger(value)) invariant(false, `${value} in the backend is a safe integer`);
  return value;
}
