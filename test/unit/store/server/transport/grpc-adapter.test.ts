import assert from "node:assert/strict";
import { once } from "node:events";
import { type ClientHttp2Session, type ClientHttp2Stream, connect } from "node:http2";
import { test } from "node:test";
import { setImmediate } from "node:timers/promises";
import { Metadata } from "@grpc/grpc-js";
import { CodedError } from "../../../../../base/errors.ts";
import { GRPC_CODE, StoreError } from "../../../../../store/proto/errors.ts";
import type { RaftStatus } from "../../../../../store/raft/types.ts";
import { requireLeader } from "../../../../../store/server/rpc/require-leader.ts";
import { CallError, type Handler } from "../../../../../store/server/rpc/service.ts";
import { TcpProxy } from "../../../../support/faults/tcp-proxy.ts";
import { ADAPTERS, failure, identity, MIB, patterned, REQUEST_BYTES_MAX, unary } from "./adapter-fixture.ts";

for (const { name, withAdapter } of ADAPTERS) {
  test(`${name} carries a unary handler's bytes, metadata and peer`, async () => {
    const call: Handler = {
      kind: "unary",
      call: async (request, { metadata, peer }) => {
        assert.equal(metadata.get("token"), "t");
        assert.match(peer, /^127\.0\.0\.1:\d+$/);
        return Buffer.concat([Buffer.from("<"), request, Buffer.from(">")]);
      },
    };
    await withAdapter({ "/s.S/Echo": call }, async ({ client, handled }) => {
      const metadata = new Metadata();
      metadata.add("Token", "t");
      const response = await new Promise<Buffer | undefined>((resolve, reject) => {
        client.makeUnaryRequest(
          "/s.S/Echo",
          identity,
          identity,
          Buffer.from("x"),
          metadata,
          (error, value) => (error === null ? resolve(value) : reject(error)),
        );
      });
      assert.equal(String(response), "<x>");
      assert.deepEqual(handled, ["/s.S/Echo unary 0"]);
    });
  });

  test(`${name} maps errors to statuses, and logs a bug without exposing its details`, async () => {
    const throwing = (error: Error): Handler => ({ kind: "unary", call: () => Promise.reject(error) });
    const table = {
      "/s.S/Store": throwing(new StoreError("EmptyKey")),
      "/s.S/Call": throwing(new CallError(GRPC_CODE.unimplemented, "not here")),
      "/s.S/Bug": throwing(new CodedError("X", "the secret inside")),
    };
    await withAdapter(table, async ({ client, logs }) => {
      assert.deepEqual(await failure(unary(client, "/s.S/Store", Buffer.alloc(0))), {
        code: GRPC_CODE.invalidArgument,
        details: "etcdserver: key is not provided",
      });
      assert.deepEqual(await failure(unary(client, "/s.S/Call", Buffer.alloc(0))), {
        code: GRPC_CODE.unimplemented,
        details: "not here",
      });
      assert.deepEqual(logs, []);
      assert.deepEqual(await failure(unary(client, "/s.S/Bug", Buffer.alloc(0))), {
        code: GRPC_CODE.internal,
        details: "logstore: internal error in /s.S/Bug",
      });
      assert.match(logs[0] ?? "", /the secret inside/);
      const { code } = await failure(unary(client, "/s.S/Nothing", Buffer.alloc(0)));
      assert.equal(code, GRPC_CODE.unimplemented);
    });
  });

  test(`${name} refuses a message above the limit and its overhead`, async () => {
    const echo: Handler = { kind: "unary", call: async (request) => request };
    await withAdapter({ "/s.S/Echo": echo }, async ({ client }) => {
      const large = Buffer.alloc(REQUEST_BYTES_MAX + 512 * 1024);
      assert.equal((await unary(client, "/s.S/Echo", large)).length, large.length);
      const { code } = await failure(unary(client, "/s.S/Echo", Buffer.alloc(large.length + 1)));
      assert.equal(code, GRPC_CODE.resourceExhausted);
    });
  });

  test(`${name} aborts the signal when the client cancels and when its deadline passes`, async () => {
    const reasons: Promise<unknown>[] = [];
    const started = Promise.withResolvers<void>();
    const wait: Handler = {
      kind: "unary",
      call: async (_, { signal }) => {
        const aborted = once(signal, "abort");
        reasons.push(aborted);
        started.resolve();
        await aborted;
        throw signal.reason;
      },
    };
    await withAdapter({ "/s.S/Wait": wait }, async ({ client }) => {
      const cancelled = new Promise((_, reject) => {
        const call = client.makeUnaryRequest("/s.S/Wait", identity, identity, Buffer.alloc(0), (error) =>
          reject(error),
        );
        started.promise.then(() => call.cancel(), reject);
      });
      assert.equal((await failure(cancelled)).code, GRPC_CODE.canceled);
      const late = unary(client, "/s.S/Wait", Buffer.alloc(0), { deadline: Date.now() + 500 });
      assert.equal((await failure(late)).code, GRPC_CODE.deadlineExceeded);
      assert.equal(reasons.length, 2);
      await Promise.all(reasons);
    });
  });

  test(`${name} carries a stream both ways and ends it when the handler returns`, async () => {
    const double: Handler = {
      kind: "stream",
      call: async (requests, respond) => {
        for await (const request of requests) {
          await respond(request);
          await respond(request);
        }
        await respond(Buffer.from("end"));
      },
    };
    await withAdapter({ "/s.S/Double": double }, async ({ client }) => {
      const call = client.makeBidiStreamRequest("/s.S/Double", identity, identity);
      const received: string[] = [];
      call.on("data", (message: Buffer) => received.push(String(message)));
      for (let number = 0; number < 50; number += 1) call.write(Buffer.from(String(number)));
      call.end();
      const [status] = await once(call, "status");
      assert.equal(status.code, GRPC_CODE.ok);
      const expected = Array.from({ length: 50 }, (_, number) => [String(number), String(number)]).flat();
      assert.deepEqual(received, [...expected, "end"]);
    });
  });

  test(`${name} ends a stream with the status of what its handler threw`, async () => {
    const refuse: Handler = {
      kind: "stream",
      call: async (requests) => {
        for await (const _ of requests) throw new StoreError("NoLeader");
      },
    };
    await withAdapter({ "/s.S/Refuse": refuse }, async ({ client }) => {
      const call = client.makeBidiStreamRequest("/s.S/Refuse", identity, identity);
      call.on("data", () => undefined);
      call.write(Buffer.from("x"));
      const [error] = await once(call, "error");
      assert.equal(error.code, GRPC_CODE.unavailable);
      assert.equal(error.details, "etcdserver: no leader");
    });
  });

  test(`${name} ends a silent stream that requires a leader when the leader is lost`, async () => {
    const listeners = new Set<() => void>();
    const listen: Handler = {
      kind: "stream",
      call: async (requests, respond) => {
        await respond(Buffer.from("hello"));
        for await (const _ of requests);
      },
    };
    const table = requireLeader(new Map([["/s.S/Listen", listen]]), {
      replica: { status: { leader: 1n } as RaftStatus },
      leaderLoss: {
        onLost: (listener) => {
          listeners.add(listener);
          return () => listeners.delete(listener);
        },
      },
    });
    await withAdapter(Object.fromEntries(table), async ({ client }) => {
      const metadata = new Metadata();
      metadata.add("hasleader", "true");
      const call = client.makeBidiStreamRequest("/s.S/Listen", identity, identity, metadata);
      await once(call, "data");
      for (const listener of listeners) listener();
      const [error] = await once(call, "error");
      assert.deepEqual([error.details, listeners.size], ["etcdserver: no leader", 0]);
    });
  });

  test(`${name} applies backpressure to a handler while its client does not read`, async () => {
    const message = Buffer.alloc(64 * 1024);
    let sent = 0;
    const ended = Promise.withResolvers<unknown>();
    const flood: Handler = {
      kind: "stream",
      call: async (_, respond) => {
        try {
          for (;;) {
            await respond(message);
            sent += 1;
          }
        } catch (error) {
          ended.resolve(error);
          throw error;
        }
      },
    };
    await withAdapter({ "/s.S/Flood": flood }, async ({ client }) => {
      const call = client.makeBidiStreamRequest("/s.S/Flood", identity, identity);
      call.on("error", () => undefined);
      call.write(Buffer.from("go"));
      // Read exactly one message: until its first read, the grpc-js client buffers without limit.
      call.once("data", () => call.pause());
      let before = -1;
      while (sent !== before || sent === 0) {
        before = sent;
        // The server counts as blocked once it takes nothing in this interval.
        await new Promise((resolve) => setTimeout(resolve, 100));
      }
      assert.ok(sent < 200, `${sent} messages of 64 KiB were taken for a client that reads none`);
      call.cancel();
      await ended.promise;
    });
  });

  test(`${name} carries responses of any size unchanged [slow]`, async () => {
    const sized = (request: Uint8Array) => patterned(Buffer.from(request).readUInt32BE());
    const table: Record<string, Handler> = {
      "/s.S/One": { kind: "unary", call: async (request) => sized(request) },
      "/s.S/Many": {
        kind: "stream",
        call: async (requests, respond) => {
          for await (const request of requests) await respond(sized(request));
        },
      },
    };
    const sizes = [0, MIB - 1, MIB, MIB + 1, 2 * MIB, 5 * MIB + 3, 7];
    const requests = sizes.map((size) => {
      const request = Buffer.alloc(4);
      request.writeUInt32BE(size);
      return request;
    });
    await withAdapter(table, async ({ client }) => {
      const responses = await Promise.all(requests.map((request) => unary(client, "/s.S/One", request)));
      for (const [i, size] of sizes.entries())
        assert.ok(responses[i]?.equals(patterned(size)), `${size} bytes`);

      const call = client.makeBidiStreamRequest("/s.S/Many", identity, identity);
      for (const request of requests) call.write(request);
      call.end();
      const streamed: Buffer[] = await call.toArray();
      assert.deepEqual(
        streamed.map((response) => response.length),
        sizes,
      );
      assert.ok(streamed.every((response) => response.equals(patterned(response.length))));
    });
  });

  test(`${name} never copies a large response into a second buffer [slow]`, async ({ mock }) => {
    const response = Buffer.alloc(32 * MIB);
    const table: Record<string, Handler> = { "/s.S/Large": { kind: "unary", call: async () => response } };
    await withAdapter(table, async ({ port }) => {
      const allocated = [
        mock.method(Buffer, "allocUnsafe"),
        mock.method(Buffer, "allocUnsafeSlow"),
        mock.method(Buffer, "alloc"),
      ];
      const session = connect(`http://127.0.0.1:${port}`);
      const stream = emptyRequest(session, "/s.S/Large");
      let received = 0;
      for await (const chunk of stream) received += chunk.length;
      session.close();
      assert.equal(received, 5 + response.length);
      const largest = allocated.flatMap(({ mock: { calls } }) => calls.map(({ arguments: [size] }) => size));
      assert.ok(Math.max(...largest) <= MIB, `allocated ${Math.max(...largest)} bytes at once`);
    });
  });

  test(`${name} acks a ping that follows a response, even with nothing else to write`, async () => {
    await withAdapter(
      { "/s.S/Echo": { kind: "unary", call: async (request) => request } },
      async ({ port }) => {
        const session = connect(`http://127.0.0.1:${port}`);
        for (const payload of ["12345678", "abcdefgh"]) {
          await emptyRequest(session, "/s.S/Echo").toArray();
          const echo = await new Promise((resolve) =>
            session.ping(Buffer.from(payload), (error, _, bytes) => resolve(error ?? bytes)),
          );
          assert.equal(String(echo), payload);
        }
        session.close();
      },
    );
  });

  test(`${name} drops a large response if its client disconnects`, async () => {
    const table: Record<string, Handler> = {
      "/s.S/Large": { kind: "unary", call: async () => Buffer.alloc(64 * MIB) },
      "/s.S/Small": { kind: "unary", call: async () => Buffer.from("small") },
    };
    await withAdapter(table, async ({ client, port, logs }) => {
      const session = connect(`http://127.0.0.1:${port}`);
      const stream = emptyRequest(session, "/s.S/Large");
      await once(stream, "data");
      session.destroy();
      assert.equal(String(await unary(client, "/s.S/Small", Buffer.alloc(0))), "small");
      assert.deepEqual(logs, []);
    });
  });

  test(`${name}.stop() ends open streams as unavailable, and is idempotent`, async () => {
    const listen: Handler = {
      kind: "stream",
      call: async (requests, respond) => {
        await respond(Buffer.from("hello"));
        for await (const _ of requests);
      },
    };
    await withAdapter({ "/s.S/Listen": listen }, async ({ client, adapter }) => {
      const call = client.makeBidiStreamRequest("/s.S/Listen", identity, identity);
      const failed = once(call, "error");
      await once(call, "data");
      await Promise.all([adapter.stop(), adapter.stop()]);
      const [error] = await failed;
      assert.equal(error.code, GRPC_CODE.unavailable);
      assert.equal(error.details, "etcdserver: server stopped");
    });
  });

  test(`${name}.stop() completes even if a client has stopped reading`, async () => {
    const started = Promise.withResolvers<TcpProxy>();
    const called = Promise.withResolvers<void>();
    const call = async () => {
      (await started.promise).hang();
      called.resolve();
      return Buffer.alloc(64 * MIB);
    };
    await withAdapter({ "/t/Big": { kind: "unary", call } }, async ({ adapter, port }) => {
      await using proxy = await TcpProxy.start(`http://127.0.0.1:${port}`);
      started.resolve(proxy);
      // With unlimited windows, the response backs up in the socket.
      const session = connect(proxy.endpoint, { settings: { initialWindowSize: 2 ** 31 - 1 } });
      session.on("error", () => undefined);
      await once(session, "connect");
      session.setLocalWindowSize(2 ** 31 - 1);
      emptyRequest(session, "/t/Big").on("error", () => undefined);
      await called.promise;
      await setImmediate();
      await adapter.stop();
      session.destroy();
    });
  });

  test(`${name}.listen() rejects when the port is taken`, async () => {
    await withAdapter({}, async ({ client }) => {
      const address = client.getChannel().getTarget().replace(/^dns:/, "");
      await withAdapter({}, async ({ adapter }) => {
        await assert.rejects(adapter.listen(address), { code: "ELISTEN", message: /EADDRINUSE/ });
      });
    });
  });
}

function emptyRequest(session: ClientHttp2Session, path: string): ClientHttp2Stream {
  const headers = { ":method": "POST", ":path": path, "content-type": "application/grpc", te: "trailers" };
  return session.request(headers).end(Buffer.alloc(5));
}
