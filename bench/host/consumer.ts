// A minimal Kafka consumer for a single broker, which shares no code with the agent. It only searches each batch for line
// numbers, because a client library that decodes every record would cost more CPU than the shippers being measured.
// See https://kafka.apache.org/protocol#The_Messages_Fetch and https://kafka.apache.org/documentation/#recordbatch.
import assert from "node:assert/strict";
import { connect, type Socket } from "node:net";
import { gunzipSync, zstdDecompressSync } from "node:zlib";
import { NUMBER_PREFIX } from "./lines.ts";
import { PARTITIONS } from "./loads.ts";
import { nowMs } from "./writer.ts";

const FETCH = 1;
/** The first version that may return zstd. */
const FETCH_VERSION = 10;
const WAIT_MS_MAX = 5000;
const FETCH_BYTES_MAX = 16 * 1024 * 1024;
/** Byte positions in a record batch. */
const BATCH = { length: 8, afterLength: 12, attributes: 21, lastOffsetDelta: 23, records: 61 } as const;
const CODEC = { mask: 7, none: 0, gzip: 1, zstd: 4 } as const;
const DECOMPRESS = { gzip: gunzipSync, zstd: zstdDecompressSync };
const NUMBER = new RegExp(`${NUMBER_PREFIX}(\\d+)`, "g");

/** Reads a topic from its start, and records when each line arrives. */
export class Consumer implements Disposable {
  /** The number of different lines so far. */
  delivered = 0;
  duplicates = 0;
  batches = 0;
  /** The size of the batches, which is what the broker stores. */
  bytes = 0;
  /** The uncompressed records of the first batch. */
  firstBatch: string | undefined;
  readonly #writtenAtMs: Float64Array;
  /** By line number. It is NaN until the line arrives. */
  readonly #latenciesMs: Float32Array;
  readonly #offsets = new BigInt64Array(PARTITIONS);
  #socket: Socket | undefined;
  readonly #compression: keyof typeof DECOMPRESS;

  constructor(writtenAtMs: Float64Array, compression: keyof typeof DECOMPRESS = "zstd") {
    this.#compression = compression;
    this.#writtenAtMs = writtenAtMs;
    this.#latenciesMs = new Float32Array(writtenAtMs.length).fill(Number.NaN);
  }

  /** Fetches until it is disposed. An error ends the process, because no result would be valid. */
  start(broker: string, topic: string): void {
    const { hostname, port } = new URL(`kafka://${broker}`);
    const socket = connect({ host: hostname, port: Number(port), noDelay: true });
    this.#socket = socket;
    let chunks: Buffer[] = [];
    let received = 0;
    socket.write(fetchRequest(topic, this.#offsets));
    socket.on("end", () => assert.fail(`The broker closed the connection of the consumer of ${topic}`));
    socket.on("data", (chunk: Buffer) => {
      chunks.push(chunk);
      received += chunk.length;
      if (received < 4 || received < 4 + Buffer.concat(chunks, 4).readInt32BE()) return;
      this.#readResponse(Buffer.concat(chunks), topic);
      chunks = [];
      received = 0;
      socket.write(fetchRequest(topic, this.#offsets));
    });
  }

  /** Returns the sorted latencies of the lines from `first` up to `end` that have arrived. */
  latenciesMs(first: number, end: number): Float32Array {
    return this.#latenciesMs
      .subarray(first, end)
      .filter((ms) => !Number.isNaN(ms))
      .sort();
  }

  [Symbol.dispose](): void {
    this.#socket?.destroy();
  }

  #readResponse(response: Buffer, topic: string): void {
    const arrivedMs = nowMs();
    // After the size, correlation ID and throttle time.
    assert.equal(response.readInt16BE(12), 0, `The error code of a fetch from ${topic}`);
    // After the error code, session ID, topic count, topic name and partition count.
    for (let at = 24 + topic.length + 4; at < response.length;) {
      const partition = response.readInt32BE(at);
      assert.equal(response.readInt16BE(at + 4), 0, `The error code of a fetch from ${topic}-${partition}`);
      // After three offsets and the list of aborted transactions, which is null.
      const start = at + 38;
      at = start + Math.max(0, response.readInt32BE(start - 4));
      this.#readBatches(partition, response.subarray(start, at), arrivedMs);
    }
  }

  #readBatches(partition: number, batches: Buffer, arrivedMs: number): void {
    for (let rest = batches; rest.length >= BATCH.records;) {
      const size = BATCH.afterLength + rest.readInt32BE(BATCH.length);
      // The broker truncates the last batch at the fetch size.
      if (size > rest.length) return;
      const codec = rest.readInt16BE(BATCH.attributes) & CODEC.mask;
      // librdkafka sends a batch uncompressed if that is smaller.
      assert.ok(
        codec === CODEC[this.#compression] || codec === CODEC.none,
        `Expected ${this.#compression}, but a batch has codec ${codec}`,
      );
      const records = rest.subarray(BATCH.records, size);
      const text = (codec === CODEC.none ? records : DECOMPRESS[this.#compression](records)).toString(
        "latin1",
      );
      for (const [, digits] of text.matchAll(NUMBER)) this.#count(Number(digits), arrivedMs);
      this.firstBatch ??= text;
      this.batches += 1;
      this.bytes += size;
      this.#offsets[partition] = rest.readBigInt64BE() + BigInt(rest.readInt32BE(BATCH.lastOffsetDelta) + 1);
      rest = rest.subarray(size);
    }
  }

  #count(line: number, arrivedMs: number): void {
    const writtenMs = this.#writtenAtMs[line];
    assert.ok(writtenMs, `Line ${line} has arrived, but was not written`);
    if (Number.isNaN(this.#latenciesMs[line])) {
      this.#latenciesMs[line] = arrivedMs - writtenMs;
      this.delivered += 1;
    } else this.duplicates += 1;
  }
}

function fetchRequest(topic: string, offsets: BigInt64Array): Buffer {
  const request = Buffer.alloc(64 + topic.length + 28 * offsets.length);
  let at = 4;
  const int = (bytes: 1 | 2 | 4, value: number) => {
    at = request.writeIntBE(value, at, bytes);
  };
  const int64 = (value: bigint) => {
    at = request.writeBigInt64BE(value, at);
  };
  int(2, FETCH);
  int(2, FETCH_VERSION);
  int(4, 0); // correlation_id
  int(2, 0); // client_id: empty
  int(4, -1); // replica_id: a consumer
  int(4, WAIT_MS_MAX);
  int(4, 1); // min_bytes
  int(4, FETCH_BYTES_MAX);
  int(1, 0); // isolation_level: read_uncommitted
  int(4, 0); // session_id
  int(4, -1); // session_epoch: no session
  int(4, 1); // topics
  int(2, topic.length);
  at += request.write(topic, at);
  int(4, offsets.length);
  for (const [partition, offset] of offsets.entries()) {
    int(4, partition);
    int(4, -1); // current_leader_epoch: unknown
    int64(offset);
    int64(-1n); // log_start_offset: only for followers
    int(4, FETCH_BYTES_MAX);
  }
  int(4, 0); // forgotten_topics_data
  request.writeInt32BE(at - 4);
  return request.subarray(0, at);
}
