import assert from "node:assert/strict";
import { duplexPair } from "node:stream";
import { test } from "node:test";
import { setImmediate as nextTurn } from "node:timers/promises";
import { Http2Server } from "../../../store/http2/http2-server.ts";

const PREFACE = Buffer.from("PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n");
const EMPTY_SETTINGS = Buffer.from([0, 0, 0, 4, 0, 0, 0, 0, 0]);

test("Http2Server pings a connection that rests, and ends it when no answer comes", async (t) => {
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
  assert.match(failures.join(), /did not answer a ping/);
  server.destroy();
});
