import assert from "node:assert/strict";
import { test } from "node:test";
import { encodeHeaders } from "../../../../store/http2/hpack-encoder.ts";
import { HTTP2_LIMITS as LIMITS } from "../../../../store/http2/http2-limits.ts";
import { ERROR, FLAG, FRAME, SETTING } from "../../../../store/http2/protocol.ts";
import { GRPC_CODE } from "../../../../store/proto/errors.ts";
import { UNREAD_BYTES_MAX } from "../../../../store/server/transport/grpc/call.ts";
import {
  block,
  bodyOf,
  cancel,
  frame,
  grow,
  message,
  open,
  PING,
  repeated,
  request,
  resetsOf,
  setting,
  uint32,
} from "./client-frames.ts";
import { connectionFixture, ECHO, ECHOES, NEVER_READS, SIZED } from "./connection-fixture.ts";

const TEXT = Buffer.from("some text");
const FULL = message(Buffer.alloc(16_384 - 5));
const FRAMES_PER_WINDOW = LIMITS.streamWindowBytes / FULL.length;
const CALM = { code: ERROR.enhanceYourCalm };
const windows = (bytes: number) => setting(SETTING.initialWindowSize, bytes);
const fill = (id: number, frames: number) => repeated(frames, () => frame(FRAME.data, 0, id, FULL));

test("Connection coalesces the responses of an event loop iteration into one write", async () => {
  const { send, writes } = connectionFixture();
  const frames = await send(repeated(100, (id) => request(id, ECHO, uint32(id))));
  assert.equal(writes.length, 1);
  for (let id = 1; id < 200; id += 2) assert.deepEqual(bodyOf(frames, id), message(uint32(id)));
});

test("Connection lets a small response overtake a large one, and limits the size of each write", async () => {
  const { send, writes } = connectionFixture();
  const frames = await send(windows(1e7), grow(0, 1e7), request(1, SIZED, uint32(2e6)), request(3, ECHO));
  assert.equal(frames.filter(({ type }) => type === FRAME.data)[1]?.id, 3);
  assert.equal(bodyOf(frames, 1).length, 2e6 + 5);
  assert.ok(writes.every(({ length }) => length < LIMITS.writeBytes + 17_000));
});

test("Connection blocks a stream with a negative window, and serves the others", async () => {
  const { send } = connectionFixture();
  assert.equal(bodyOf(await send(windows(100), request(1, SIZED, uint32(500))), 1).length, 100);
  const frames = await send(windows(20), grow(1, 80), request(3, ECHO, TEXT));
  assert.deepEqual([bodyOf(frames, 1).length, bodyOf(frames, 3)], [0, message(TEXT)]);
  assert.equal(bodyOf(await send(grow(1, 1)), 1).length, 1);
});

test("Connection sends a status even if its window is exhausted", async () => {
  const { send } = connectionFixture();
  await send(request(1, SIZED, uint32(1e6)));
  const frames = await send(request(3, block("/nothing")));
  assert.deepEqual(
    frames.map(({ id, flags }) => [id, flags]),
    [[3, FLAG.endStream | FLAG.endHeaders]],
  );
});

test("Connection resets an open request after its trailers, and ignores frames that cross the reset (grpc-go#834)", async () => {
  const { send } = connectionFixture();
  const frames = await send(open(1, block("/nothing")));
  assert.deepEqual(
    frames.map(({ type }) => type),
    [FRAME.headers, FRAME.reset],
  );
  assert.deepEqual(resetsOf(frames), [[1, ERROR.none]]);
  const bytes = LIMITS.connectionWindowBytes / 2;
  assert.deepEqual(await send(fill(1, bytes / FULL.length), grow(1, 1), cancel(1)), [
    { type: FRAME.windowUpdate, flags: 0, id: 0, payload: uint32(bytes) },
  ]);
});

test("Connection frees a stream that is reset while its trailers wait (grpc-go#2610)", async () => {
  const { send } = connectionFixture({ streamsMax: 1 });
  await send(request(1, SIZED, uint32(1e6)));
  const frames = await send(grow(1, 100), cancel(1), grow(0, 100), request(3, ECHO, TEXT));
  assert.ok(frames.every(({ id }) => id === 3));
  assert.deepEqual(bodyOf(frames, 3), message(TEXT));
});

test("Connection updates the HPACK table for a refused stream", async () => {
  const { send } = connectionFixture({ streamsMax: 1 });
  const adding = Buffer.concat([ECHO, Buffer.from("4001610131", "hex")]);
  assert.deepEqual(resetsOf(await send(open(1, NEVER_READS), request(3, adding))), [
    [3, ERROR.refusedStream],
  ]);
  const using = Buffer.concat([ECHO, Buffer.from([0xbe])]);
  assert.deepEqual(bodyOf(await send(cancel(1), request(5, using, TEXT)), 5), message(TEXT));
});

test("Connection withholds window updates while a handler does not read, and resets a stream that overruns", async () => {
  const { send, handled } = connectionFixture();
  assert.ok((await send(open(1, NEVER_READS), fill(1, FRAMES_PER_WINDOW))).every(({ id }) => id === 0));
  assert.deepEqual(resetsOf(await send(fill(1, 1))), [[1, ERROR.flowControl]]);
  assert.deepEqual(handled, [GRPC_CODE.canceled]);
});

test("Connection replenishes a stream's window only when the client reads its responses", async () => {
  const { send } = connectionFixture();
  const held = await send(windows(0), open(1, ECHOES), fill(1, FRAMES_PER_WINDOW));
  assert.ok(held.every(({ type, id }) => type !== FRAME.windowUpdate || id === 0));
  const frames = await send(grow(0, 1e6), grow(1, 1e6));
  assert.deepEqual(
    frames.find(({ type }) => type === FRAME.windowUpdate)?.payload,
    uint32(LIMITS.streamWindowBytes),
  );
});

test("Call is refused if its connection has too many unread bytes, and a reset frees them [slow]", async () => {
  const { send } = connectionFixture();
  const data = frame(FRAME.data, 0, 0, FULL);
  const isRefused = async (id: number) => {
    data.writeUInt32BE(id, 5);
    return resetsOf(await send(open(id, NEVER_READS), ...Array(FRAMES_PER_WINDOW).fill(data))).length > 0;
  };
  // This fixture's maximum message size is two windows.
  const count = UNREAD_BYTES_MAX / LIMITS.streamWindowBytes + 2;
  for (let id = 1; id < 2 * count; id += 2) assert.equal(await isRefused(id), false);
  assert.equal(await isRefused(2 * count + 1), true);
  await send(cancel(1));
  assert.equal(await isRefused(2 * count + 3), false);
});

test("Call drops a response that is still unsent at its deadline", async ({ mock }) => {
  mock.timers.enable({ apis: ["setTimeout"] });
  const { send } = connectionFixture();
  await send(windows(0), request(1, Buffer.concat([ECHO, encodeHeaders({ "grpc-timeout": "2S" })])));
  mock.timers.tick(1_999);
  assert.deepEqual(await send(), []);
  mock.timers.tick(1);
  assert.deepEqual(resetsOf(await send()), [[1, ERROR.cancel]]);
});

test("Call sets no timer for a deadline that would overflow setTimeout()", async ({ mock }) => {
  const timers = mock.method(globalThis, "setTimeout");
  const { send } = connectionFixture();
  const frames = await send(
    request(1, Buffer.concat([ECHO, encodeHeaders({ "grpc-timeout": "99999999H" })]), TEXT),
  );
  assert.deepEqual([bodyOf(frames, 1), timers.mock.callCount()], [message(TEXT), 0]);
});

test("Call rejects a request that ends in the middle of a message", async () => {
  for (const method of [ECHO, ECHOES]) {
    const { send, handled } = connectionFixture();
    const [response] = await send(open(1, method), frame(FRAME.data, FLAG.endStream, 1, FULL.subarray(0, 9)));
    assert.ok(response?.payload.includes(encodeHeaders({ "grpc-status": "13" })));
    assert.ok(!handled.includes(GRPC_CODE.ok));
  }
});

test("Connection refuses new streams from a stalled client with a large backlog, then closes", async () => {
  const { send, connection } = connectionFixture();
  await send(windows(0), request(1, SIZED, uint32(LIMITS.stalledBytes + 10)));
  connection.tick(LIMITS.stalledRefuseMs);
  assert.deepEqual(resetsOf(await send(request(3, ECHO))), [[3, ERROR.refusedStream]]);
  await send(grow(1, 1));
  assert.deepEqual(resetsOf(await send(request(5, ECHO))), []);
  connection.tick(LIMITS.stalledCloseMs - 1);
  assert.throws(() => connection.tick(1), CALM);
});

test("Connection refuses new streams from a client that trickles through an oversized backlog", async () => {
  const { send, connection } = connectionFixture();
  const count = LIMITS.connectionUnsentBytes / LIMITS.stalledBytes;
  await send(
    windows(0),
    repeated(count, (id) => request(id, SIZED, uint32(LIMITS.stalledBytes))),
  );
  connection.tick(1);
  await send(grow(1, 1));
  assert.deepEqual(resetsOf(await send(request(99, ECHO))), [[99, ERROR.refusedStream]]);
});

test("Connection closes if a client pings slowly and never reads", () => {
  const { connection } = connectionFixture();
  for (let sent = 0; sent < LIMITS.controlFrames; sent += 1) {
    connection.receive(PING);
    connection.tick(1_000);
  }
  assert.throws(() => connection.receive(PING), CALM);
});

test("Connection does not mistake one ping per response, or resets of old streams, for a flood [slow]", async () => {
  const { send, connection, handled } = connectionFixture();
  const count = LIMITS.wastedFrames + 1_000;
  await send(repeated(count, (id) => open(id, ECHOES)));
  connection.tick(1);
  await send(repeated(count, cancel));
  for (let sent = count; sent < 2 * count; sent += 1_000)
    await send(repeated(1_000, (id) => Buffer.concat([request(2 * sent + id, ECHO), PING])));
  assert.equal(handled.length, 2 * count);
});

test("Connection stays open if a client cancels as many new calls as the stream limit allows [slow]", async () => {
  const { send } = connectionFixture();
  await send(repeated(LIMITS.streams, (id) => Buffer.concat([open(id, NEVER_READS), cancel(id)])));
  const id = 2 * LIMITS.streams + 1;
  assert.deepEqual(bodyOf(await send(request(id, ECHO, TEXT)), id), message(TEXT));
});

test("Connection limits its receive window to one stream's, so that a burst cannot delay later calls for long", async () => {
  const { connection, send } = connectionFixture();
  connection.sendPreface();
  const frames = await send();
  const grown = frames.filter(({ type, id }) => type === FRAME.windowUpdate && id === 0);
  assert.deepEqual(
    grown.map(({ payload }) => payload.readUInt32BE() + 65_535),
    [LIMITS.streamWindowBytes],
  );
});

test("Connection pings an idle client, and closes only if it does not respond", async () => {
  const { send, connection } = connectionFixture({ keepalive: { intervalMs: 3_000, timeoutMs: 2_000 } });
  const after = async (seconds: number) => {
    for (let second = 0; second < seconds; second += 1) connection.tick(1_000);
    return (await send()).map(({ type }) => type);
  };
  assert.deepEqual(await after(3), []);
  assert.deepEqual(await after(1), [FRAME.ping]);
  await send(frame(FRAME.ping, FLAG.ack, 0, Buffer.alloc(8)));
  assert.deepEqual(await after(5), [FRAME.ping]);
  await assert.rejects(after(1), /did not respond to a ping/);
});

test("Connection closes if the client never finishes its preface", () => {
  const { connection } = connectionFixture({}, Buffer.from("PRI"));
  connection.tick(LIMITS.handshakeMs - 1);
  assert.throws(() => connection.tick(1), /sent no SETTINGS frame/);
});

test("Connection.drain() finishes a response, and never runs a call that crosses the GOAWAY (grpc-go#1387)", async () => {
  const { send, connection, handled } = connectionFixture();
  await send(windows(0), request(1, ECHO, TEXT));
  connection.drain();
  const frames = await send(request(3, ECHO));
  assert.deepEqual(frames[0], {
    type: FRAME.goAway,
    flags: 0,
    id: 0,
    payload: Buffer.concat([uint32(1), uint32(0)]),
  });
  assert.deepEqual([resetsOf(frames), connection.isOver], [[[3, ERROR.refusedStream]], false]);
  assert.deepEqual(bodyOf(await send(grow(1, 100)), 1), message(TEXT));
  assert.deepEqual([handled, connection.isOver], [[GRPC_CODE.ok], true]);
});

test("Connection defers the ack of a ping that follows a response to its next write, and acks other pings at once", async () => {
  const { send } = connectionFixture();
  const acks = async (bytes: Buffer) => (await send(bytes)).filter(({ type }) => type === FRAME.ping).length;
  const seen: number[] = [];
  for (const bytes of [PING, request(1, ECHO), PING, request(3, ECHO), PING, PING])
    seen.push(await acks(bytes));
  assert.deepEqual(seen, [1, 0, 0, 1, 0, 2]);
});
