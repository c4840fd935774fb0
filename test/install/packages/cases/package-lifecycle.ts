import assert from "node:assert/strict";
import { globSync, statSync, truncateSync } from "node:fs";
import { after, before, suite } from "node:test";
import { packageVersion } from "../../../../base/version.ts";
import type { KafkaServer } from "../../../support/kafka/broker.ts";
import { eventually } from "../../../support/process.ts";
import { differences, type FileTree, fileTree, USERS } from "../file-tree.ts";
import type { PackageManager } from "../package-managers.ts";
import { download, OLD } from "../packages.ts";
import { BOTH, processIds, restarts, startAsDocumented, startLoad, untilShown } from "../shipping.ts";
import { steps } from "../steps.ts";
import { HOME, LONG_WAIT, type System } from "../system.ts";

/** Takes one booted system from the first install to the purge. Each test builds on the previous one. */
export function packageLifecycle(
  { format, manual, leftByRemove, createSystem }: PackageManager,
  kafka: KafkaServer,
): void {
  suite(`the lifecycle of the ${format} packages`, () => {
    let system: System;
    let fresh: FileTree;
    before(async () => {
      system = await createSystem();
      await system.boot();
      fresh = await fileTree(system);
    });
    after(() => system[Symbol.asyncDispose]());

    const step = steps();
    const left = async () => differences({ before: fresh, after: await fileTree(system) });
    const change = (version: "old" | "new") => {
      download(system, version, format);
      return system.sh(version === "old" ? manual.back : manual.update);
    };

    step("they install without Node, create users and folders, and start nothing", async () => {
      assert.equal((await system.try("command -v node")).code, 1);
      download(system, "new", format);
      await system.sh(manual.install);
      for (const unit of BOTH) {
        assert.equal(await system.show(unit, "ActiveState"), "inactive");
        assert.equal(await system.show(unit, "UnitFileState"), "disabled");
        assert.equal(await system.sh(`stat -c '%a %U' /var/lib/${unit}`), `700 ${unit}`);
        assert.match(await system.sh(`getent passwd ${unit}`), /^\w+:x:\d{3}:.*nologin$/);
      }
      assert.equal(
        await system.sh("stat -c '%a %U:%G' /etc/logagent/{agent.yaml,logstore.env}"),
        "640 root:logagent\n640 root:logstore",
      );
      const groups = format === "deb" ? "logagent adm systemd-journal" : "logagent systemd-journal";
      assert.equal(await system.sh("id -Gn logagent"), groups);
    });

    step("the documented start ships a log to Kafka, and only loopback ports are open", async () => {
      await startAsDocumented(system, kafka);
      const rows = (await system.sh("ss --listening --tcp --udp --numeric --processes --no-header")).split(
        "\n",
      );
      // Sockets without a visible owner belong to processes outside the container.
      const ours = rows.filter((row) => row.includes("users:")).map((row) => row.split(/\s+/)[4] ?? "");
      const ports = ours.map((address) => address.replace(/^(?:127\.0\.0\.1|\[::1\]):/, ""));
      assert.deepEqual([...new Set(ports)].sort(), ["2379", "2380", "2381"]);
    });

    step("two downgrades and upgrades under load cause no loss and no duplicates", async (context) => {
      // The old unit does not start without this group.
      await system.sh("groupadd --force --system adm");
      using log = await startLoad(system, kafka);
      const config = system.read("/etc/logagent/agent.yaml");
      for (const [round, version] of (["old", "new", "old", "new"] as const).entries()) {
        await system.sh(`logctl put /round/${round} ${version}`);
        await restarts(system, BOTH, () => change(version));
        assert.equal(await system.show("logagent", "Type"), version === "old" ? "simple" : "notify");
        assert.equal(
          await system.sh("logagent --version"),
          version === "old" ? OLD.version : packageVersion(),
        );
        await log.flows();
        const keys = await eventually(() => system.sh("logctl get --prefix --keys-only /round/"), LONG_WAIT);
        assert.equal(keys.split(/\n+/).length, round + 1);
      }
      const { written, lost, twice } = await log.account();
      context.diagnostic(`${written} lines written, ${lost} lost, ${twice} twice`);
      assert.deepEqual({ lost, twice }, { lost: 0, twice: 0 });
      assert.equal(system.read("/etc/logagent/agent.yaml"), config);
    });

    step(
      "an update while Kafka is offline loses nothing, and resends only unacknowledged lines",
      async (context) => {
        await change("old");
        using log = await startLoad(system, kafka);
        const acknowledged = await log.flows();
        await log.flows();
        await kafka.kill();
        await change("new");
        await kafka.restart();
        const { written, lost, twice, firstTwice } = await log.account();
        context.diagnostic(`${written} lines written, ${lost} lost, ${twice} twice`);
        assert.equal(lost, 0);
        assert.ok(
          firstTwice >= acknowledged,
          `line ${firstTwice} came twice, of ${acknowledged} acknowledged`,
        );
      },
    );

    step("a corrupt package changes nothing, and both programs keep running", async () => {
      const ran = await processIds(system);
      download(system, "old", format);
      for (const file of globSync(system.at(`${HOME}/*.${format}`)))
        truncateSync(file, statSync(file).size >> 1);
      // apt would refuse them before any script has run.
      const { code } = await system.try(format === "deb" ? "dpkg --install ./*.deb" : manual.back);
      assert.notEqual(code, 0);
      assert.deepEqual(await processIds(system), ran);
      assert.equal(await system.sh("logagent --version"), packageVersion());
    });

    step(
      "an update leaves a stopped unit stopped, and succeeds with a warning if the agent can't start",
      async () => {
        await system.sh("systemctl stop logstore");
        await change("old");
        const config = system.read("/etc/logagent/agent.yaml");
        system.write("/etc/logagent/agent.yaml", `${config}\nunknown: 1\n`);
        assert.match(await change("new"), /logagent failed to restart.*journalctl -u logagent/);
        assert.equal(await system.show("logstore", "ActiveState"), "inactive");
        system.write("/etc/logagent/agent.yaml", config);
        await untilShown(system, "logagent", "ActiveState", /^active$/);
      },
    );

    step("both run after a boot", async () => {
      await system.shutDown();
      await system.boot();
      for (const unit of BOTH) await untilShown(system, unit, "ActiveState", /^active$/);
    });

    step("removing stops both, and leaves the users, the config and the data", async () => {
      await system.sh(manual.remove);
      assert.equal((await system.try("grep -ls '^/usr/[a-z]*/log' /proc/[0-9]*/cmdline")).stdout, "");
      assert.deepEqual(await processIds(system), ["0", "0"]);
      assert.deepEqual(
        await left(),
        [...USERS, ...leftByRemove, "/var/lib/logagent", "/var/lib/logstore"].sort(),
      );
    });

    step("purging leaves only the users", async () => {
      await system.sh(manual.purge);
      assert.deepEqual(await left(), USERS);
    });
  });
}
