import assert from "node:assert/strict";
import { execFile } from "node:child_process";
import dns from "node:dns";
import { test } from "node:test";
import { promisify } from "node:util";
import { clientEndpointsBySrv, systemResolveSrv } from "../../../../base/net/srv-records.ts";
import { startDnsServer } from "../../../support/fakes/dns-server.ts";

test("clientEndpointsBySrv() lists https before http, by priority, and fails only if both SRV lookups do", async () => {
  await using server = await startDnsServer({
    "_etcd-client._tcp.example.test": [{ host: "127.0.0.1", port: 1 }],
    "_etcd-client-ssl._tcp.example.test": [
      { host: "b.example.test.", port: 3, priority: 2 },
      { host: "a.example.test.", port: 2, priority: 1 },
    ],
    "_etcd-client-ssl-blue._tcp.example.test": [{ host: "blue.example.test", port: 4 }],
    "_etcd-client-none._tcp.example.test": [{ host: ".", port: 0 }],
  });
  dns.setServers([server.address]);
  const find = (serviceName: string): Promise<string[]> =>
    clientEndpointsBySrv({ domain: "example.test", serviceName, resolve: systemResolveSrv });
  assert.deepEqual(await find(""), [
    "https://a.example.test:2",
    "https://b.example.test:3",
    "http://127.0.0.1:1",
  ]);
  assert.deepEqual(await find("blue"), ["https://blue.example.test:4"]);
  assert.deepEqual(await find("none"), []);
  await assert.rejects(find("red"), /dns lookup errors: .*_etcd-client-ssl-red\..* and .*_etcd-client-red\./);
});

test("startDnsServer() provides an environment that makes it a child process's only name server", async () => {
  await using server = await startDnsServer();
  const { stdout } = await promisify(execFile)(process.execPath, ["-p", "dns.getServers().join()"], {
    env: server.env,
  });
  assert.equal(stdout, `${server.address}\n`);
});
