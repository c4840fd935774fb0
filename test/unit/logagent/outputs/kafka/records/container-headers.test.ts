import assert from "node:assert/strict";
import { createRequire } from "node:module";
import { suite, test } from "node:test";
import * as fc from "fast-check";
import { NO_PRODUCER } from "../../../../../../kafka/records/batch-header.ts";
import { RecordBuffers } from "../../../../../../logagent/outputs/batching/record-buffers.ts";
import {
  HeaderTemplates,
  newKafkaBatch,
} from "../../../../../../logagent/outputs/kafka/records/kafka-batch.ts";
import { MessageBatch } from "../../../../../../logagent/outputs/kafkajs/message-batch.ts";
import {
  type LineSpans,
  type PartMark,
  STREAM_NAMES,
} from "../../../../../../logagent/pipeline/framing/types.ts";
import { RecordedFile } from "../../recorded-file.ts";

const require = createRequire(import.meta.url);
/** kafkajs's decoder, which shares no code with our encoder. */
const decodeBatch: (decoder: object) => Promise<{
  readonly records: readonly { readonly headers: Readonly<Record<string, Buffer>> }[];
}> = require("kafkajs/src/protocol/recordBatch/v0/decoder");
const Decoder: new (bytes: Buffer) => object = require("kafkajs/src/protocol/decoder");

interface Stamped {
  readonly stream: number;
  readonly time: string;
  readonly part: string | undefined;
}

const times = ["2030-01-02T03:04:05Z", "2030-01-02T03:04:05.1Z", "2030-01-02T03:04:05.123456789+05:30"];
const stamped: fc.Arbitrary<Stamped> = fc.record({
  stream: fc.constantFrom(1, 2),
  time: fc.constantFrom(...times),
  part: fc.constantFrom(undefined, undefined, "2", "3/3"),
});
const plain = fc.constantFrom<Stamped>(
  { stream: 0, time: "", part: undefined },
  { stream: 0, time: "", part: "1" },
);

function spansOf(records: readonly Stamped[], base: number): LineSpans {
  const bytes = Buffer.from(records.map(({ time }) => `${time}v`).join(""));
  const timeStarts = new Uint32Array(records.length);
  records.forEach(({ time }, i) => {
    timeStarts[i + 1] = timeStarts[i]! + time.length + 1;
  });
  const starts = timeStarts.map((start, i) => start + (records[i] as Stamped).time.length);
  const parts: PartMark[] = records.flatMap(({ part }, record) =>
    part === undefined
      ? []
      : [{ record, part: Number.parseInt(part, 10), isLast: part.includes("/"), of: "line" }],
  );
  return {
    bytes,
    base,
    count: records.length,
    starts,
    ends: starts.map((start) => start + 1),
    positions: timeStarts,
    stamps: {
      bytes,
      streams: Uint8Array.from(records, ({ stream }) => stream),
      timeStarts,
      timeLengths: Uint8Array.from(records, ({ time }) => time.length),
    },
    from: base,
    to: base + bytes.length,
    ...(parts.length === 0 ? {} : { parts }),
  };
}

suite("headers of container log records", () => {
  const base = fc.constantFrom(0, 95, 999_999_990, 2 ** 40);
  const custom = fc.constantFrom(undefined, { env: "prød", empty: "" }, { long: "x".repeat(1024) });
  const records = fc.array(fc.oneof({ weight: 4, arbitrary: stamped }, { weight: 1, arbitrary: plain }), {
    minLength: 1,
    maxLength: 20,
  });
  const expected = (file: RecordedFile, spans: LineSpans, all: readonly Stamped[], headers: boolean) =>
    all.map(({ stream, time, part }, i) => ({
      ...(headers ? { ip: file.ip, path: file.path } : {}),
      ...(part === undefined ? {} : { part }),
      ...(headers && time !== "" ? { stream: STREAM_NAMES[stream], time } : {}),
      ...(headers ? { pos: `${file.id}:${spans.base + (spans.positions as Uint32Array)[i]!}` } : {}),
    }));

  test("KafkaBatch.append() writes the stream and the runtime's timestamp, for any batch size", async () => {
    const templates = new HeaderTemplates();
    const property = fc.property(
      records,
      base,
      fc.boolean(),
      fc.integer({ min: 200, max: 3000 }),
      custom,
      async (all, from, headers, recordsBytesMax, customHeaders) => {
        const file = new RecordedFile("s");
        const spans = spansOf(all, from);
        const delivery = { topic: "t", file, spans, readAtMs: 5, headers, customHeaders };
        const lineOverheadBytes = templates.lineOverheadBytes(delivery);
        const found: object[] = [];
        for (let next = 0; next < all.length;) {
          const batch = newKafkaBatch(
            { compression: "none", templates },
            { recordsBytesMax, buffers: new RecordBuffers() },
          );
          next = batch.append(delivery, { first: next, lineOverheadBytes });
          await batch.prepare();
          assert.ok(batch.ledger.chargedBytes >= batch.recordsBytes);
          const decoded = await decodeBatch(new Decoder(Buffer.concat([...batch.seal(NO_PRODUCER)])));
          for (const record of decoded.records) {
            found.push(
              Object.fromEntries(
                Object.entries(record.headers).map(([name, value]) => [name, value.toString()]),
              ),
            );
          }
        }
        assert.deepEqual(
          found,
          expected(file, spans, all, headers).map((one) => ({ ...one, ...customHeaders })),
        );
      },
    );
    await fc.assert(property, { numRuns: 500 });
  });

  test("MessageBatch.append() sets the same headers", async () => {
    const property = fc.property(records, base, fc.boolean(), (all, from, headers) => {
      const file = new RecordedFile("s");
      const spans = spansOf(all, from);
      const batch = new MessageBatch(100_000);
      batch.append({ topic: "t", file, spans, readAtMs: 5, headers }, { first: 0, lineOverheadBytes: 0 });
      assert.deepEqual(
        batch.messages.map((message) => message.headers ?? {}),
        expected(file, spans, all, headers),
      );
    });
    await fc.assert(property, { numRuns: 300 });
  });
});
