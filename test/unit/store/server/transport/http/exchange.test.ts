import assert from "node:assert/strict";
import { once } from "node:events";
import { request as requestHttp1 } from "node:http";
import { connect as connectHttp2 } from "node:http2";
import type { Readable, Writable } from "node:stream";
import { describe, test } from "node:test";
import { OwnAdapter } from "../../../../../../store/server/transport/grpc/own-adapter.ts";
import {
  type HttpHandler,
  readBody,
  textResponse,
} from "../../../../../../store/server/transport/http/exchange.ts";
import { eventually } from "../../../../../support/process.ts";
import { MIB, withAdapterOf } from "../adapter-fixture.ts";

interface ClientCall {
  readonly upload: Writable;
  readonly response: Promise<{ status: number; headers: Record<string, unknown>; body: Readable }>;
  readonly leave: () => void;
}

const VERSIONS: Record<string, (port: number) => ClientCall> = {
  "HTTP/1": (port) => {
    const upload = requestHttp1({ host: "127.0.0.1", port, method: "POST", path: "/a?b", agent: false });
    upload.on("error", () => undefined).flushHeaders();
    const response = once(upload, "response").then(([body]) => {
      body.on("error", () => undefined);
      return { status: body.statusCode, headers: body.headers, body };
    });
    return { upload, response, leave: () => upload.destroy() };
  },
  "HTTP/2": (port) => {
    const session = connectHttp2(`http://127.0.0.1:${port}`).on("error", () => undefined);
    const upload = session.request({ ":method": "POST", ":path": "/a?b" }).on("error", () => undefined);
    const response = once(upload, "response").then(([headers]) => ({
      status: headers[":status"],
      headers,
      body: upload,
    }));
    return { upload, response, leave: () => session.destroy() };
  },
};

for (const [version, startCall] of Object.entries(VERSIONS)) {
  const withCall = (httpHandler: HttpHandler, use: (call: ClientCall, port: number) => Promise<void>) =>
    withAdapterOf(
      OwnAdapter,
      {},
      async ({ port }) => {
        const call = startCall(port);
        await use(call, port).finally(call.leave);
      },
      { httpHandler },
    );

  describe(`an exchange in ${version}`, () => {
    const measure: HttpHandler = async (request) => {
      const body = await readBody(request, MIB);
      if (body === undefined) return textResponse(413, "too large");
      const summary = `${request.url} ${request.headers.get("host")} ${body.length}`;
      return { ...textResponse(201, summary), headers: { "X-Kind": "size" } };
    };

    test("carries a body that is larger than a window, and the headers of both sides", () =>
      withCall(measure, async ({ upload, response }, port) => {
        upload.end(Buffer.alloc(MIB));
        const { status, headers, body } = await response;
        assert.deepEqual(
          [status, headers["x-kind"], (await body.toArray()).join("")],
          [201, "size", `/a?b 127.0.0.1:${port} ${MIB}\n`],
        );
      }));

    test("rejects an oversized body before the upload ends", () =>
      withCall(measure, async ({ upload, response }) => {
        upload.write(Buffer.alloc(2 * MIB));
        assert.equal((await response).status, 413);
      }));

    test("drains a rejected request, so that the client can finish sending", () =>
      withCall(measure, async ({ upload, response }) => {
        const sent = once(upload.end(Buffer.alloc(2 * MIB)), "finish");
        assert.equal((await response).status, 413);
        await sent;
      }));

    test("streams both ways, and aborts the handler's signal when the client disconnects", () => {
      let signal: AbortSignal | undefined;
      const echo: HttpHandler = async (request) => {
        signal = request.signal;
        const pieces = async function* () {
          for await (const piece of request.body) yield Buffer.from(piece).toString().toUpperCase();
        };
        return { status: 200, type: "text/plain", body: pieces() };
      };
      return withCall(echo, async ({ upload, response, leave }) => {
        const { body } = await response;
        for (const word of ["one", "two"]) {
          upload.write(word);
          assert.equal(String(await once(body, "data")), word.toUpperCase());
        }
        assert.equal(signal?.aborted, false);
        leave();
        await eventually(() => assert.equal(signal?.aborted, true));
      });
    });

    test("applies backpressure to a response stream, and closes it when the client disconnects", () => {
      let pieces = 0;
      let hasEnded = false;
      const endless = async function* () {
        try {
          for (; pieces < 1_000; pieces += 1) yield "x".repeat(MIB);
        } finally {
          hasEnded = true;
        }
      };
      return withCall(
        async () => ({ status: 200, type: "text/plain", body: endless() }),
        async ({ upload, response, leave }) => {
          upload.end();
          await response;
          leave();
          await eventually(() => assert.ok(hasEnded));
          assert.ok(pieces < 100, `${pieces} MiB were made for a client that read nothing`);
        },
      );
    });
  });
}

test("an HTTP/2 response whose headers exceed a frame fails without closing the connection", () =>
  withAdapterOf(
    OwnAdapter,
    {},
    async ({ port }) => {
      const session = connectHttp2(`http://127.0.0.1:${port}`).on("error", () => undefined);
      const statusOf = async (path: string) =>
        (await once(session.request({ ":path": path }).resume(), "response"))[0][":status"];
      try {
        assert.deepEqual([await statusOf("/".repeat(6_000)), await statusOf("/")], [500, 301]);
      } finally {
        session.destroy();
      }
    },
    {
      httpHandler: async ({ url }) => ({
        ...textResponse(301, "moved"),
        headers: { location: url.repeat(3) },
      }),
    },
  ));
