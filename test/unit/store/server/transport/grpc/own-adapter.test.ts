import assert from "node:assert/strict";
import { once } from "node:events";
import { connect as connectHttp2 } from "node:http2";
import { connect } from "node:net";
import { test } from "node:test";
import { HTTP2_LIMITS } from "../../../../../../store/http2/http2-limits.ts";
import { ERROR, FRAME, SETTING } from "../../../../../../store/http2/protocol.ts";
import type { Handler } from "../../../../../../store/server/rpc/service.ts";
import { OwnAdapter } from "../../../../../../store/server/transport/grpc/own-adapter.ts";
import { eventually } from "../../../../../support/process.ts";
import {
  block,
  cancel,
  frame,
  framesOf,
  grow,
  HELLO,
  open,
  PING,
  repeated,
  setting,
} from "../../../http2/client-frames.ts";
import { HANDLERS, NEVER_READS } from "../../../http2/connection-fixture.ts";
import { MIB, unary, withAdapterOf } from "../adapter-fixture.ts";

const COUNT = 2 * HTTP2_LIMITS.wastedFrames;
const RESETS_MAX = HTTP2_LIMITS.wastedFrames / HTTP2_LIMITS.wastedFramesPerReset;
const FLOODS: Readonly<Record<string, () => Buffer[]>> = {
  "rapid resets": () => [
    repeated(RESETS_MAX + COUNT, (id) => Buffer.concat([open(id, NEVER_READS), cancel(id)])),
  ],
  "provoked resets": () => [repeated(COUNT, (id) => Buffer.concat([open(id, NEVER_READS), grow(id, 0)]))],
  PING: () => [repeated(COUNT, () => PING)],
  SETTINGS: () => [repeated(COUNT, (id) => setting(SETTING.initialWindowSize, id))],
  "empty DATA": () => [open(1, NEVER_READS), repeated(COUNT, () => frame(FRAME.data, 0, 1))],
  "empty CONTINUATION": () => [
    frame(FRAME.headers, 0, 1),
    repeated(100, () => frame(FRAME.continuation, 0, 1)),
  ],
  "full CONTINUATION": () => [
    frame(FRAME.headers, 0, 1),
    repeated(5, () => frame(FRAME.continuation, 0, 1, Buffer.alloc(16_384))),
  ],
};

for (const [name, flood] of Object.entries(FLOODS)) {
  test(`OwnAdapter closes a connection on a flood of ${name}, logs why, and serves the next client [slow]`, async ({
    mock,
  }) => {
    // Without ticks the budget does not refill, however slow the machine is.
    mock.timers.enable({ apis: ["setInterval"] });
    await withAdapterOf(OwnAdapter, HANDLERS, async ({ port, client, logs, handled }) => {
      const socket = connect(port, "127.0.0.1");
      socket.write(Buffer.concat([HELLO, ...flood()]));
      const last = framesOf(Buffer.concat(await socket.toArray())).at(-1);
      assert.deepEqual([last?.type, last?.payload.readUInt32BE(4)], [FRAME.goAway, ERROR.enhanceYourCalm]);
      assert.ok(handled.length <= (name === "rapid resets" ? RESETS_MAX : HTTP2_LIMITS.wastedFrames));
      assert.deepEqual(
        logs.map((line) => JSON.parse(line).msg),
        ["closed a client connection that exceeded a limit"],
      );
      assert.equal(String(await unary(client, "/echo", Buffer.from("next"))), "next");
    });
  });
}

test("OwnAdapter applies backpressure while a client with huge windows does not read its socket [slow]", async () => {
  const piece = Buffer.alloc(MIB);
  const count = 96;
  let sent = 0;
  const many: Handler = {
    kind: "stream",
    call: async (_, respond) => {
      for (; sent < count; sent += 1) await respond(piece);
    },
  };
  await withAdapterOf(OwnAdapter, { ...HANDLERS, "/many": many }, async ({ port, client }) => {
    const socket = connect(port, "127.0.0.1");
    socket.write(
      Buffer.concat([
        HELLO,
        setting(SETTING.initialWindowSize, 2 ** 30),
        grow(0, 2 ** 30),
        open(1, block("/many")),
      ]),
    );
    await once(socket, "readable");
    // Each call takes at least one event loop iteration, so these would suffice to send every piece.
    for (let turn = 0; turn < (count * MIB) / HTTP2_LIMITS.writeBytes; turn += 1)
      await unary(client, "/echo", PING);
    assert.ok(sent < count / 2, `${sent} MiB were taken`);
    socket.resume();
    await eventually(() => assert.equal(sent, count), { timeoutMs: 60_000 });
    socket.destroy();
  });
});

test("OwnAdapter cancels the calls of a client that ignores pings, and destroys its half-open socket", async ({
  mock,
}) => {
  mock.timers.enable({ apis: ["setInterval"] });
  await withAdapterOf(
    OwnAdapter,
    HANDLERS,
    async ({ port, handled }) => {
      const socket = connect({ port, host: "127.0.0.1", allowHalfOpen: true }).on("error", () => undefined);
      socket.write(Buffer.concat([HELLO, open(1, NEVER_READS)]));
      await once(socket, "data");
      mock.timers.tick(3_000);
      await once(socket, "end");
      assert.deepEqual(handled, ["/deaf stream 1"]);
      await eventually(() => {
        mock.timers.tick(1_000);
        socket.write(PING);
        assert.ok(socket.destroyed);
      });
    },
    { keepaliveIntervalMs: 1_000, keepaliveTimeoutMs: 1_000 },
  );
});

test("OwnAdapter passes non-gRPC requests to the HTTP handler, in HTTP/1 and HTTP/2 [slow]", async () => {
  await withAdapterOf(OwnAdapter, {}, async ({ port }) => {
    const response = await fetch(`http://127.0.0.1:${port}/health`);
    const text = await response.text();
    assert.match(text, /asked with GET for \/health/);
    const session = connectHttp2(`http://127.0.0.1:${port}`);
    const stream = session.request({ ":path": "/health" });
    const [headers] = await once(stream, "response");
    assert.deepEqual(
      [response.status, headers[":status"], (await stream.toArray()).join("")],
      [200, 200, text],
    );
    session.close();
  });
});
