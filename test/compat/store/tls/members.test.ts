import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { suite, test } from "node:test";
import { eventually } from "../../../support/process.ts";
import { ctlAt, initialCluster, memberSpec, READY, startMember, TestCa } from "../../../support/store-tls.ts";

const PATIENCE = { timeoutMs: 60_000 };
const ONLY_MEMBERS = "--peer-cert-allowed-cn=logstore-member";

suite("members with TLS", () => {
  test("replicate, forward lease renewals, and send a snapshot to a new member", async () => {
    const ca = await TestCa.make();
    const [m1, m2, m3] = [await memberSpec("m1"), await memberSpec("m2"), await memberSpec("m3")];
    const flagsOf = (name: string) => [
      ...ca.memberFlags(name, ""),
      ...ca.memberFlags(name, "peer-"),
      ONLY_MEMBERS,
      "--snapshot-count=1",
      "--strict-reconfig-check=false",
    ];
    await using first = await startMember(m1, [...flagsOf("m1"), initialCluster([m1, m2])]);
    await using second = await startMember(m2, [...flagsOf("m2"), initialCluster([m1, m2])]);
    for (const member of [first, second]) await member.waitForLine(READY, PATIENCE);
    const asRoot = ca.clientFlags("root");
    assert.equal((await ctlAt(m1, asRoot)("put", "k", "v")).stdout, "OK\n");
    const lease = (await ctlAt(m2, asRoot)("lease", "grant", "600")).stdout.split(" ")[1] ?? "";
    for (const place of [m1, m2])
      assert.match((await ctlAt(place, asRoot)("lease", "keep-alive", "--once", lease)).stdout, /TTL\(600\)/);

    const added = await ctlAt(m1, asRoot)("member", "add", "m3", "--learner", `--peer-urls=${m3.peerUrl}`);
    assert.equal(added.code, 0, added.stderr);
    await using third = await startMember(m3, [
      ...flagsOf("m3"),
      initialCluster([m1, m2, m3]),
      "--initial-cluster-state=existing",
    ]);
    await third.waitForLine(/snapshot/, PATIENCE);
    await eventually(
      async () => assert.equal((await ctlAt(m3, asRoot)("get", "k", "--consistency=s")).stdout, "k\nv\n"),
      PATIENCE,
    );
  });

  test("reject a peer with an agent's certificate, and one whose address does not match its certificate", async () => {
    const ca = await TestCa.make();
    await ca.openssl([
      "req",
      "-new",
      "-key",
      "root.key",
      "-subj",
      "/CN=logstore-member",
      "-addext",
      "subjectAltName=IP:192.0.2.7",
      "-out",
      "far.csr",
    ]);
    await ca.openssl([
      "x509",
      "-req",
      "-in",
      "far.csr",
      "-CA",
      "ca.pem",
      "-CAkey",
      "ca.key",
      "-set_serial",
      "7",
      "-copy_extensions",
      "copy",
      "-out",
      "far.pem",
    ]);
    const cases = [
      [ca.pair("agents/web1"), "its certificate has the common name"],
      [
        { ...ca.pair("root"), cert: join(ca.folder, "far.pem") },
        "it connects from 127.0.0.1, but its certificate is for IP Address:192.0.2.7",
      ],
    ] as const;
    for (const [{ cert, key }, reason] of cases) {
      const [m1, m2] = [await memberSpec("m1"), await memberSpec("m2")];
      const flagsOf = (name: string) => [
        ...ca.memberFlags(name, ""),
        ...ca.memberFlags(name, "peer-"),
        ONLY_MEMBERS,
        initialCluster([m1, m2]),
      ];
      await using first = await startMember(m1, flagsOf("m1"));
      await using _second = await startMember(m2, [
        ...flagsOf("m2"),
        `--peer-client-cert-file=${cert}`,
        `--peer-client-key-file=${key}`,
      ]);
      await first.waitForLine(reason, PATIENCE);
    }
  });

  test("reject a member with a different CA, and log the reason", async () => {
    const [ours, foreign] = await Promise.all([TestCa.make(), TestCa.make()]);
    const [m1, m2] = [await memberSpec("m1"), await memberSpec("m2")];
    const flagsOf = (ca: TestCa, name: string) => [
      ...ca.memberFlags(name, ""),
      ...ca.memberFlags(name, "peer-"),
      initialCluster([m1, m2]),
    ];
    await using first = await startMember(m1, flagsOf(ours, "m1"));
    await using _second = await startMember(m2, flagsOf(foreign, "m2"));
    await first.waitForLine(
      `Cannot connect to ${m2.peerUrl}: its certificate is not signed by a trusted CA`,
      PATIENCE,
    );
    assert.doesNotMatch(first.output(), new RegExp(READY));
  });

  test("generate their certificates with --auto-tls, and keep them across restarts", async () => {
    const [m1, m2] = [await memberSpec("m1"), await memberSpec("m2")];
    const flags = ["--auto-tls", "--peer-auto-tls", initialCluster([m1, m2])];
    await using first = await startMember(m1, flags);
    await using second = await startMember(m2, flags);
    await second.waitForLine(READY, PATIENCE);
    const certificate = join(m1.folder, "fixtures/client/cert.pem");
    const made = readFileSync(certificate);
    await first.stop();
    await using again = await startMember(m1, flags);
    await again.waitForLine(READY, PATIENCE);
    assert.deepEqual(readFileSync(certificate), made);
    assert.equal((await ctlAt(m1, [`--cacert=${certificate}`])("put", "k", "v")).stdout, "OK\n");
  });
});
