import { createHash } from "node:crypto";
import { simdModule } from "../../../base/simd/module.ts";
import { checksum } from "../../../kafka/records/checksum.ts";
import { RecordBuffers } from "../../../logagent/outputs/batching/record-buffers.ts";
import { HeaderTemplate } from "../../../logagent/outputs/kafka/records/header-template.ts";
import { RecordBatchEncoder } from "../../../logagent/outputs/kafka/records/record-batch.ts";
import { returnSlot, SLOT_BYTES, takeSlot } from "../../../logagent/pipeline/encode/slots.ts";
import { findLines } from "../../../logagent/pipeline/framing/find-lines.ts";
import { type LineSpans, PLAIN, type RuntimeStamps } from "../../../logagent/pipeline/framing/types.ts";
import { seededRandom } from "../../support/simulation/seeded-random.ts";

export const SEEDS = 300;

/** A hash of the lines found in a random chunk, and of the batches encoded from them. */
export function digestOfSeed(seed: number): string {
  const random = seededRandom(seed);
  const below = (limit: number) => Math.floor(random.next() * limit);
  const pick = <T>(...all: readonly T[]) => all[below(all.length)] as T;

  const noise = Uint8Array.from({ length: 997 }, () => below(256)).map((byte) => (byte === 10 ? 13 : byte));
  const spread = pick(3, 70, 300, 9000);
  const length = below(Math.min(700_000, spread * 5000)) + 100;
  const slot = pick(true, false) ? takeSlot("chunk", SLOT_BYTES) : undefined;
  // At the very end of a slot, the module's SIMD loads read past it.
  const bytes = (slot?.subarray(-length) ?? Buffer.alloc(length)).fill(noise);
  for (
    let at = 1;
    at < bytes.length;
    at += 1 + (random.next() < 0.001 ? pick(65_500, 262_100) + below(70) : below(spread))
  ) {
    bytes[at] = 10;
    if (random.next() < 0.2) bytes[at - 1] = 13;
  }
  const starts = new Uint32Array(pick(64, 4097, 16_384));
  const ends = starts.slice();
  const found = findLines({
    bytes,
    from: below(50),
    end: bytes.length - below(50),
    lineBytesMax: pick(256, 1e6, 1e6, 1e6),
    final: pick(true, false),
    starts,
    ends,
  });
  const hash = createHash("sha256").update(JSON.stringify(found)).update(starts).update(ends);

  // Choose a base at which the positions gain a digit or cross 32 bits within the chunk.
  const base = Math.max(
    0,
    pick(0, 1e6, 1e8, below(2 ** 52), 2 ** 31, 2 ** 32, 1e10, 1e15) - below(bytes.length),
  );
  const spans: LineSpans = {
    bytes,
    base,
    starts,
    ends,
    count: found.count,
    from: base,
    to: base + found.to,
    parts: found.parts,
    ...pick({}, {}, { keys: Buffer.alloc(below(200), "k") }, { positions: starts.map((start) => start * 3) }),
    ...pick({}, { stamps: stampsOf(found.count, below) }),
  };
  const file = {
    id: "abc",
    ip: "10.0.0.7",
    path: "/".repeat(pick(1, 40, 40, 200)),
    acked: () => undefined,
    rejected: () => undefined,
  };
  const template = pick(undefined, new HeaderTemplate(file), new HeaderTemplate(file));
  const options = { recordsBytesMax: pick(500, 20_000, 1 << 20), buffers: new RecordBuffers() };
  let encoder = new RecordBatchEncoder(options);
  for (const readAtMs of [1e12, 1e12 + pick(-5, 0, 1e6)]) {
    for (let first = 0; first < spans.count;) {
      first = encoder.append({ topic: "t", file, spans, readAtMs, headers: true }, template, first);
      hash.update(encoder.records).update(`${encoder.count} ${checksum(encoder.records, seed)}`);
      if (first === spans.count) break;
      encoder.release();
      encoder = new RecordBatchEncoder(options);
    }
  }
  encoder.release();
  if (slot !== undefined) returnSlot(slot);
  return `${seed} ${hash.digest("hex")}`;
}

/** The columns of a container log. In some, lines are not in the runtime's format, or the timestamps lie far apart. */
function stampsOf(count: number, below: (limit: number) => number): RuntimeStamps {
  const [plainEvery = 1, step = 1] = [[3, 100, 1e9, 1e9][below(4)], [40, 200][below(2)]];
  const streams = Uint8Array.from({ length: count }, () => (below(plainEvery) === 0 ? PLAIN : 1 + below(2)));
  return {
    bytes: Buffer.alloc(count * step, "2026-01-02T03:04:05.123456789+01:00"),
    streams,
    timeStarts: Uint32Array.from(streams, (_, record) => record * step),
    timeLengths: streams.map((stream) => (stream === PLAIN ? 0 : 20 + below(16))),
  };
}

if (import.meta.main) {
  console.log(simdModule() === undefined ? "plain" : "simd");
  for (let seed = 0; seed < SEEDS; seed += 1) console.log(digestOfSeed(seed));
}
