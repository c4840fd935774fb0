import assert from "node:assert/strict";
import { once } from "node:events";
import { readFileSync } from "node:fs";
import { createServer } from "node:http";
import { createServer as createTlsServer } from "node:https";
import { type AddressInfo, connect, type Server } from "node:net";
import { pipeline } from "node:stream";
import { type TestContext, test } from "node:test";
import { setDefaultCACertificates } from "node:tls";
import { systemClock } from "../../../base/async/clock.ts";
import { parseAgentConfig } from "../../../conf/agent/load.ts";
import { OauthTokens } from "../../../kafka/connection/oauth-tokens.ts";
import { Certificates } from "../../support/certificates.ts";
import { temporaryFolder } from "../../support/process.ts";

const certificates = new Certificates(temporaryFolder("oauth-proxy"));
const pair = certificates.sign("login", { extensions: "subjectAltName=IP:127.0.0.1,DNS:login.invalid" });
const tls = { cert: readFileSync(pair.cert), key: readFileSync(pair.key) };
setDefaultCACertificates([readFileSync(certificates.ca.cert, "utf8")]);

async function listen(t: TestContext, server: Server): Promise<number> {
  await once(server.listen(0, "127.0.0.1"), "listening");
  t.after(() => void server.close());
  return (server.address() as AddressInfo).port;
}

/** Starts a token endpoint, and a proxy that connects every tunnel to it. */
async function start(t: TestContext, scheme = "http") {
  const port = await listen(
    t,
    createTlsServer(tls, (_, response) => response.end('{"access_token":"abc"}')),
  );
  const tunnels: unknown[] = [];
  const proxy = scheme === "http" ? createServer() : createTlsServer(tls);
  proxy.on("connect", ({ url, headers }, socket) => {
    tunnels.push(url);
    if (headers["proxy-authorization"] === `Basic ${btoa("ann:p@ss")}`) {
      socket.write("HTTP/1.1 200 OK\r\n\r\n");
      pipeline(socket, connect(port, "127.0.0.1"), socket, () => socket.destroy());
    } else socket.end("HTTP/1.1 407 Proxy Authentication Required\r\n\r\n");
  });
  return { port, tunnels, tokenProxy: `${scheme}://ann:p%40ss@127.0.0.1:${await listen(t, proxy)}` };
}

async function getToken({ signal }: TestContext, options: object): Promise<string> {
  const sasl = {
    mechanism: "oauthbearer",
    username: "shop",
    password: "x",
    tokenUrl: "https://login.invalid/token",
    ...options,
  };
  const { sink } = parseAgentConfig(
    { path: "/agent.yaml", text: JSON.stringify({ sink: { sasl } }) },
    {},
  ).config;
  return await new OauthTokens({ ...sink, brokers: [] }, systemClock).get({ signal });
}

for (const scheme of ["http", "https"])
  test(`the token request goes through an ${scheme} proxy, and verifies the endpoint`, async (t) => {
    const { tokenProxy, tunnels } = await start(t, scheme);
    assert.equal(await getToken(t, { tokenProxy }), "abc");
    assert.deepEqual(tunnels, ["login.invalid:443"]);
    await assert.rejects(getToken(t, { tokenProxy, tokenUrl: "https://other.invalid/" }), /altnames/);
  });

test("a proxy's refusal names the proxy without its credentials", async (t) => {
  const { tokenProxy } = await start(t);
  await assert.rejects(
    getToken(t, { tokenProxy: tokenProxy.replace("ann", "bob") }),
    /through the proxy 127\.0\.0\.1:\d+: .* 407/,
  );
});

test("the token request ignores HTTPS_PROXY", async (t) => {
  const { port, tokenProxy, tunnels } = await start(t);
  t.mock.property(process, "env", { HTTPS_PROXY: tokenProxy });
  assert.equal(await getToken(t, { tokenUrl: `https://127.0.0.1:${port}/` }), "abc");
  assert.deepEqual(tunnels, []);
});

test("a tokenProxy that cannot work is rejected without its password", async (t) => {
  const { port } = await start(t);
  const server = `127.0.0.1:${port}`;
  for (const options of [
    { tokenProxy: `socks5://ann:hunter2@${server}` },
    { tokenProxy: `http://ann:hunter2%@${server}` },
    { tokenProxy: `http://ann:hunter2@${server}`, tokenUrl: `http://${server}` },
  ])
    await assert.rejects(getToken(t, options), {
      code: "EBADCONFIG",
      message: /^(?!.*hunter2).*tokenProxy/s,
    });
});
