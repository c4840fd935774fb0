import assert from "node:assert/strict";
import { existsSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { suite, test } from "node:test";
import { etcdctl } from "../../support/etcd/etcd.ts";
import { runBin, spawnBin, temporaryFolder } from "../../support/process.ts";
import { READY, TestCa } from "../../support/store-tls.ts";

const PATIENCE = { timeoutMs: 60_000 };

function memberFlags(name: string, { client, peer }: { client: string; peer: string }): string[] {
  return [
    `--name=${name}`,
    `--listen-client-urls=${client}`,
    `--advertise-client-urls=${client}`,
    `--listen-peer-urls=${peer}`,
    `--initial-advertise-peer-urls=${peer}`,
  ];
}

suite("Unix sockets", () => {
  test("carry client and peer traffic, with and without TLS, using etcd's URL syntax", async () => {
    const ca = await TestCa.make();
    await ca.issue(["a", "b"].flatMap((name) => ["--member", `${name}=localhost`]));
    const cwd = temporaryFolder("sockets");
    const places = {
      a: { client: `unix://${cwd}/a.sock`, peer: "unixs://localhost:1" },
      b: { client: "unixs://localhost:2379", peer: `unixs://${cwd}/b-peer.sock` },
    };
    const start = (name: "a" | "b") =>
      spawnBin(
        "logstore",
        [
          ...memberFlags(name, places[name]),
          ...ca.memberFlags(name, "peer-"),
          ...(name === "b" ? ca.memberFlags(name, "") : []),
          `--initial-cluster=a=${places.a.peer},b=${places.b.peer}`,
        ],
        { cwd },
      );
    await using a = await start("a");
    await using b = await start("b");
    for (const member of [a, b]) await member.waitForLine(READY, PATIENCE);
    assert.equal((await etcdctl(["put", "k", "v"], { endpoint: places.a.client })).stdout, "OK\n");
    // The handshakes overlap, and the clients have no remote address to tell them apart.
    const read = () =>
      etcdctl([...ca.clientFlags("root"), "--command-timeout=30s", "get", "k"], {
        endpoint: places.b.client,
        cwd,
      });
    for (const { stdout, stderr } of await Promise.all([read(), read(), read()]))
      assert.equal(stdout, "k\nv\n", stderr);
  });

  test("are reclaimed from a killed member but never from a running one, and other files are not removed", async () => {
    const cwd = temporaryFolder("sockets");
    const flags = (name: string, client: string) =>
      memberFlags(name, { client, peer: `unix://${name}-peer` });
    await using killed = await spawnBin("logstore", flags("a", "unix://client"), { cwd, readyLine: READY });
    await killed.kill();
    await using member = await spawnBin("logstore", flags("a", "unix://client"), { cwd, readyLine: READY });

    writeFileSync(join(cwd, "notes"), "kept");
    for (const [url, problem] of [
      ["unix://client", /the socket is in use by another process/],
      ["unix://notes", /the path exists and is not a socket/],
      ["unix://no/folder", /its directory does not exist/],
    ] as const) {
      const { code, stderr } = await runBin("logstore", flags("b", url), { cwd });
      assert.equal(code, 1);
      assert.match(stderr, problem);
    }
    assert.equal(readFileSync(join(cwd, "notes"), "utf8"), "kept");
    assert.equal((await etcdctl(["put", "k", "v"], { endpoint: `unix://${cwd}/client` })).stdout, "OK\n");
    await member.stop();
    assert.equal(existsSync(join(cwd, "client")), false);
  });
});
