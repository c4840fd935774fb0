import assert from "node:assert/strict";
import { chmodSync, existsSync, mkdirSync, readdirSync, symlinkSync, writeFileSync } from "node:fs";
import path from "node:path";
import { suite, test } from "node:test";
import { escapeGlob } from "../../../base/patterns/glob.ts";
import { DoctorFixture } from "../../e2e/doctor/doctor-fixture.ts";
import { startLogstore } from "../../support/harness.ts";
import { mustRun } from "../../support/namespace.ts";

const AS_NOBODY = ["--user", "nobody"];

export function fileFixes(): void {
  suite("file access as another user", () => {
    test("fixes access to a config, a folder with shell metacharacters in its name, and a symlink target", async () => {
      await using store = await startLogstore();
      const fixture = new DoctorFixture(store.endpoint);
      const odd = "it's $(touch hit) `touch hit`; a\nb";
      const log = fixture.log(`outer/${odd}/app.log`, 0o640);
      const target = fixture.log("hidden/real.txt", 0o600);
      for (const folder of [path.dirname(log), path.join(fixture.logs, "outer"), path.dirname(target)])
        chmodSync(folder, 0o700);
      symlinkSync(target, path.join(fixture.logs, "link.log"));
      const patterns = [`${escapeGlob(fixture.logs)}/outer/*/*.log`, `${fixture.logs}/link.log`];
      await fixture.put(patterns.map((one) => ({ path: one, topic: "app" })));
      chmodSync(fixture.configFile, 0o600);

      (await fixture.doctor()).all("ok", "config", "sources");
      await fixture.sh(
        (await fixture.doctor(...AS_NOBODY)).has("config", "failed", /user nobody cannot read/).commands,
      );
      const closed = await fixture.doctor(...AS_NOBODY);
      await fixture.sh(
        closed.has("data", "failed", /does not exist, and user nobody cannot create it/).commands,
      );
      await fixture.sh(
        closed.has("sources", "failed", /outer: it has owner root:root and mode 0700/).commands,
      );
      await fixture.sh(closed.has("sources", "failed", /link.log: .*hidden has owner/).commands);
      // The inner folder was not visible until the outer one was fixed.
      await fixture.sh((await fixture.doctor(...AS_NOBODY)).has("sources", "failed", /touch hit/).commands);
      fixture.log(`outer/${odd}/rotated-in.log`, 0o640);
      const fixed = await fixture.doctor(...AS_NOBODY);
      fixed.all("ok", "config", "data", "sources");
      fixed.has("sources", "ok", /2 files/);
      assert.ok(!existsSync(path.join(fixture.folder, "hit")));
      assert.deepEqual(readdirSync(fixture.dataDir), []);
    });

    test("diagnoses a root-owned data folder, a corrupt file in it, and a full disk", async () => {
      await using store = await startLogstore();
      const fixture = new DoctorFixture(store.endpoint);
      await fixture.put([{ path: fixture.log("app.log"), topic: "app" }]);
      mkdirSync(fixture.dataDir);
      mustRun("mount", "-t", "tmpfs", "-o", "size=2m,mode=0700", "none", fixture.dataDir);
      using _mount = { [Symbol.dispose]: () => mustRun("umount", fixture.dataDir) };
      await (await fixture.startAgent()).stop();
      await fixture.sh(
        (await fixture.doctor(...AS_NOBODY)).has("data", "failed", /cannot write to/).commands,
      );
      await fixture.sh(
        (await fixture.doctor(...AS_NOBODY)).has("data", "failed", /cannot read and write/).commands,
      );
      writeFileSync(path.join(fixture.dataDir, "last-good.json"), "{");
      writeFileSync(path.join(fixture.dataDir, "ballast"), Buffer.alloc(1500 * 1024));
      const full = await fixture.doctor(...AS_NOBODY);
      assert.match(await fixture.sh(full.has("disk", "failed").commands), /1\.\dM/);
      await fixture.sh(full.has("data", "warning", /last-good.json/).commands);
      (await fixture.doctor(...AS_NOBODY)).all("ok", "data");
    });

    test("times out on a file that blocks in open()", async () => {
      const fixture = new DoctorFixture("http://127.0.0.1:1");
      const ca = path.join(fixture.folder, "ca.pem");
      mustRun("mkfifo", ca);
      fixture.configure({ store: { tls: { ca } } });
      const report = await fixture.doctor("--timeout", "2");
      report.has("agent", "failed", /did not finish: no response within 30 s/);
      report.all("skipped", "config", "store", "sources");
    });

    test("diagnoses an agent in another PID namespace", async () => {
      await using store = await startLogstore();
      const fixture = new DoctorFixture(store.endpoint);
      await fixture.put([]);
      const agent = await fixture.startAgent(["unshare", "--pid", "--kill-child", "--mount-proc"]);
      await using _end = { [Symbol.asyncDispose]: async () => void (await agent.kill()) };
      const report = await fixture.doctor();
      report.has("agent", "failed", /is not visible from here/);
      report.all("skipped", "data");
      const inside = "nsenter --pid=/proc/%/ns/pid_for_children --mount=/proc/%/ns/mnt".replaceAll(
        "%",
        `${agent.pid}`,
      );
      assert.match(
        await fixture.sh([`${inside} logagent doctor --timeout 60 --config ${fixture.configFile}`]),
        /^ok +agent +running as process 1$/m,
      );
    });

    test("detects an agent stopped by SIGSTOP, and a config edited since the agent started", async () => {
      await using store = await startLogstore();
      const fixture = new DoctorFixture(store.endpoint);
      await fixture.put([]);
      await using agent = await fixture.startAgent();
      process.kill(agent.pid, "SIGSTOP");
      await fixture.sh((await fixture.doctor()).has("agent", "failed", /stopped/).commands);
      fixture.configure({ logLevel: "debug" });
      const report = await fixture.doctor();
      report.has("agent", "ok", /running as/);
      report.has("agent", "warning", /changed since the agent started/);
      await agent.kill();
      (await fixture.doctor()).all("ok", "identity");
    });
  });
}
