import assert from "node:assert/strict";
import { test } from "node:test";
import { eventually, freePort } from "../../../support/process.ts";
import { ctlAt, initialCluster, memberSpec, startMember, TestCa } from "../../../support/store-tls.ts";

const PATIENCE = { timeoutMs: 60_000, intervalMs: 250 };

test("members with TLS dial back, for messages and for lease renewals", async () => {
  const ca = await TestCa.make();
  const [m1, m2] = [await memberSpec("m1"), await memberSpec("m2")];
  const flagsOf = (name: string) => [
    ...ca.memberFlags(name, ""),
    ...ca.memberFlags(name, "peer-"),
    initialCluster([m1, m2]),
  ];
  await using first = await startMember(m1, flagsOf("m1"));
  await using _hidden = await startMember(m2, [
    ...flagsOf("m2"),
    `--listen-peer-urls=https://127.0.0.1:${await freePort()}`,
  ]);
  await first.waitForLine("using a reverse connection", PATIENCE);
  const ctl = (place: typeof m1, ...args: string[]) =>
    eventually(async () => {
      const { code, stdout, stderr } = await ctlAt(place, ca.clientFlags("root"))(...args);
      assert.equal(code, 0, stderr);
      return stdout;
    }, PATIENCE);
  const lease = (await ctl(m1, "lease", "grant", "600")).split(" ")[1] ?? "";
  // Whichever member leads, the other has to forward the renewal to it.
  for (const place of [m1, m2])
    assert.match(await ctl(place, "lease", "keep-alive", "--once", lease), /TTL\(600\)/);
});
