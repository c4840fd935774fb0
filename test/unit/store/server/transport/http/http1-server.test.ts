import assert from "node:assert/strict";
import { once } from "node:events";
import { type AddressInfo, connect, createServer, type Socket } from "node:net";
import { test } from "node:test";
import { OwnAdapter } from "../../../../../../store/server/transport/grpc/own-adapter.ts";
import { type HttpHandler, textResponse } from "../../../../../../store/server/transport/http/exchange.ts";
import {
  Http1Server,
  PIPELINED_REQUESTS_MAX,
} from "../../../../../../store/server/transport/http/http1-server.ts";
import { eventually } from "../../../../../support/process.ts";
import { withAdapterOf } from "../adapter-fixture.ts";

const REQUEST = "GET /wait HTTP/1.1\r\nHost: store\r\n\r\n";

/** Each request waits until its signal aborts, like a request for a lock. */
function withWaiters(use: (socket: Socket, signals: readonly AbortSignal[]) => Promise<void>): Promise<void> {
  const signals: AbortSignal[] = [];
  const httpHandler: HttpHandler = async ({ signal }) => {
    signals.push(signal);
    await once(signal, "abort");
    return textResponse(200, "late");
  };
  const dial = (port: number) => connect(port, "127.0.0.1").on("error", () => undefined);
  return withAdapterOf(OwnAdapter, {}, ({ port }) => use(dial(port).resume(), signals), { httpHandler });
}

test("Http1Server aborts every pipelined request when the client disconnects", () =>
  withWaiters(async (socket, signals) => {
    socket.write(REQUEST.repeat(3));
    await eventually(() => assert.equal(signals.length, 3));
    socket.destroy();
    await eventually(() => assert.ok(signals.every(({ aborted }) => aborted)));
  }));

test("Http1Server closes a connection with too many pipelined requests", () =>
  withWaiters(async (socket, signals) => {
    socket.write(REQUEST.repeat(PIPELINED_REQUESTS_MAX + 10));
    await eventually(() => assert.ok(socket.destroyed && signals.every(({ aborted }) => aborted)));
    assert.equal(signals.length, PIPELINED_REQUESTS_MAX);
  }));

test("Http1Server closes a connection whose headers trickle in forever", async () => {
  const http = new Http1Server(async () => textResponse(200, "ok"), { headersMs: 100 });
  await using listener = createServer((socket) => http.accept(socket, { peer: "test", isSecure: false }));
  await once(listener.listen(0, "127.0.0.1"), "listening");
  const socket = connect((listener.address() as AddressInfo).port, "127.0.0.1").on("error", () => undefined);
  socket.resume().write("GET / HTTP/1.1\r\nX: ");
  await eventually(() => {
    socket.write("x");
    assert.ok(socket.destroyed);
  }).finally(() => http.destroy());
});
