import assert from "node:assert/strict";
import { duplexPair } from "node:stream";
import { test } from "node:test";
import { setImmediate as nextTurn } from "node:timers/promises";
import { HTTP2_LIMITS } from "../../../../store/http2/http2-limits.ts";
import { Http2Server } from "../../../../store/http2/http2-server.ts";
import type { Stream } from "../../../../store/http2/stream.ts";

const PREFACE = Buffer.from("PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n");
const EMPTY_SETTINGS = Buffer.from([0, 0, 0, 4, 0, 0, 0, 0, 0]);
const POST_TO_ROOT = Buffer.from([0, 0, 3, 1, 4, 0, 0, 0, 1, 0x83, 0x86, 0x84]);

test("Http2Server pings an idle connection, and closes it if there is no ack", async (t) => {
  t.mock.timers.enable({ apis: ["setInterval"] });
  const failures: string[] = [];
  const server = new Http2Server({
    streamsMax: 1,
    keepalive: { intervalMs: 200_000, timeoutMs: 3_000 },
    handlerFor: () => () => assert.fail("no request is sent"),
    onHttp1: () => assert.fail("the client speaks HTTP/2"),
    onFailure: (_, error) => void failures.push(String(error)),
  });
  const [client, socket] = duplexPair();
  server.accept(socket, { peer: "client", isSecure: false });
  client.resume().write(Buffer.concat([PREFACE, EMPTY_SETTINGS]));
  const pass = async (seconds: number) => {
    for (let second = 0; second < seconds; second += 1) {
      await nextTurn();
      t.mock.timers.tick(1_000);
    }
  };
  await pass(150);
  client.write(EMPTY_SETTINGS);
  await pass(190);
  assert.deepEqual(failures, []);
  await pass(25);
  assert.match(failures.join(), /did not respond to a ping/);
  server.destroy();
});

test("Http2Server does not count earlier idle time as a stall of a new response", async (t) => {
  t.mock.timers.enable({ apis: ["setInterval"] });
  const failures: string[] = [];
  const opened = Promise.withResolvers<Stream>();
  const server = new Http2Server({
    streamsMax: 1,
    keepalive: { intervalMs: 0, timeoutMs: 0 },
    handlerFor: () => (stream) => void opened.resolve(stream),
    onHttp1: () => assert.fail("the client speaks HTTP/2"),
    onFailure: (_, error) => void failures.push(String(error)),
  });
  const [client, socket] = duplexPair();
  server.accept(socket, { peer: "client", isSecure: false });
  client.resume().write(Buffer.concat([PREFACE, EMPTY_SETTINGS, POST_TO_ROOT]));
  const stream = await opened.promise;
  await nextTurn();
  t.mock.timers.tick(59_000);
  stream.write(Buffer.alloc(5), Buffer.alloc(HTTP2_LIMITS.stalledBytes));
  t.mock.timers.tick(1_000);
  assert.deepEqual(failures, []);
  server.destroy();
});
