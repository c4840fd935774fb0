import assert from "node:assert/strict";
import { X509Certificate } from "node:crypto";
import { existsSync, readFileSync, statSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { suite, test } from "node:test";
import { root } from "../../../../scripts/build/dependency-cache.js";
import { run, temporaryFolder } from "../../../support/process.ts";
import { TestCa } from "../../../support/store-tls.ts";

suite("deploy/certificates", () => {
  test("issues more certificates from the same CA, even from a list saved on Windows", async () => {
    const ca = await TestCa.make();
    const before = readFileSync(ca.ca);
    const list = join(ca.folder, "agents.txt");
    writeFileSync(list, "\ufeff10.0.0.7\r\n\r\n# the shop\r\nfd00::8\r\n");
    await ca.issue([
      "--agents",
      list,
      "--member",
      "m4=fd00::4,store4.example.com",
      "--proxy",
      "p1=10.0.1.20",
    ]);
    const certificateOf = (holder: string) => new X509Certificate(readFileSync(ca.pair(holder).cert));

    assert.deepEqual(readFileSync(ca.ca), before);
    for (const holder of ["agents/10.0.0.7", "agents/fd00::8", "members/m4"]) {
      assert.ok(certificateOf(holder).verify(new X509Certificate(before).publicKey), holder);
      assert.equal(statSync(ca.pair(holder).key).mode & 0o777, 0o600);
    }
    const member = certificateOf("members/m4");
    assert.ok(member.checkIP("fd00::4") && member.checkHost("store4.example.com"));
    const proxy = certificateOf("proxies/p1");
    assert.deepEqual([proxy.subject, proxy.checkIP("10.0.1.20")], ["CN=logstore-proxy", "10.0.1.20"]);
  });

  test("refuses a name that would change a path or a subject, and writes nothing", async () => {
    const out = join(temporaryFolder("certificates"), "out");
    for (const args of [
      ["--agent", "../ca"],
      ["--agent", "a/CN=root"],
      ["--agent", "*"],
      ["--member", "m1"],
      ["--days", "x", "--agent", "a"],
    ]) {
      const { code, stderr } = await run(join(root, "deploy/certificates"), ["--out", out, ...args]);
      assert.deepEqual([code, /cannot use/.test(stderr), existsSync(out)], [2, true, false], args.join(" "));
    }
  });
});
