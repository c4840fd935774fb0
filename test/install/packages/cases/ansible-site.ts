import assert from "node:assert/strict";
import { copyFileSync, globSync } from "node:fs";
import path from "node:path";
import { after, before, suite } from "node:test";
import type { KafkaServer } from "../../../support/kafka/broker.ts";
import { consumeAll } from "../../../support/kafka/consume.ts";
import { mustRun } from "../../../support/namespace.ts";
import { eventually } from "../../../support/process.ts";
import { namedBlocks } from "../doc-blocks.ts";
import { createAnsibleHost } from "../package-managers.ts";
import { download, NEXT_VERSION, packagesFolder } from "../packages.ts";
import { steps } from "../steps.ts";
import { HOME, LONG_WAIT, type System } from "../system.ts";

const GUIDE = "docs/guides/ansible.md";
const { install, copy } = namedBlocks(GUIDE, "Prepare", ["install", "copy"]);
const { deploy } = namedBlocks(GUIDE, "Deploy", ["deploy"]);
const { ship } = namedBlocks(GUIDE, "Ship a file", ["ship"]);
const EXPORTS = ship.replaceAll(/^(?!export ).*\n/gm, "");

const FOLDER = `${HOME}/deploy/ansible`;
const INVENTORY = `${FOLDER}/site-inventory.yml`;
const TOPIC = "site";
const BRIDGE = "site0";
const PLAY_WAIT = { timeoutMs: 1_200_000 };
/** Has characters that a shell or printf would interpret. */
const PASSWORD = "hunter2$x\\n%s:*";
/** The members' addresses are those of the example inventory. web201 is also the control node. */
const ADDRESSES = {
  store1: "10.0.1.10",
  store2: "10.0.1.11",
  store3: "10.0.1.12",
  web001: "10.0.1.21",
  web002: "10.0.1.22",
  web201: "10.0.1.23",
} as const;
type Machine = keyof typeof ADDRESSES;
const MEMBERS: readonly Machine[] = ["store1", "store2", "store3"];
/** The other machines run Debian. */
const RPM_MACHINES: readonly Machine[] = ["store3", "web002"];
/** The other hosts of the example inventory don't exist. */
const EXISTING = "--limit 'logstore,web001*,web002*'";
const STORE = "--limit logstore";

/** Follows the guide with the packaged playbooks, over SSH and sudo. */
export function ansibleSite(kafka: KafkaServer): void {
  suite("the Ansible site", () => {
    const systems = {} as Record<Machine, System>;
    let control: System;
    before(async () => {
      await bootMachines(systems);
      control = systems.web201;
      await prepareControlNode(control);
      await kafka.createTopic(TOPIC);
    });
    after(async () => {
      for (const system of Object.values(systems)) await system[Symbol.asyncDispose]();
      mustRun("ip", "link", "delete", BRIDGE);
    });

    const step = steps();
    const asRoot = (script: string) => control.sh(`cd ${FOLDER}\n${EXPORTS}${script}`);
    const asAnn = (password: string, script: string) =>
      asRoot(`export ETCDCTL_USER=ann ETCDCTL_PASSWORD='${password}'\n${script}`);
    const ofMembers = (property: string) =>
      Promise.all(MEMBERS.map((name) => systems[name].show("logstore", property)));
    const ships = async (name: Machine, line: string) => {
      systems[name].write(`/var/log/app/${line}.log`, `${line}\n`);
      await consumeAll({
        brokers: kafka.brokers,
        topic: TOPIC,
        until: (records) => records.some(({ value }) => value.toString() === line),
        timeoutMs: LONG_WAIT.timeoutMs,
      });
    };
    const restartsOneAtATime = async (variables: object) => {
      const [previousStart = ""] = await ofMembers("ActiveEnterTimestampMonotonic");
      await play(control, STORE, variables);
      const stops = await ofMembers("ActiveExitTimestampMonotonic");
      const starts = await ofMembers("ActiveEnterTimestampMonotonic");
      const events = [previousStart, ...stops.flatMap((stop, index) => [stop, starts[index]])].map(Number);
      assert.deepEqual(
        events,
        events.toSorted((one, other) => one - other),
      );
    };

    step("the first run starts three members, and agents that ship", async () => {
      await play(control, EXISTING);
      assert.equal((await asRoot("logctl endpoint health --cluster")).match(/ is healthy/g)?.length, 3);
      assert.deepEqual(await ofMembers("UnitFileState"), ["enabled", "enabled", "enabled"]);
      await asRoot(ship.replace('"topic": "app"', `"topic": "${TOPIC}"`));
      await ships("web001", "first");
      await ships("web002", "second");
      assert.equal(await asRoot("logctl agents --state online --count"), "2");
    });

    step("clients need a certificate, and have only the permissions of their role", async () => {
      await assert.rejects(asRoot("unset ETCDCTL_CERT ETCDCTL_KEY; logctl auth status"), /certificate/);
      const agent = "certificates/agents/web001.example.com";
      await assert.rejects(
        asRoot(
          `ETCDCTL_CERT=${agent}.pem ETCDCTL_KEY=${agent}.key logctl del /logagent/groups/all/collect_config`,
        ),
        /permission denied/,
      );
      await asAnn(PASSWORD, "logctl del /logagent/groups/web/collect_config");
      await assert.rejects(asAnn(PASSWORD, "logctl user list"), /permission denied/);
    });

    step("the second run changes nothing", async () => {
      const state = async () => [await ofMembers("InvocationID"), await asRoot("logctl auth status")];
      const previous = await state();
      for (const flags of [EXISTING, `${EXISTING} --check`])
        assert.equal((await play(control, flags)).match(/ changed=0 /g)?.length, 5);
      assert.deepEqual(await state(), previous);
    });

    step("a control node without the CA replaces no certificate", async () => {
      const previous = systems.store1.read("/etc/logstore/member.pem");
      const variables = { logstore_certificates: `${HOME}/missing` };
      await assert.rejects(play(control, EXISTING, variables), /does not have this store's CA/);
      await assert.rejects(play(control, "--limit 'web001*'", variables), /missing\/\w+\.pem/);
      await control.sh("test ! -e missing");
      assert.equal(systems.store1.read("/etc/logstore/member.pem"), previous);
    });

    step("a store that was set up by hand, or that trusts a further CA, is left alone", async () => {
      await systems.store1.sh("mv /etc/logstore/ca.pem /etc/logstore/saved.pem");
      await assert.rejects(play(control, STORE), /"stderr": "Cannot take over a store/);
      await systems.store1.sh("cd /etc/logstore; cat saved.pem member.pem > ca.pem");
      await assert.rejects(play(control, STORE), /does not have this store's CA/);
      await systems.store1.sh("mv /etc/logstore/saved.pem /etc/logstore/ca.pem");
    });

    step("an invalid config stops the run at the first member", async () => {
      const [, ...others] = await ofMembers("InvocationID");
      const variables = { logstore_env: { ETCD_SNAPSHOT_COUNT: "many" } };
      await assert.rejects(play(control, STORE, variables), /Unable to \w+ service logstore/);
      await assert.rejects(
        play(control, "--limit 'store2*'", { ...variables, logstore_health_retries: 1 }),
        /10\.0\.1\.10:2379 is unhealthy/,
      );
      assert.deepEqual((await ofMembers("InvocationID")).slice(1), others);
    });

    step("a host that is added later ships, even while a member is offline", async () => {
      control.write(INVENTORY, control.read(INVENTORY).replace("[001:200]", "[001:201]"));
      await play(control, "--limit web201.example.com");
      await ships("web201", "third");
    });

    step("a fixed config brings the member back, and restarts the others one at a time", async () => {
      await restartsOneAtATime({ logstore_env: { ETCD_SNAPSHOT_COUNT: 5000 } });
      for (const name of MEMBERS)
        await systems[name].sh(
          "grep -zx ETCD_SNAPSHOT_COUNT=5000 /proc/$(systemctl show --value --property MainPID logstore)/environ",
        );
    });

    step("a changed config restarts all members one at a time, even after an interrupted run", async () => {
      await systems.store1.sh("sed -i /SNAPSHOT_COUNT/d /etc/logagent/logstore.env");
      await restartsOneAtATime({});
    });

    step("new certificates, passwords and roles need no restart", async () => {
      const invocations = await ofMembers("InvocationID");
      await asRoot("find certificates -name '*.pem' ! -name ca.pem -delete");
      await play(control, EXISTING, { logstore_users: { ann: { role: "viewer", password: "hunter2-new" } } });
      const served = await asRoot(
        `openssl s_client -connect ${ADDRESSES.store1}:2379 -cert $ETCDCTL_CERT -key $ETCDCTL_KEY < /dev/null`,
      );
      assert.ok(served.includes(control.read(`${FOLDER}/certificates/members/store1.example.com.pem`)));
      assert.match(await asAnn("hunter2-new", "logctl user get ann"), /^Roles: viewer$/m);
      assert.deepEqual(await ofMembers("InvocationID"), invocations);
    });

    step("a member that lost its disk joins the existing cluster", async () => {
      await systems.store2.sh(`apt-get purge -y logstore
        rm -r /etc/logstore /etc/systemd/system/logstore.service.d`);
      for (const change of [
        "logctl member remove $(logctl member list | grep store2 | cut -d, -f1)",
        `logctl member add store2.example.com --peer-urls https://${ADDRESSES.store2}:2380`,
      ])
        await eventually(() => asRoot(change), LONG_WAIT);
      await play(control, STORE);
      const users = await asRoot(`ETCDCTL_ENDPOINTS=https://${ADDRESSES.store2}:2379 logctl user list`);
      assert.match(users, /^logagent-web201\.example\.com$/m);
    });

    step("another version of the package restarts the members one at a time", async () => {
      for (const file of globSync(path.join(packagesFolder("next"), "logstore*")))
        copyFileSync(file, control.at(`${FOLDER}/next${path.extname(file)}`));
      await restartsOneAtATime({ logstore_package: "next.{{ package_format }}" });
      for (const name of MEMBERS)
        assert.ok((await systems[name].sh("logstore --version")).includes(NEXT_VERSION), name);
    });

    step("one run enrolls all hosts, if their IDs are unique", async () => {
      await assert.rejects(play(control, "", { logagent_id: "web" }, "enroll.yml"), /its own logagent_id/);
      await play(control, "", {}, "enroll.yml");
      assert.equal(await asRoot("logctl user list | grep -c ^logagent-"), "201");
      assert.equal(await asRoot("ls certificates/agents/*.pem | wc -l"), "201");
      await ships("web001", "last");
    });
  });
}

/** Each member has its own network namespace. The hosts share that of the broker, which listens on 127.0.0.1. */
async function bootMachines(systems: Record<Machine, System>): Promise<void> {
  mustRun("ip", "link", "add", BRIDGE, "up", "address", "02:00:00:00:00:01", "type", "bridge");
  const machines = Object.entries(ADDRESSES) as [Machine, string][];
  const hosts = machines.map(([name, address]) => `${address} ${name}.example.com\n`).join("");
  for (const [name, address] of machines) {
    const system = await createAnsibleHost(RPM_MACHINES.includes(name) ? "rpm" : "deb");
    systems[name] = system;
    system.write("/etc/hostname", "localhost\n");
    system.write("/etc/hosts", system.read("/etc/hosts") + hosts);
    if (MEMBERS.includes(name)) {
      await system.boot({ bridge: BRIDGE, address: `${address}/24` });
    } else {
      mustRun("ip", "address", "add", `${address}/24`, "dev", BRIDGE);
      system.write("/etc/ssh/sshd_config.d/address.conf", `ListenAddress ${address}\n`);
      system.write("/etc/logagent/logagent.env", `LOGAGENT_HTTP=${address}:2381\n`);
      await system.boot();
    }
  }
  const publicKey = await systems.web201.sh("ssh-keygen -q -t ed25519 -N '' -f ssh-key; cat ssh-key.pub");
  for (const system of Object.values(systems)) {
    await system.sh("useradd --create-home deployer");
    system.write("/home/deployer/.ssh/authorized_keys", publicKey);
    system.write("/etc/sudoers.d/deployer", "deployer ALL=(ALL) NOPASSWD: ALL\n");
  }
}

async function prepareControlNode(control: System): Promise<void> {
  for (const format of ["deb", "rpm"]) download(control, "new", format);
  await control.sh(install + copy);
  control.write(
    "/etc/ssh/ssh_config",
    `User deployer\nIdentityFile ${HOME}/ssh-key\nStrictHostKeyChecking accept-new\n`,
  );
  control.write(`${FOLDER}/vault.yml`, JSON.stringify({ vault_ann_password: PASSWORD }));
  control.write(`${HOME}/vault-password`, "open sesame\n");
  control.write(
    "/usr/local/bin/logctl",
    `#!/bin/sh\necho "$*" >> ${HOME}/arguments\nexec /usr/bin/logctl "$@"\n`,
  );
  await control.sh(`chmod +x /usr/local/bin/logctl
    LC_ALL=C.UTF-8 ansible-vault encrypt --vault-password-file vault-password ${FOLDER}/vault.yml`);
}

/** Runs the guide's command, and checks that it reveals no secret. With -vvv, Ansible prints every command line. */
async function play(
  control: System,
  flags: string,
  variables: object = {},
  playbook = "site.yml",
): Promise<string> {
  control.write(`${FOLDER}/variables.json`, JSON.stringify(variables));
  const command = deploy
    .trim()
    .replace("--ask-vault-pass", `--vault-password-file ${HOME}/vault-password`)
    .replace("site.yml", playbook);
  const { code, stdout } = await control.try(
    `cd ${FOLDER}; LC_ALL=C.UTF-8 ANSIBLE_PIPELINING=true ANSIBLE_TIMEOUT=120 ${command} -vvv --diff --extra-vars @variables.json ${flags} 2>&1`,
    PLAY_WAIT,
  );
  const revealed = stdout + control.read(`${HOME}/arguments`);
  assert.deepEqual(
    revealed.split("\n").filter((line) => /hunter2|PRIVATE KEY/.test(line)),
    [],
  );
  assert.equal(code, 0, stdout.slice(stdout.search(/^(fatal|failed|ERROR)\b/m)));
  return stdout;
}
