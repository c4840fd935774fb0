import assert from "node:assert/strict";
import { after, before, suite } from "node:test";
import { packageVersion } from "../../../../base/version.ts";
import type { KafkaServer } from "../../../support/kafka/broker.ts";
import { namedBlocks, PACKAGES_PAGE } from "../doc-blocks.ts";
import { differences, type FileTree, fileTree, USERS } from "../file-tree.ts";
import { DEBIAN_MANUAL } from "../package-managers.ts";
import { download, OLD } from "../packages.ts";
import { BOTH, processIds, restarts, startAsDocumented, startLoad, untilShown } from "../shipping.ts";
import { steps } from "../steps.ts";
import { System } from "../system.ts";

const manual = namedBlocks(PACKAGES_PAGE, "Tarball", ["install", "remove", "purge"]);
const SHARED_FOLDERS = [
  "lib/systemd",
  "share/bash-completion",
  "share/doc",
  "share/licenses",
  "share/man/man1",
  "share/man/man5",
].map((folder) => `/usr/local/${folder}`);

/** Takes one booted system from the first run of the tarballs' install script to the purge. */
export function tarball(kafka: KafkaServer): void {
  suite("the lifecycle of the tarballs", () => {
    let system: System;
    let fresh: FileTree;
    before(async () => {
      system = await System.create();
      await system.boot();
      fresh = await fileTree(system);
    });
    after(() => system[Symbol.asyncDispose]());

    const step = steps();
    const install = (version: "old" | "new") => {
      download(system, version, "tar.gz");
      return system.sh(manual.install);
    };
    const refuses = async (script: string, why: RegExp) => {
      const { code, stderr } = await system.try(script);
      assert.match(stderr, why);
      assert.notEqual(code, 0);
    };

    step("without root, the program runs in place and the install script changes nothing", async () => {
      download(system, "new", "tar.gz");
      await system.sh("mkdir /tmp/agent && tar -xf logagent-*.tar.gz -C /tmp/agent --strip-components=1");
      const asNobody = "runuser -u nobody -- /tmp/agent";
      assert.equal(await system.sh(`${asNobody}/bin/logagent --version`), packageVersion());
      await refuses(`${asNobody}/install`, /must be run as root/);
      await refuses("/tmp/agent/install --purge", /^Usage/);
      await refuses("/tmp/agent/install --remove", /is not installed/);
      assert.deepEqual(differences({ before: fresh, after: await fileTree(system) }), []);
    });

    step("an install on a full disk leaves no files", async () => {
      await system.sh("mount -t tmpfs -o size=1m small /usr/local");
      await refuses("/tmp/agent/install", /No space left/);
      assert.equal(await system.sh("find /usr/local -type f && umount /usr/local"), "");
    });

    step(
      "they install under a strict umask and start nothing; the documented start ships a log to Kafka",
      async () => {
        download(system, "new", "tar.gz");
        await system.sh(`umask 077\n${manual.install}`);
        assert.deepEqual(await processIds(system), ["0", "0"]);
        assert.equal(
          await system.sh(
            "stat -c '%a %U:%G' /etc/logagent/{agent.yaml,logstore.env} /var/lib/log{agent,store}",
          ),
          "640 root:logagent\n640 root:logstore\n700 logagent:logagent\n700 logstore:logstore",
        );
        await refuses("/usr/local/lib/logagent/install", /not in an unpacked tarball/);
        await startAsDocumented(system, kafka);
      },
    );

    step("a downgrade and an upgrade under load cause no loss and no duplicates", async () => {
      using log = await startLoad(system, kafka);
      const config = system.read("/etc/logagent/agent.yaml");
      for (const version of ["old", "new"] as const) {
        await restarts(system, BOTH, () => install(version));
        assert.equal(await system.show("logagent", "Type"), version === "old" ? "simple" : "notify");
        assert.equal(
          await system.sh("logagent --version"),
          version === "old" ? OLD.version : packageVersion(),
        );
        await log.flows();
      }
      const { lost, twice } = await log.account();
      assert.deepEqual({ lost, twice }, { lost: 0, twice: 0 });
      assert.equal(system.read("/etc/logagent/agent.yaml"), config);
    });

    step("both run after a boot", async () => {
      await system.shutDown();
      await system.boot();
      for (const unit of BOTH) await untilShown(system, unit, "ActiveState", /^active$/);
    });

    step("the packages take over under load, and the install script refuses to shadow them", async () => {
      using log = await startLoad(system, kafka);
      download(system, "new", "deb");
      await system.sh(`${manual.remove}${DEBIAN_MANUAL.install}systemctl enable --now logstore logagent`);
      const { lost, twice } = await log.account();
      assert.deepEqual({ lost, twice }, { lost: 0, twice: 0 });
      await refuses(manual.install, /the logagent package is already installed/);
      await system.sh(`${DEBIAN_MANUAL.remove}systemctl disable logstore logagent`);
    });

    step("a package warns that a tarball shadows it, and its advice fixes that", async () => {
      await install("new");
      await system.sh("systemctl enable --now logagent");
      const output = await system.sh(DEBIAN_MANUAL.install);
      const [, advice] =
        output.match(/logagent in \/usr\/local overrides this package\. To use the package, run: (.*)/) ?? [];
      assert.ok(advice, output);
      await system.sh(advice);
      const [agent] = await processIds(system);
      assert.equal(await system.sh(`readlink /proc/${agent}/exe`), "/usr/lib/logagent/node");
      await system.sh(DEBIAN_MANUAL.remove);
    });

    step("a later purge of the package keeps the tarball's data, but deletes the config", async () => {
      await install("new");
      assert.match(await system.sh(DEBIAN_MANUAL.purge), /Keeping \/var\/lib\/logagent,/);
      await refuses("cat /etc/logagent/agent.yaml", /No such file/);
    });

    step(
      "removing stops both and leaves the config and the data; purging leaves the users and empty folders",
      async () => {
        const left = async () => differences({ before: fresh, after: await fileTree(system) });
        await install("new");
        await system.sh(`systemctl enable --now logstore logagent\n${manual.remove}`);
        assert.deepEqual(await processIds(system), ["0", "0"]);
        assert.equal(await system.sh("find /usr/local -type f"), "");
        const configs = ["/etc/logagent", "/etc/logagent/agent.yaml", "/etc/logagent/logstore.env"];
        const data = ["/var/lib/logagent", "/var/lib/logstore"];
        assert.deepEqual(await left(), [...USERS, ...SHARED_FOLDERS, ...configs, ...data].sort());
        await system.sh(manual.purge);
        assert.deepEqual(await left(), [...USERS, ...SHARED_FOLDERS].sort());
      },
    );
  });
}
