import assert from "node:assert/strict";
import { test } from "node:test";
import { HpackDecoder } from "../../../store/http2/hpack-decoder.ts";
import { encodeHeaders } from "../../../store/http2/hpack-encoder.ts";
import { HTTP2_LIMITS } from "../../../store/http2/http2-limits.ts";
import { ConnectionError } from "../../../store/http2/protocol.ts";
import { connectionFixture, ECHO, ECHOES, NEVER_READS } from "../../unit/store/http2/connection-fixture.ts";
import { fuzz, mutated, randomBytes } from "./fuzz.ts";
import { randomFrames } from "./random-frames.ts";
import { below, pick } from "./seeds.ts";

const GET = encodeHeaders({ ":method": "GET", ":scheme": "http", ":path": "/health" });
/** The requests of RFC 7541 C.4 (Huffman coding, dynamic table), then a block with two table size updates. */
const BLOCKS = [
  "828684418cf1e3c2e5f23a6ba0ab90f4ff",
  "828684be5886a8eb10649cbf",
  "828785bf408825a849e95ba97d7f8925a849e95bb8e8b4bf",
  "203fe11f828684",
].map((hex) => Buffer.from(hex, "hex"));

test("Connection handles arbitrary frames in arbitrary chunks, or fails with a descriptive protocol error", (report) =>
  fuzz({ count: 1_000, expected: ["served", "ended"], report }, async (random, seed) => {
    const { send, connection, lines, writes } = connectionFixture();
    const frames = randomFrames(random, [ECHO, ECHOES, NEVER_READS, GET, BLOCKS[0] as Buffer]);
    const bytes = seed % 2 === 0 ? frames : mutated(frames, random);
    let failure: ConnectionError | undefined;
    try {
      for (let at = 0, end = 0; at < bytes.length; at = end) {
        end = at + 1 + below(random, pick(random, [20, 2_000]));
        await send(Buffer.from(bytes.subarray(at, end)));
        connection.tick(below(random, 100));
      }
    } catch (error) {
      if (!(error instanceof ConnectionError) || error.message === "") throw error;
      failure = error;
    }
    connection.close(failure);
    await send();
    assert.deepEqual(lines, []);
    assert.ok(Buffer.concat(writes).length < 1_000 + 20 * bytes.length, "the answers are in proportion");
    return failure === undefined ? "served" : "ended";
  }));

test("HpackDecoder decodes arbitrary blocks within its size limit and input bounds, or throws ConnectionError", (report) =>
  fuzz({ count: 4_000, expected: ["read", "refused"], report }, (random) => {
    // The decoders get different padding around each block, so an out-of-bounds read would make them differ.
    const decoders = [0x00, 0xff].map((filler) => ({
      decoder: new HpackDecoder(),
      around: Buffer.alloc(8, filler),
    }));
    for (const block of [...BLOCKS, ECHO]) {
      const changed = random.next() < 0.1 ? randomBytes(random, below(random, 30)) : mutated(block, random);
      const input = random.next() < 0.7 ? block : changed;
      const [first, second] = decoders.map(({ decoder, around }) => {
        try {
          return decoder.decode({
            bytes: Buffer.concat([around, input, around]),
            start: 8,
            end: 8 + input.length,
          });
        } catch (error) {
          if (error instanceof ConnectionError) return error.message;
          throw error;
        }
      });
      assert.deepEqual(first, second);
      if (typeof first === "string") return "refused";
      if (first?.kind === "request") assert.ok([...first.headers].join().length <= HTTP2_LIMITS.headerBytes);
    }
    return "read";
  }));
