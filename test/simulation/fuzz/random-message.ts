import type { Random } from "../../../base/random.ts";
import { BinaryWriter } from "../../../store/proto/binary-writer.ts";
import { randomBytes } from "./fuzz.ts";
import { below, pick } from "./seeds.ts";

const NUMBERS = [0n, 1n, 1n, 2n, 3n, 5n, 127n, 128n, 2n ** 31n, 2n ** 53n, 2n ** 63n - 1n, -1n, -(2n ** 63n)];
const DEPTH_MAX = 4;

/** Generates a well-formed protobuf message with low field numbers, as in most schemas, and boundary values. */
export function randomMessage(random: Random, depth = 0): Buffer {
  const writer = new BinaryWriter();
  for (let left = below(random, 7); left > 0; left -= 1) {
    const field = 1 + below(random, pick(random, [2, 4, 14]));
    const kind = below(random, depth < DEPTH_MAX ? 5 : 3);
    if (kind === 0) writer.uint32(field << 3).int64(pick(random, NUMBERS));
    else {
      const bytes =
        kind === 1
          ? Buffer.from(pick(random, ["", "\0", "a", "b"]))
          : kind === 2
            ? randomBytes(random, below(random, 6))
            : randomMessage(random, depth + 1);
      writer.uint32((field << 3) | 2).bytes(bytes);
    }
  }
  return Buffer.from(writer.finish());
}
