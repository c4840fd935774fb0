import assert from "node:assert/strict";
import { existsSync } from "node:fs";
import { suite, test } from "node:test";
import { root } from "../../../packaging/deploy/deployed-files.ts";
import { run } from "../../../support/process.ts";
import { RELEASED } from "../../../support/release.ts";
import { DEBIAN_MANUAL, type PackageManager } from "../package-managers.ts";
import { download } from "../packages.ts";
import { BOTH, processIds, restarts, untilShown } from "../shipping.ts";

/** Installs on systems that are not booted, or that have earlier manual changes. */
export function unusualSystems({ format, manual, drop, createSystem }: PackageManager): void {
  suite(`the ${format} packages`, () => {
    test("install, update and uninstall in a chroot; the image boots with both, and one can be removed alone", async () => {
      await using system = await createSystem();
      for (const [version, step] of [
        ["old", "install"],
        ["new", "update"],
        ["new", "remove"],
        ["new", "purge"],
        ["new", "install"],
      ] as const) {
        download(system, version, format);
        assert.doesNotMatch(await system.sh(manual[step]), /fail|not been booted|not started/i);
      }
      await system.sh("systemctl enable logagent logstore");
      await system.boot();
      for (const unit of BOTH) await untilShown(system, unit, "ActiveState", /^active$/);
      const [agent] = await processIds(system);
      await system.sh(`${drop} logstore`);
      assert.deepEqual(await processIds(system), [agent, "0"]);
      await system.sh("systemctl restart logagent");
    });

    test("keep a user, config and unit that were created by hand for the previous release", async () => {
      await using system = await createSystem();
      const unit = await run("git", ["show", `${RELEASED}:deploy/systemd/logagent.service`], { cwd: root });
      const config = "ip: by-hand\n";
      system.write("/etc/systemd/system/logagent.service", unit.stdout);
      system.write("/etc/logagent/agent.yaml", config);
      // The released unit needs this group.
      await system.sh(
        "groupadd --force --system adm && useradd --system --uid 777 logagent && systemctl enable logagent",
      );
      download(system, "old", format);
      assert.match(
        await system.sh(manual.install),
        /\/etc\/systemd\/system\/logagent.service overrides the packaged unit/,
      );
      await system.boot();
      await untilShown(system, "logagent", "ActiveState", /^active$/);
      download(system, "new", format);
      await restarts(system, ["logagent"], () => system.sh(manual.update));
      assert.equal(await system.sh("id -u logagent"), "777");
      assert.equal(system.read("/etc/logagent/agent.yaml"), config);
      await system.sh(
        "cp /etc/systemd/system/logagent.service copy && systemctl revert logagent && systemctl restart logagent",
      );
      assert.equal(await system.show("logagent", "Type"), "notify");
      await system.sh("cp copy /etc/systemd/system/logagent.service && systemctl daemon-reload");
      await system.sh(manual.remove);
      // If it stayed enabled, it would fail at each boot.
      assert.equal(await system.show("logagent", "UnitFileState"), "disabled");
      assert.equal(await system.show("logagent", "MainPID"), "0");
      assert.equal(system.read("/etc/systemd/system/logagent.service"), unit.stdout);
    });

    if (format !== "deb") return;
    test("restore a deleted config only with --force-confmiss, and keep an edited one", async () => {
      await using system = await createSystem();
      download(system, "old", format);
      await system.sh(manual.install);
      const config = system.read("/etc/logagent/agent.yaml");
      await system.sh("rm /etc/logagent/agent.yaml && echo ETCD_NAME=edited > /etc/logagent/logstore.env");
      download(system, "new", format);
      await system.sh(manual.update);
      assert.equal(existsSync(system.at("/etc/logagent/agent.yaml")), false);
      await system.sh(DEBIAN_MANUAL.restoreConfig);
      assert.equal(system.read("/etc/logagent/agent.yaml"), config);
      assert.equal(await system.sh("stat -c '%a %U:%G' /etc/logagent/agent.yaml"), "640 root:logagent");
      assert.equal(system.read("/etc/logagent/logstore.env"), "ETCD_NAME=edited\n");
    });

    test("obey policy-rc.d, and a purge keeps the data of a store that was installed another way", async () => {
      await using system = await createSystem();
      await system.boot();
      download(system, "old", format);
      await system.sh(`${manual.install}systemctl enable --now logstore`);
      const ran = await processIds(system);
      await system.sh(
        "printf '#!/bin/sh\\nexit 101\\n' > /usr/sbin/policy-rc.d && chmod +x /usr/sbin/policy-rc.d",
      );
      download(system, "new", format);
      await system.sh(manual.update);
      assert.deepEqual(await processIds(system), ran);
      await system.sh(`rm /usr/sbin/policy-rc.d\n${manual.remove}touch /usr/local/bin/logstore`);
      assert.match(await system.sh(manual.purge), /Keeping \/var\/lib\/logstore,/);
      assert.deepEqual(
        BOTH.map((name) => existsSync(system.at(`/var/lib/${name}`))),
        [false, true],
      );
    });
  });
}
