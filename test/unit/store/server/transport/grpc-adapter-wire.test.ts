import assert from "node:assert/strict";
import { once } from "node:events";
import { connect, type OutgoingHttpHeaders, type Settings } from "node:http2";
import { test } from "node:test";
import { deflateSync, gzipSync } from "node:zlib";
import { GRPC_CODE } from "../../../../../store/proto/errors.ts";
import { CallError, type Handler } from "../../../../../store/server/rpc/service.ts";
import { eventually } from "../../../../support/process.ts";
import { message } from "../../http2/client-frames.ts";
import { HANDLERS } from "../../http2/connection-fixture.ts";
import { ADAPTERS, failure, MIB, patterned, unary } from "./adapter-fixture.ts";

const BYTES = patterned(300);
const PLAIN = message(BYTES);
const ECHOED = { status: GRPC_CODE.ok, body: PLAIN };

/** Calls with plain node:http2, so that no gRPC library corrects the request or enforces its deadline. */
async function call(port: number, body: Buffer, headers: OutgoingHttpHeaders = {}, settings: Settings = {}) {
  const session = connect(`http://127.0.0.1:${port}`, { settings });
  try {
    await once(session, "localSettings");
    const stream = session.request({
      ":method": "POST",
      ":path": "/echo",
      "content-type": "application/grpc",
      ...headers,
    });
    let status = Number.NaN;
    for (const event of ["response", "trailers"])
      stream.on(event, (seen) => {
        status = Number(seen["grpc-status"]);
      });
    const chunks: Buffer[] = [];
    await once(
      stream.end(body).on("data", (chunk: Buffer) => chunks.push(chunk)),
      "close",
    );
    return { status, body: Buffer.concat(chunks) };
  } finally {
    session.destroy();
  }
}

for (const { name, withAdapter } of ADAPTERS) {
  test(`${name} decompresses gzip and deflate, in order among uncompressed messages`, async () => {
    await withAdapter(HANDLERS, async ({ port }) => {
      assert.deepEqual(
        await call(port, message(deflateSync(BYTES), 1), { "grpc-encoding": "deflate" }),
        ECHOED,
      );
      const other = message(Buffer.from("other"));
      const compressed = message(gzipSync(BYTES), 1);
      const { body } = await call(port, Buffer.concat([compressed, other, compressed]), {
        ":path": "/echoes",
        "grpc-encoding": "gzip",
      });
      assert.deepEqual(body, Buffer.concat([PLAIN, other, PLAIN]));
    });
  });

  test(`${name} returns the right status for each invalid request, and runs no handler`, async () => {
    const gzip = { "grpc-encoding": "gzip" };
    const cases = [
      [message(gzipSync(Buffer.alloc(MIB)), 1), gzip, GRPC_CODE.resourceExhausted],
      [message(BYTES, 1), gzip, GRPC_CODE.internal],
      [message(BYTES, 1), { "grpc-encoding": "snappy" }, GRPC_CODE.unimplemented],
      [Buffer.from("00ffffffff", "hex"), {}, GRPC_CODE.resourceExhausted],
      [Buffer.alloc(0), {}, GRPC_CODE.unimplemented],
      [Buffer.concat([PLAIN, PLAIN]), {}, GRPC_CODE.unimplemented],
      [PLAIN, { "grpc-timeout": "soon" }, GRPC_CODE.internal],
    ] as const;
    await withAdapter(HANDLERS, async ({ port, handled }) => {
      for (const [body, headers, status] of cases)
        assert.equal((await call(port, body, headers)).status, status);
      assert.deepEqual(handled, []);
    });
  });

  test(`${name} ends a call at its deadline, even if the client does not cancel it`, async () => {
    await withAdapter(HANDLERS, async ({ port, handled }) => {
      const { status } = await call(port, PLAIN, { ":path": "/deaf", "grpc-timeout": "20000u" });
      assert.equal(status, GRPC_CODE.deadlineExceeded);
      await eventually(() => assert.deepEqual(handled, ["/deaf stream 1"]));
    });
  });

  test(`${name} responds through a one-byte window, and with any header table size (grpc-go#1928)`, async () => {
    await withAdapter(HANDLERS, async ({ port }) => {
      for (const settings of [
        { initialWindowSize: 1 },
        ...[0, 100, 4096, 65_536].map((headerTableSize) => ({ headerTableSize })),
      ]) {
        assert.deepEqual(await call(port, PLAIN, {}, settings), ECHOED);
      }
    });
  });

  test(`${name} carries long metadata of every printable character, and a non-ASCII status message`, async () => {
    const printable = String.fromCharCode(...Array.from({ length: 94 }, (_, index) => 33 + index));
    const token = `${printable} ${"e".repeat(30_000)}`;
    const details = "100 % größer\n键";
    const table: Record<string, Handler> = {
      "/echo": { kind: "unary", call: async (_, { metadata }) => Buffer.from(metadata.get("token") ?? "") },
      "/fail": { kind: "unary", call: () => Promise.reject(new CallError(GRPC_CODE.aborted, details)) },
    };
    await withAdapter(table, async ({ port, client }) => {
      assert.equal((await call(port, PLAIN, { token })).body.toString("latin1", 5), token);
      assert.deepEqual(await failure(unary(client, "/fail", BYTES)), { code: GRPC_CODE.aborted, details });
    });
  });

  test(`${name} advertises its stream limit, and keeps pinging an idle client`, async () => {
    await withAdapter(
      {},
      async ({ port }) => {
        const session = connect(`http://127.0.0.1:${port}`);
        for (let pings = 0; pings < 2; pings += 1) await once(session, "ping");
        assert.equal(session.remoteSettings.maxConcurrentStreams, 7);
        session.destroy();
      },
      { keepaliveIntervalMs: 50, concurrentStreamsMax: 7 },
    );
  });
}
