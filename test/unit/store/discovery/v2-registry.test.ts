// Rare responses, from a fake service. test/compat/etcd/discovery/v2.test.ts uses a real one.
import assert from "node:assert/strict";
import { once } from "node:events";
import { createServer, type RequestListener } from "node:http";
import type { AddressInfo } from "node:net";
import { test } from "node:test";
import type { V2Discovery } from "../../../../conf/store/discovery.ts";
import { openV2Registry } from "../../../../store/discovery/v2-registry.ts";

const { signal } = new AbortController();
const EMPTY_FOLDER = JSON.stringify({ node: { key: "/t", dir: true, value: "3" } });

async function serve(listener: RequestListener) {
  const server = createServer(listener);
  await once(server.listen(0, "127.0.0.1"), "listening");
  const url = `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
  return { url, [Symbol.dispose]: () => server.close().closeAllConnections() };
}

function open(token: string, more: Partial<V2Discovery> = {}) {
  const tlsPaths = { ca: undefined, cert: undefined, key: undefined };
  const limits = { dialTimeoutMs: 30_000, requestTimeoutMs: 30_000 };
  return openV2Registry({
    kind: "v2",
    token,
    proxy: undefined,
    tlsPaths,
    skipsVerify: false,
    ...limits,
    ...more,
  });
}

test("openV2Registry() distinguishes transient from permanent failures, and hides the password", async () => {
  let handler: RequestListener = () => undefined;
  using server = await serve((request, response) => handler(request, response));
  using registry = await open(`${server.url.replace("//", "//user:secret@")}/t`);
  const cases: readonly [RequestListener, string, RegExp][] = [
    [(_, response) => response.writeHead(502).end("<html>"), "EUNREACHABLE", /status 502/],
    [
      (_, response) => response.write("{", () => response.destroy()),
      "EUNREACHABLE",
      /^Request to \S+ failed/,
    ],
    [(_, response) => response.end("x".repeat(2 * 1024 * 1024)), "EUNREACHABLE", /larger than 1048576 bytes/],
    [(_, response) => response.end("<html>"), "EDISCOVERY", /bad discovery endpoint/],
    [(_, response) => response.end("null"), "EDISCOVERY", /bad discovery endpoint/],
    [
      (_, response) => response.writeHead(401).end('{"errorCode":110,"message":"no"}'),
      "EDISCOVERY",
      /no \(error 110\)/,
    ],
    [(_, response) => response.writeHead(307, { location: "/t" }).end(), "EDISCOVERY", /more than 10 times/],
  ];
  for (const [listener, code, message] of cases) {
    handler = listener;
    await assert.rejects(registry.read({ signal }), { code, message });
    await assert.rejects(registry.read({ signal }), (error: Error) => !error.message.includes("secret"));
  }
});

test("openV2Registry() times out a request without a response", async () => {
  using server = await serve(() => undefined);
  using registry = await open(`${server.url}/t`, { dialTimeoutMs: 10, requestTimeoutMs: 10 });
  await assert.rejects(registry.read({ signal }), {
    code: "EUNREACHABLE",
    message: /no response within 20 ms/,
  });
});

test("openV2Registry() treats an empty wait response or a cleared index as a change", async () => {
  const bodies = ["", '{"errorCode":401}'];
  const requests: unknown[] = [];
  using server = await serve(({ url }, response) => {
    requests.push(url);
    response.end(bodies.shift());
  });
  using registry = await open(`${server.url}/t/`);
  for (const position of [4, 5]) await registry.changed(position, { signal });
  assert.deepEqual(
    requests,
    [5, 6].map((index) => `/t?wait=true&recursive=true&waitIndex=${index}`),
  );
});

test("openV2Registry() goes through --discovery-proxy, and follows a redirect", async () => {
  using service = await serve((_, response) => response.writeHead(500).end());
  const requests: unknown[] = [];
  using proxy = await serve(({ url = "" }, response) => {
    requests.push(url);
    if (url.includes("/old")) response.writeHead(307, { location: url.replace("/old", "/new") }).end();
    else response.end(EMPTY_FOLDER);
  });
  using registry = await open(`${service.url}/old`, { proxy: proxy.url });
  assert.equal((await registry.read({ signal })).sizeText, "3");
  assert.equal(requests.at(-1), `${service.url}/new?quorum=true`);
});
