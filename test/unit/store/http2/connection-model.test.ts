import assert from "node:assert/strict";
import { test } from "node:test";
import * as fc from "fast-check";
import {
  ConnectionError,
  DEFAULT_WINDOW_BYTES,
  FLAG,
  FRAME,
  NO_BYTES,
  SETTING,
} from "../../../../store/http2/protocol.ts";
import {
  bodyOf,
  cancel,
  frame,
  grow,
  HELLO,
  message,
  open,
  PING,
  request,
  type SeenFrame,
  setting,
} from "./client-frames.ts";
import { connectionFixture, ECHO, ECHOES } from "./connection-fixture.ts";

const size = (max: number) => fc.oneof(fc.integer({ min: 1, max: 12 }), fc.integer({ min: 1, max }));
/** The last size is large, to keep the number of steps small. */
const sizes = (max: number) => fc.array(size(max)).map((list) => [...list, max]);

function cut(bytes: Buffer, lengths: readonly number[]): Buffer[] {
  const parts: Buffer[] = [];
  for (let at = 0; at < bytes.length; at += parts.at(-1)!.length)
    parts.push(bytes.subarray(at, at + lengths[parts.length % lengths.length]!));
  return parts;
}

test("Connection echoes every byte within its flow control windows, for any frame, chunk and window sizes [slow]", async () => {
  const cases = fc.record({
    streams: fc.array(fc.array(size(40_000), { maxLength: 5 }), { minLength: 1, maxLength: 4 }),
    frames: sizes(16_384),
    chunks: sizes(30_000),
    grants: sizes(30_000),
  });
  await fc.assert(
    fc.property(cases, async ({ streams, frames, chunks, grants }) => {
      const { send } = connectionFixture({}, NO_BYTES);
      const calls = streams.map((lengths, index) => ({
        id: 2 * index + 1,
        body: Buffer.concat(
          lengths.map((length) => message(Buffer.alloc(length - 1, `${index}:${length},`))),
        ),
      }));
      const input = calls.flatMap(({ id, body }) => [
        open(id, ECHOES),
        ...cut(body, frames).map((part) => frame(FRAME.data, 0, id, part)),
        frame(FRAME.data, FLAG.endStream, id),
      ]);
      const seen: SeenFrame[] = [];
      for (const chunk of cut(
        Buffer.concat([HELLO, setting(SETTING.initialWindowSize, 0), ...input]),
        chunks,
      ))
        seen.push(...(await send(chunk)));
      const total = calls.reduce((sum, { body }) => sum + body.length, 0);
      const sent = (frames: SeenFrame[]) =>
        frames.reduce((sum, { type, payload }) => sum + (type === FRAME.data ? payload.length : 0), 0);
      for (let step = 0, granted = 0; granted < total; step += 1) {
        const bytes = grants[step % grants.length]!;
        granted += bytes;
        seen.push(
          ...(await send(...calls.map(({ id }) => grow(id, bytes)))),
          ...(await send(grow(0, bytes))),
        );
        const allowed = calls.reduce((sum, { body }) => sum + Math.min(body.length, granted), 0);
        assert.equal(sent(seen), Math.min(allowed, granted + DEFAULT_WINDOW_BYTES));
        for (const call of calls) assert.ok(sent(seen.filter(({ id }) => id === call.id)) <= granted);
      }
      for (const call of calls) {
        assert.ok(bodyOf(seen, call.id).equals(call.body));
        assert.equal(seen.findLast(({ id }) => id === call.id)?.flags, FLAG.endStream | FLAG.endHeaders);
      }
    }),
  );
});

test("Connection throws only protocol errors on corrupted input [slow]", async () => {
  const good = Buffer.concat([
    setting(SETTING.initialWindowSize, 3),
    request(1, ECHO, PING),
    frame(FRAME.headers, 0, 3, ECHOES),
    frame(FRAME.continuation, FLAG.endHeaders, 3, Buffer.from("5886a8eb10649cbfbe", "hex")),
    frame(FRAME.data, 0, 3, message(PING)),
    grow(3, 9),
    PING,
    cancel(1),
  ]);
  const damage = fc.array(fc.tuple(fc.nat(good.length - 1), fc.oneof(fc.nat(9), fc.nat(255))), {
    minLength: 1,
    maxLength: 3,
  });
  await fc.assert(
    fc.property(damage, async (changes) => {
      const { send, connection, lines } = connectionFixture();
      const bytes = Buffer.from(good);
      for (const [at, value] of changes) bytes[at] = value;
      await send(bytes).catch((error) => assert.ok(error instanceof ConnectionError, error));
      connection.close();
      await send();
      assert.deepEqual(lines, []);
    }),
    { numRuns: 1_000 },
  );
});
