import assert from "node:assert/strict";
import { once } from "node:events";
import { join } from "node:path";
import { test } from "node:test";
import { createServer } from "node:tls";
import { pino } from "pino";
import { systemClock } from "../../../../base/async/clock.ts";
import { clientContext } from "../../../../base/net/tls-client.ts";
import { systemRandom } from "../../../../base/random.ts";
import { parseEndpoint } from "../../../../store/client/endpoint.ts";
import { MemberListResponse } from "../../../../store/proto/gen/rpc.ts";
import { dial } from "../../../../store/proxy/dial.ts";
import type { MemberPool } from "../../../../store/proxy/grpc/member-pool.ts";
import { syncEndpoints } from "../../../../store/proxy/grpc/sync-endpoints.ts";
import { Peer, startProxy } from "../../../compat/proxy/proxy-fixture.ts";
import { freePort, temporaryFolder } from "../../../support/process.ts";
import { TestCa } from "../../../support/store-tls.ts";

test("syncEndpoints() leaves out the proxy's own address, which a member advertises", async () => {
  const stop = new AbortController();
  const list = MemberListResponse.fromPartial({
    members: [{ clientURLs: ["http://127.0.0.1:2", "http://127.0.0.1:3"] }],
  });
  const members = {
    endpoints: [parseEndpoint("127.0.0.1:1")],
    unary: async () => {
      stop.abort();
      return MemberListResponse.encode(list).finish();
    },
  };
  await syncEndpoints(members as unknown as MemberPool, {
    everyMs: 1,
    address: { host: "127.0.0.1", port: 2, isSecure: false, url: "127.0.0.1:2", flag: "listen-addr" },
    clock: systemClock,
    random: systemRandom,
    logger: pino({ enabled: false }),
    signal: stop.signal,
  });
  assert.deepEqual(
    members.endpoints.map(({ text }) => text),
    ["http://127.0.0.1:3"],
  );
});

test("dial() verifies a Unix socket's certificate against the file name, as a client does", async () => {
  const { ca, cert, key } = (await TestCa.make()).contents("members/m1");
  const dialAt = async (name: string) => {
    const path = join(temporaryFolder("dial"), name);
    await using server = createServer({ cert, key }, (socket) =>
      socket.on("error", () => undefined).resume(),
    );
    await once(server.listen(path), "listening");
    const options = { tls: { secureContext: clientContext({ ca }) }, signal: new AbortController().signal };
    (await dial(parseEndpoint(`unixs://${path}`), options)).destroy();
  };
  await dialAt("127.0.0.1:0");
  await assert.rejects(dialAt("other.test:0"), /other\.test/);
});

test("a watch that the proxy rejects before it has reached a member still gets a response header", async () => {
  await using proxy = await startProxy("grpc-proxy", [`--endpoints=127.0.0.1:${await freePort()}`]);
  using peer = new Peer(proxy.endpoint);
  const [refusal] = (await peer.watch("/a", { startRevision: -1 })).responses;
  assert.deepEqual([refusal?.canceled, refusal?.header?.revision], [true, 0]);
});
