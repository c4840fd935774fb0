import type { Random } from "../../../base/random.ts";
import { FLAG, FRAME } from "../../../store/http2/protocol.ts";
import {
  cancel,
  frame,
  grow,
  message,
  open,
  PING,
  request,
  setting,
} from "../../unit/store/http2/client-frames.ts";
import { randomBytes } from "./fuzz.ts";
import { below, pick } from "./seeds.ts";

const SIZES = [0, 1, 100, 16_384, 65_535, 2 ** 24, 2 ** 31 - 1, 2 ** 31];

/** Generates mostly valid frames in random order. `blocks` are HPACK-encoded request headers. */
export function randomFrames(random: Random, blocks: readonly Buffer[]): Buffer {
  let last = -1;
  const next = () => {
    last += 2;
    return last;
  };
  const known = () => (last < 0 ? next() : 1 + 2 * below(random, (last + 1) / 2));
  const body = () => randomBytes(random, below(random, 20));
  const split = (id: number, block: Buffer) =>
    Buffer.concat([
      frame(FRAME.headers, 0, id, block.subarray(0, 7)),
      frame(FRAME.continuation, FLAG.endHeaders, id, block.subarray(7)),
    ]);
  const padded = (bytes: Buffer) => Buffer.concat([Buffer.from([3]), bytes, Buffer.alloc(3)]);
  const makers = [
    () => request(next(), pick(random, blocks), body()),
    () => open(next(), pick(random, blocks)),
    () => split(next(), pick(random, blocks)),
    () => frame(FRAME.headers, FLAG.endHeaders | FLAG.padded, next(), padded(pick(random, blocks))),
    () => frame(FRAME.data, below(random, 2), known(), message(body())),
    () => frame(FRAME.data, FLAG.padded, known(), padded(message(body(), below(random, 2)))),
    () => grow(random.next() < 0.2 ? 0 : known(), pick(random, SIZES.slice(1, 6))),
    () => cancel(known()),
    () => PING,
  ];
  const rare = [
    () => setting(below(random, 8), pick(random, SIZES)),
    () => grow(known(), pick(random, SIZES)),
    () => frame(below(random, 12), below(random, 256), below(random, 6), body()),
  ];
  const count = 1 + below(random, 20);
  return Buffer.concat(
    Array.from({ length: count }, () => pick(random, random.next() < 0.1 ? rare : makers)()),
  );
}
