import assert from "node:assert/strict";
import type { Random } from "../../../base/random.ts";
import { below, forSeeds, pick, type SeedOptions } from "./seeds.ts";

/** No input exceeds 1 MB. A parser that trusted a length field would far exceed these limits. */
const CASE_BYTES_MAX = 128 * 1024 * 1024;
/** CPU time rather than wall time, so that machine load does not matter. */
const CASE_CPU_MS_MAX = 5_000;
const EDGES = [0, 1, 0x7f, 0x80, 0xff, 0x7fff, 0xffff, 0x7fffffff, 0x80000000, 0xffffffff];

/** Like {@link forSeeds}, with memory and CPU limits for each case. */
export function fuzz<Outcome extends string>(
  seeds: SeedOptions<NoInfer<Outcome>>,
  runCase: (random: Random, seed: number) => Outcome | Promise<Outcome>,
): Promise<void> {
  return forSeeds<Outcome>(seeds, async (random, seed) => {
    const [bytes, cpu] = [heldBytes(), process.cpuUsage()];
    const outcome = await runCase(random, seed);
    assert.ok(heldBytes() - bytes < CASE_BYTES_MAX, "the case takes bounded memory");
    assert.ok(process.cpuUsage(cpu).user / 1_000 < CASE_CPU_MS_MAX, "the case takes bounded work");
    return outcome;
  });
}

/** Returns "read" if `parse` succeeds, and "refused" if it throws one of `codes`. Other errors propagate. */
export async function readOrRefused(codes: RegExp, parse: () => unknown): Promise<"read" | "refused"> {
  try {
    await parse();
    return "read";
  } catch (error) {
    if (error instanceof Error && "code" in error && codes.test(String(error.code))) return "refused";
    throw error;
  }
}

/** Returns a copy with one to four in-place mutations, at the offsets that `position` picks. */
export function overwritten(
  input: Buffer,
  random: Random,
  position = () => below(random, input.length),
): Buffer {
  const bytes = Buffer.from(input);
  for (let left = 1 + below(random, 4); left > 0 && bytes.length > 0; left -= 1) {
    const at = position();
    const edge = Buffer.alloc(4);
    edge.writeUInt32LE(pick(random, EDGES));
    const from = below(random, bytes.length);
    pick(random, [
      () => Buffer.from([bytes.readUInt8(at) ^ (1 << below(random, 8))]),
      () => Buffer.from([(bytes.readUInt8(at) + pick(random, [1, 2, 254, 255])) % 256]),
      () => Buffer.from([below(random, 256)]),
      () => edge.subarray(0, pick(random, [1, 2, 4])),
      () => edge.reverse(),
      () => Buffer.alloc(below(random, 12), 0xff),
      () => input.subarray(from, from + below(random, 32)),
    ])().copy(bytes, at);
  }
  return bytes;
}

/** Like {@link overwritten}, but may instead truncate the input, or drop or duplicate a slice. */
export function mutated(input: Buffer, random: Random): Buffer {
  const [first, second] = [below(random, input.length), below(random, input.length)];
  const kind = below(random, 8);
  if (kind === 0) return input.subarray(0, first);
  if (kind === 1) return Buffer.concat([input.subarray(0, first), input.subarray(second)]);
  return overwritten(input, random);
}

export function randomBytes(random: Random, length: number): Buffer {
  return Buffer.from(Array.from({ length }, () => below(random, 256)));
}

function heldBytes(): number {
  const { heapUsed, external } = process.memoryUsage();
  return heapUsed + external;
}
