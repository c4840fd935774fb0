import assert from "node:assert/strict";
import { test } from "node:test";
import { etcdProgram } from "../../support/etcd/etcd.ts";
import { startProcess } from "../../support/process.ts";
import { ctlAt, memberSpec, READY, startMember, TestCa } from "../../support/store-tls.ts";

const SETUP = [
  "user add root --no-password",
  "user grant-role root root",
  "user add logagent-web1 --no-password",
  "role add web",
  "role grant-permission web read /a",
  "user grant-role logagent-web1 web",
  "auth enable",
  "put /a first",
];

for (const transport of ["own", "grpc-js"]) {
  test(`etcdctl authenticates by its certificate, and its watch ends when the role is revoked (${transport})`, async () => {
    const [ca, place] = await Promise.all([TestCa.make(), memberSpec("m1", "http")]);
    await using member = await startMember(place, [
      ...ca.memberFlags("m1", ""),
      `--grpc-transport=${transport}`,
    ]);
    await member.waitForLine(READY);
    const root = ctlAt(place, ca.clientFlags("root"));
    for (const line of SETUP) assert.equal((await root(...line.split(" "))).code, 0, line);
    const flags = ca.clientFlags("agents/web1");
    assert.match((await ctlAt(place, flags)("put", "/a", "x")).stderr, /etcdserver: permission denied/);
    await using watch = await startProcess(
      await etcdProgram("etcdctl"),
      [...flags, `--endpoints=${place.clientUrl}`, "watch", "/a", "--rev=1"],
      { readyLine: "first" },
    );
    assert.equal((await root("user", "revoke-role", "logagent-web1", "web")).code, 0);
    await watch.exited;
    assert.match(watch.output(), /watch is canceled by the server/);
  });
}
