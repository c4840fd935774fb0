import assert from "node:assert/strict";
import { test } from "node:test";
import { KafkaDestination } from "../../../../logagent/sink/kafka/kafka-destination.ts";
import { compress } from "../../../../logagent/sink/kafka/records/compress.ts";
import type { KafkaBatch } from "../../../../logagent/sink/kafka/records/kafka-batch.ts";
import { ZstdContexts } from "../../../../logagent/sink/kafka/records/zstd-contexts.ts";
import { SinkBed, within } from "./sink-bed.ts";

test("a zstd frame says how long it is unpacked", async () => {
  const frame = await compress(Buffer.alloc(1_000_000, "a line\n"), "zstd");
  // RFC 8878 §3.1.1.1: the top bits say that the length has four bytes. A window byte stands before it, unless bit 5 is set.
  const descriptor = frame.readUInt8(4);
  assert.equal(descriptor >> 6, 2);
  assert.equal(frame.readUInt32LE(descriptor & 0x20 ? 5 : 6), 1_000_000);
});

test("each delivery gets the compression of its entry, also within one partition", async (t) => {
  const { send } = KafkaDestination.prototype;
  const sent: string[] = [];
  t.mock.method(
    KafkaDestination.prototype,
    "send",
    function (this: KafkaDestination, ...args: Parameters<typeof send>) {
      sent.push((args[1] as KafkaBatch).compression);
      return send.apply(this, args);
    },
  );
  await using bed = await SinkBed.start({ compression: "gzip" });
  for (const compression of [undefined, "zstd", "none"] as const)
    await bed.sink.deliver(
      { ...bed.file.next("t", ["x".repeat(120)]), compression },
      { signal: within(20_000) },
    );
  await bed.flush();
  assert.deepEqual(sent, ["gzip", "zstd", "none"]);
});

test("ZstdContexts makes one frame with its length of each batch, wherever it ends in Node's buffer", async () => {
  const contexts = new ZstdContexts({ level: 1, chunkBytes: 64 });
  for (let round = 0; round < 100; round += 1) {
    const batches = Array.from({ length: 8 }, (_, at) =>
      Buffer.from(Array.from({ length: 8 * round + at + 1 }, (_, n) => n * n).join()),
    );
    assert.deepEqual(
      await Promise.all(batches.map((bytes) => contexts.compress(bytes))),
      batches.map((bytes) => contexts.compressNow(bytes)),
    );
  }
});
