import assert from "node:assert/strict";
import { test } from "node:test";
import { setImmediate as nextTurn } from "node:timers/promises";
import { CODECS, CodecContexts } from "../../../kafka/compression/codecs.ts";
import {
  compress,
  decompress,
  reusingDecompressor,
  SYNC_BATCHES_MAX,
  withCompressed,
} from "../../../kafka/compression/compress.ts";
import { InlineZstd } from "../../../kafka/compression/inline-zstd.ts";
import { KafkaDestination } from "../../../logagent/outputs/kafka/kafka-destination.ts";
import { KafkaBatch } from "../../../logagent/outputs/kafka/records/kafka-batch.ts";
import { seededBytes } from "../../support/seed.ts";
import { SinkFixture, within } from "../logagent/outputs/kafka/sink-fixture.ts";

const randomBytes = seededBytes();

test("a zstd frame includes its uncompressed size", async () => {
  const frame = await compress(Buffer.alloc(1_000_000, "a line\n"), "zstd");
  // RFC 8878 §3.1.1.1: the top two bits select a 4-byte size. A window byte precedes it unless bit 5 is set.
  const descriptor = frame.readUInt8(4);
  assert.equal(descriptor >> 6, 2);
  assert.equal(frame.readUInt32LE(descriptor & 0x20 ? 5 : 6), 1_000_000);
});

test("each delivery uses the compression of its entry, even within one partition", async (t) => {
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
  await using fixture = await SinkFixture.start({ compression: "gzip" });
  for (const compression of [undefined, "zstd", "none"] as const)
    await fixture.sink.deliver(
      { ...fixture.file.next("t", ["x".repeat(120)]), compression },
      { signal: within(20_000) },
    );
  await fixture.flush();
  assert.deepEqual(sent, ["gzip", "zstd", "none"]);
});

for (const name of ["gzip", "zstd"] as const) {
  test(`CodecContexts makes a self-contained ${name} frame of each batch, regardless of size and earlier batches [slow]`, async () => {
    const contexts = new CodecContexts(CODECS[name], { inputBytesMax: 2000 });
    for (let round = 0; round < 100; round += 1) {
      const batches = Array.from({ length: 8 }, (_, at) =>
        Buffer.from(Array.from({ length: 8 * round + at + 1 }, (_, n) => n * n).join()),
      );
      const all = await Promise.all(
        batches.map((bytes) => contexts.compress(bytes, (compressed) => Buffer.from(compressed))),
      );
      assert.deepEqual(await Promise.all(all.map((compressed) => decompress(compressed, name))), batches);
      if (name === "zstd")
        assert.deepEqual(
          all,
          batches.map((bytes) => CODECS.zstd.compressSync(bytes)),
        );
    }
  });

  test(`compress() handles input that ${name} expands [slow]`, async () => {
    for (const length of [1, 40_000, 100_000, 1 << 20, 1 << 20, (1 << 20) + 1, 5_000_000]) {
      const bytes = randomBytes(length);
      assert.ok(bytes.equals(await decompress(await compress(bytes, name), name)), `${length} bytes`);
    }
  });

  test(`CodecContexts reuses one output buffer for ${name}`, async () => {
    const contexts = new CodecContexts(CODECS[name], { inputBytesMax: 200_000 });
    const used = new Set();
    for (let round = 0; round < 5; round += 1)
      await contexts.compress(randomBytes(200_000), ({ buffer }) => used.add(buffer));
    assert.equal(used.size, 1);
  });
}

for (const name of ["lz4", "snappy"] as const)
  test(`decompress() reverses compress() for ${name}`, async () => {
    for (const length of [1, 40_000, 100_000, 5_000_000])
      for (const bytes of [randomBytes(length), Buffer.alloc(length, "a line\n")])
        assert.ok(bytes.equals(await decompress(await compress(bytes, name), name)), `${length} bytes`);
  });

for (const name of ["gzip", "zstd"] as const)
  test(`sink.compressionLevel makes ${name} batches smaller`, async () => {
    // Long lines, because the offset deltas of short records compress equally badly at any level.
    const lines = Array.from({ length: 200 }, (_, line) =>
      Array.from({ length: 100 }, (_, n) => `item${(line * n * n) % 211}`).join(" "),
    );
    const sentBytes = async (compressionLevel: number | undefined) => {
      const sizes: number[] = [];
      const observer = {
        onError: () => assert.fail(),
        onRequest: ({ bytes }: { bytes: number }) => void sizes.push(bytes),
      };
      await using fixture = await SinkFixture.start(
        { compression: name, compressionLevel },
        { deps: { observer } },
      );
      fixture.cluster.maxMessageBytes = 1_000_000;
      await fixture.sink.deliver(fixture.file.next("t", lines, { headers: false }), {
        signal: within(20_000),
      });
      await fixture.flush();
      assert.deepEqual(fixture.cluster.log("t").lines, lines);
      return sizes.reduce((a, b) => a + b);
    };
    const [high, low] = [await sentBytes(9), await sentBytes(undefined)];
    assert.ok(high < 0.95 * low, `${high} bytes at level 9, and ${low} by default`);
  });

test("a partition accepts no more lines while 2 MiB wait for the codec, and resumes afterwards", async (t) => {
  const codec = Promise.withResolvers<void>();
  const { prepare } = KafkaBatch.prototype;
  t.mock.method(KafkaBatch.prototype, "prepare", function (this: KafkaBatch) {
    return codec.promise.then(() => prepare.call(this));
  });
  await using fixture = await SinkFixture.start({ compression: "zstd" });
  fixture.cluster.maxMessageBytes = 1_000_000;
  await fixture.deliver(35, "x".repeat(100_000));
  const next = fixture.deliver(1);
  assert.equal(await Promise.race([next, nextTurn("waits")]), "waits");
  codec.resolve();
  await next;
  await fixture.flush();
  fixture.assertExactlyOnce();
});

for (const [bytes, batches] of [
  [96 * 1024, SYNC_BATCHES_MAX],
  [1000, 4 * SYNC_BATCHES_MAX],
] as const)
  test(`compress() handles only ${batches} batches of ${bytes} bytes per event loop turn on the main thread`, async (t) => {
    const { mock } = t.mock.method(CODECS.gzip, "compressSync");
    for (const turn of [1, 2]) {
      await nextTurn();
      await Promise.all(Array.from({ length: 50 }, () => compress(Buffer.alloc(bytes), "gzip")));
      assert.equal(mock.callCount(), turn * batches);
    }
  });

test("reusingDecompressor() reads batches of any size, and rejects a truncated one", async () => {
  const read = reusingDecompressor();
  for (const name of ["gzip", "zstd"] as const) {
    for (const size of [100, 3_000_000, 5_000]) {
      const bytes = Buffer.alloc(size, `${name} ${size}`);
      assert.ok((await read(await compress(bytes, name), name)).equals(bytes));
    }
    await assert.rejects(read((await compress(Buffer.alloc(5_000, "abc"), name)).subarray(0, -6), name));
  }
});

test("InlineZstd makes the same frames as the public API, in one reused buffer", () => {
  const zstd = new InlineZstd({ inputBytesMax: 1 << 20 });
  const used = new Set();
  for (const length of [1 << 20, 1, 131_072, 500_000])
    for (const bytes of [randomBytes(length), Buffer.alloc(length, "a line\n")]) {
      const frame = zstd.compress(bytes);
      assert.ok(frame.equals(CODECS.zstd.compressSync(bytes)), `${length} bytes`);
      used.add(frame.buffer);
    }
  assert.equal(used.size, 1);
});

test("small zstd batches share one output buffer", async () => {
  await nextTurn();
  const outputOf = (bytes: Buffer) => withCompressed(bytes, { name: "zstd" }, ({ buffer }) => buffer);
  assert.equal(await outputOf(randomBytes(50_000)), await outputOf(randomBytes(20_000)));
});

test("InlineZstd recovers from an output that exceeds its buffer", async () => {
  const zstd = new InlineZstd({ inputBytesMax: 1000 });
  for (const bytes of [randomBytes(5000), randomBytes(500)])
    assert.deepEqual(await decompress(zstd.compress(bytes), "zstd"), bytes);
});

test("a large zstd batch stays on the main thread only after a repetitive one, and at the default level", async () => {
  const [repetitive, random] = [Buffer.alloc(1 << 20, "a line\n"), randomBytes(1 << 20)];
  const isInline = async (bytes: Buffer, level?: number) => {
    await nextTurn();
    let hasReturned = false;
    const result = withCompressed(bytes, { name: "zstd", level }, () => !hasReturned);
    hasReturned = true;
    return await result;
  };
  await isInline(random);
  assert.equal(await isInline(repetitive), false);
  assert.equal(await isInline(repetitive), true);
  assert.equal(await isInline(repetitive, 9), false);
  assert.equal(await isInline(random), true);
  assert.equal(await isInline(random), false);
});
