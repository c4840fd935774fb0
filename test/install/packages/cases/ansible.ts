import assert from "node:assert/strict";
import { copyFileSync, cpSync, globSync } from "node:fs";
import path from "node:path";
import { after, before, suite } from "node:test";
import { packageVersion } from "../../../../base/version.ts";
import { root } from "../../../../scripts/build/dependency-cache.js";
import type { KafkaServer } from "../../../support/kafka/broker.ts";
import { consumeAll } from "../../../support/kafka/consume.ts";
import { namedBlocks } from "../doc-blocks.ts";
import { createAnsibleHost, type PackageManager } from "../package-managers.ts";
import { NEXT_VERSION, packagesFolder } from "../packages.ts";
import { steps } from "../steps.ts";
import { HOME, LONG_WAIT, type System } from "../system.ts";

const DOCUMENTED = namedBlocks("docs/guides/ansible.md", "Deploy only the agents", ["play"]).play.trim();
const HOST = "web1.example.com";
const CONFIG = { ip: HOST, allow: ["/var/log/**"], sink: { brokers: ["kafka1:9092"] } };

/** Runs deploy/ansible with Debian's Ansible. The system is both the control node and the managed host. */
export function ansible(format: PackageManager["format"], kafka: KafkaServer): void {
  suite(`the Ansible example with the ${format}`, () => {
    const topic = `app-${format}`;
    let system: System;
    before(async () => {
      system = await createAnsibleHost(format);
      await system.boot();
      cpSync(path.join(root, "deploy/ansible"), system.at(HOME), { recursive: true });
      for (const [version, name] of [
        ["new", "logagent"],
        ["next", "next"],
      ] as const) {
        const [file = ""] = globSync(path.join(packagesFolder(version), `logagent*.${format}`));
        copyFileSync(file, system.at(`${HOME}/${name}.${format}`));
      }
      await system.sh(`sed -i 's/topic: app$/topic: ${topic}/' inventory.yml`);
      await kafka.createTopic(topic);
    });
    after(() => system[Symbol.asyncDispose]());

    const step = steps();
    const pid = () => system.show("logagent", "MainPID");
    const play = (variables: object = {}, flags = "") => {
      system.write(`${HOME}/variables.json`, JSON.stringify(variables));
      const local = `--connection local --limit ${HOST} --diff --extra-vars @variables.json`;
      return system.sh(`LC_ALL=C.UTF-8 ${DOCUMENTED} ${local} ${flags}`);
    };
    const ships = async (file: string) => {
      system.write(file, `a line of ${file}\n`);
      await consumeAll({
        brokers: kafka.brokers,
        topic,
        until: (records) => records.some(({ value }) => value.toString() === `a line of ${file}`),
        timeoutMs: LONG_WAIT.timeoutMs,
      });
    };

    step("the first run starts an agent that ships, and the second changes nothing", async () => {
      await play();
      await ships("/var/log/app/first.log");
      assert.equal(await system.sh("systemctl is-enabled logagent"), "enabled");
      assert.match(await play(), /changed=0 /);
      assert.match(await play({}, "--check"), /changed=0 /);
    });

    step("an invalid config fails the play, and replaces nothing", async () => {
      const state = async () => [await pid(), await system.sh("cat /etc/logagent/{agent.yaml,collect.json}")];
      const previous = await state();
      await assert.rejects(play({ logagent_config: { ...CONFIG, alow: [] } }), /unknown.*alow/i);
      await assert.rejects(
        play({ logagent_collect: [{ path: "/etc/app.log", topic }] }),
        /not covered by the allow option/,
      );
      assert.deepEqual(await state(), previous);
    });

    step("a new collect config, secrets and files need no restart, and are not printed", async () => {
      const previous = await pid();
      system.write(`${HOME}/agent.keytab`, "hunter2");
      const output = await play({
        logagent_collect: [{ path: "/var/log/other/*.log", topic }],
        logagent_secrets: { password: "hunter2" },
        logagent_files: ["agent.keytab"],
      });
      assert.doesNotMatch(output, /hunter2/);
      for (const file of ["/etc/logagent/password", "/etc/logagent/agent.keytab"])
        assert.equal(
          await system.sh(`stat -c '%a %U:%G' ${file}; cat ${file}`),
          "640 root:logagent\nhunter2",
        );
      await ships("/var/log/other/second.log");
      assert.equal(await pid(), previous);
    });

    step("a new agent config restarts the agent", async () => {
      const previous = await pid();
      await play({ logagent_config: { ...CONFIG, sink: { ...CONFIG.sink, compression: "none" } } });
      assert.notEqual(await pid(), previous);
      await ships("/var/log/app/third.log");
    });

    step("an upgrade and a downgrade each restart the agent, and a second run does not", async () => {
      // Restore the config, so that only the package can cause a restart.
      await play();
      for (const [name, version] of [
        ["next", NEXT_VERSION],
        ["logagent", packageVersion()],
      ]) {
        const variables = { logagent_package: `${name}.${format}` };
        const previous = await pid();
        await play(variables);
        assert.equal(await system.sh("logagent --version"), version);
        const restarted = await pid();
        assert.notEqual(restarted, previous);
        await ships(`/var/log/app/${name}.log`);
        assert.match(await play(variables), /changed=0 /);
        assert.equal(await pid(), restarted);
      }
    });

    step("a package of the other format is refused", async () => {
      const logagent_package = format === "deb" ? "logagent.rpm" : "logagent.deb";
      await assert.rejects(
        play({ logagent_package }),
        new RegExp(`Set logagent_package to a .${format} file`),
      );
    });

    step("without a collect config, the agent is set up for a store", async () => {
      await system.sh("sed -i '/^    logagent_collect:/,/^$/d' inventory.yml");
      await play({ logagent_config: { ...CONFIG, store: { endpoints: ["http://store1:2379"] } } });
      assert.doesNotMatch(system.read("/etc/logagent/agent.yaml"), /collectFile/);
      assert.equal(await system.show("logagent", "ActiveState"), "active");
    });
  });
}
