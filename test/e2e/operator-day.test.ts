import assert from "node:assert/strict";
import path from "node:path";
import { after, before, suite, test } from "node:test";
import { agentStatusSchema } from "../../conf/diagnostics/agent-status.ts";
import { root } from "../../scripts/build/dependency-cache.js";
import { GuideMachine, printedVariables } from "../compat/etcd/guide-machines.ts";
import { etcdProgram } from "../support/etcd/etcd.ts";
import { sharedKafka, uniqueTopic } from "../support/kafka/broker.ts";
import { consumeAll } from "../support/kafka/consume.ts";
import { eventually, type RunResult, run, runBin, temporaryFolder } from "../support/process.ts";
import { LoggingServer } from "./operator-day-agents.ts";

/**
 * An operator follows etcd's guides: transport security, access control, maintenance, runtime reconfiguration and
 * disaster recovery. The commands run in a shell with the real etcdctl and etcdutl, and `logstore` replaces `etcd`. Two
 * agents ship lines throughout. One authenticates with a password, the other with its certificate.
 */
const PATIENCE = { timeoutMs: 60_000, intervalMs: 250 };
const QUOTA_BYTES = 4 * 1024 * 1024;

const workDir = temporaryFolder("operator");
const pem = (name: string) => path.join(workDir, "certificates", name);
const peerUrl = ({ address }: GuideMachine) => `https://${address}:2380`;
const clientUrl = ({ address }: GuideMachine) => `https://${address}:2379`;
const words = (text: string) => text.trim().split(/\s+/);
const threeMachines = () =>
  [new GuideMachine("m1", 1), new GuideMachine("m2", 2), new GuideMachine("m3", 3)] as const;

const [m1, m2, m3] = threeMachines();
const m4 = new GuideMachine("m4", 4);
const servers = [new LoggingServer("web1"), new LoggingServer("web2")] as const;
const topic = uniqueTopic("operator-day");
/** The running members, which the operator's commands use as endpoints. */
let members: readonly GuideMachine[] = [m1, m2, m3];
let brokers: readonly string[] = [];
/** The revision of each agent's config in the nightly backup. */
let backedUp: readonly number[] = [];
let unfinishedStep: string | undefined;

suite("an operator's day, following etcd's guides", () => {
  before(async () => {
    const kafka = await sharedKafka();
    await kafka.createTopic(topic);
    brokers = kafka.brokers;
    const holders = [m1, m2, m3, m4].map(({ name, address }) => `--member ${name}=${address}`).join(" ");
    await sh(`"${root}/deploy/certificates" ${holders} --agent web1 --agent web2`);
  });
  after(async () => {
    await Promise.all(servers.map((server) => server.stop())).finally(() =>
      Promise.all(members.map((member) => member.stop())),
    );
  });

  step("transport security: three members require peer and client certificates", async () => {
    await Promise.all(members.map((member) => member.start(firstFlags(member))));
    await untilDone("etcdctl endpoint health");
    const stranger =
      "unset ETCDCTL_CERT ETCDCTL_KEY; ETCDCTL_DIAL_TIMEOUT=1s ETCDCTL_COMMAND_TIMEOUT=1s etcdctl get foo";
    await eventually(
      async () => assert.match((await trySh(stranger)).stderr, /certificate required/),
      PATIENCE,
    );
  });

  step("access control: users and roles are created, and auth is enabled", async () => {
    await sh(`
      echo rootpw | etcdctl user add root --interactive=false
      etcdctl role add myrolename
      etcdctl role grant-permission myrolename --prefix=true readwrite /pub/
      etcdctl user add myusername --new-user-password mypw
      etcdctl user grant-role myusername myrolename
      etcdctl auth enable`);
    assert.equal(await sh("etcdctl --user root:rootpw user list"), "myusername\nroot\n");
    await assertPermissions();
  });

  step("two agents are enrolled with least privilege, and get their config", async () => {
    const logins = [["--name", "web1-by-password"], ["--no-password"]];
    for (const [index, server] of servers.entries()) {
      const args = ["fleet", "enroll", "--ip", server.name, ...(logins[index] ?? [])];
      const { code, stdout, stderr } = await runBin("logctl", args, { env: operatorVariables() });
      assert.equal(code, 0, stderr);
      const tls = { cert: pem(`agents/${server.name}.pem`), key: pem(`agents/${server.name}.key`) };
      server.setUp({ enrolled: stdout, tls, brokers });
    }
    await Promise.all(servers.map((server) => server.startAgent()));
    await changeConfigs();
    const asWeb2 = `ETCDCTL_CERT=${pem("agents/web2.pem")} ETCDCTL_KEY=${pem("agents/web2.key")}`;
    const foreign = await trySh(`${asWeb2} etcdctl get /logagent/web1/collect_config`);
    assert.match(foreign.stderr, /etcdserver: permission denied/);
  });

  step("maintenance: the quota is reached, and compact, defrag and disarm clear the alarm", async () => {
    const filled = await trySh(
      "while [ 1 ]; do dd if=/dev/urandom bs=1024 count=1024 | ETCDCTL_API=3 etcdctl put key || break; done",
    );
    assert.match(filled.stderr, /etcdserver: mvcc: database space exceeded/);
    assert.match(await sh("etcdctl alarm list"), /^memberID:\d+ +alarm:NOSPACE/);
    assert.match(await sh("etcdctl --write-out=table endpoint status"), /NOSPACE/);
    const compacted = await sh(`
      export ETCDCTL_ENDPOINTS=${clientUrl(m1)}
      etcdctl del key
      rev=$(etcdctl endpoint status --write-out="json" | grep -Eo '"revision":[0-9]*' | grep -Eo '[0-9].*')
      etcdctl compact $rev`);
    assert.match(compacted, /^compacted revision \d+$/m);
    // Compaction runs in the background, so the first defrag may come too early.
    const output = await untilDone("etcdctl defrag --cluster; etcdctl alarm disarm; etcdctl put newkey 123");
    assert.match(output, /^(Finished defragmenting .*\n){3}(memberID.*NOSPACE *\n)+OK\n$/);
    assert.match((await trySh("etcdctl get --rev=2 somekey")).stderr, /required revision has been compacted/);
    backedUp = await changeConfigs();
  });

  step("maintenance: the nightly backup is saved and checked", async () => {
    const printed = await sh(`
      ETCDCTL_ENDPOINTS=${clientUrl(m2)} etcdctl snapshot save backup.db
      etcdutl --write-out=table snapshot status backup.db`);
    assert.match(printed, /Snapshot saved at backup\.db\n.*HASH.*REVISION.*TOTAL KEYS/s);
    // The restart revokes the lease under which this agent's status is stored in the backup.
    await servers[1].startAgent();
  });

  step("reconfiguration: a machine is lost, and replaced", async () => {
    await m1.crash();
    members = [m2, m3];
    await changeConfigs();
    await replace(m1, m4);
  });

  step("reconfiguration: a member loses its data folder, and is re-added", async () => {
    await m2.crash();
    m2.loseDisk();
    members = [m3, m4];
    assert.match(
      await m2.startExpectingFailure(firstFlags(m2)),
      /has already been bootstrapped|member count is unequal/,
    );
    m2.loseDisk();
    await replace(m2, m2);
    // Of the agents' configured endpoints, only the re-added member remains.
    await m3.crash();
    members = [m2, m4];
    await changeConfigs();
  });

  step("recovery: all members are lost, and the restore moves the revision backwards", async () => {
    // Extra writes keep the lost revisions well above those that the agents' statuses reach after the restore.
    await sh("for count in $(seq 20); do etcdctl put /pub/count $count; done");
    const lost = await changeConfigs();
    await loseAllAndRestore("--initial-cluster-token etcd-cluster-1");
    await agentsRun(backedUp);
    const revisions = await changeConfigs();
    assert.ok(Math.max(...revisions) < Math.min(...lost), `${revisions} are not before ${lost}`);
    await assertPermissions();
  });

  step("recovery: the same with --bump-revision, and an agent starts while there is no store", async () => {
    const flags = "--initial-cluster-token etcd-cluster-2 --bump-revision 1000000000 --mark-compacted";
    await loseAllAndRestore(flags, () => servers[0].startAgent());
    await agentsRun(backedUp);
    assert.ok(Math.min(...(await changeConfigs())) > 1_000_000_000);
    await assertPermissions();
  });

  step("every line has arrived", async () => {
    for (const server of servers) server.stopWriting();
    const written = servers.flatMap((server) => server.written);
    await eventually(async () => {
      const arrived = new Set((await consumeAll({ brokers, topic })).map(({ value }) => value.toString()));
      const missing = written.filter((line) => !arrived.has(line));
      assert.deepEqual(missing.slice(0, 10), [], `${missing.length} of ${written.length} lines are missing`);
      assert.equal(arrived.size, written.length);
    }, PATIENCE);
  });
});

/** Each step depends on the previous ones. After a failure, the rest fail immediately instead of timing out. */
function step(name: string, act: () => Promise<void>): void {
  test(name, async () => {
    assert.equal(unfinishedStep, undefined, "an earlier step has failed");
    unfinishedStep = name;
    await act();
    unfinishedStep = undefined;
  });
}

/** Flags for every start of a member, including a start on a restored folder. */
function ownFlags(machine: GuideMachine): string[] {
  const [cert, key] = [pem(`members/${machine.name}.pem`), pem(`members/${machine.name}.key`)];
  return words(`
    --listen-client-urls ${clientUrl(machine)} --advertise-client-urls ${clientUrl(machine)}
    --listen-peer-urls ${peerUrl(machine)} --quota-backend-bytes=${QUOTA_BYTES} --auto-compaction-retention=1
    --client-cert-auth --trusted-ca-file=${pem("ca.pem")} --cert-file=${cert} --key-file=${key}
    --peer-client-cert-auth --peer-trusted-ca-file=${pem("ca.pem")} --peer-cert-file=${cert} --peer-key-file=${key}`);
}

function firstFlags(machine: GuideMachine): string[] {
  const cluster = words(
    `${placeFlags(machine)} --initial-cluster-token etcd-cluster-1 --initial-cluster-state new`,
  );
  return [...cluster, ...ownFlags(machine)];
}

function placeFlags(machine: GuideMachine): string {
  const cluster = [m1, m2, m3].map((one) => `${one.name}=${peerUrl(one)}`).join(",");
  return `--name ${machine.name} --initial-cluster ${cluster} --initial-advertise-peer-urls ${peerUrl(machine)}`;
}

/** Removes the lost member, adds the new one, and starts it with the variables that `member add` prints. */
async function replace(lost: GuideMachine, next: GuideMachine): Promise<void> {
  const listed = await untilDone("etcdctl member list");
  const id = new RegExp(`^(\\w+), started, ${lost.name},`, "m").exec(listed)?.[1];
  await untilDone(`etcdctl member remove ${id}`);
  const printed = await untilDone(`etcdctl member add ${next.name} --peer-urls=${peerUrl(next)}`);
  members = [...members, next];
  await next.start(ownFlags(next), printedVariables(printed));
  await untilDone("etcdctl endpoint health --cluster");
}

/** The new machines reuse the names and addresses of the first three. */
async function loseAllAndRestore(flags: string, meanwhile?: () => Promise<void>): Promise<void> {
  await Promise.all(members.map((member) => member.crash()));
  await meanwhile?.();
  members = threeMachines();
  const restoreAndStart = async (member: GuideMachine) => {
    const home = path.dirname(member.dataFolder);
    await sh(`cd ${home}; etcdutl snapshot restore ${workDir}/backup.db ${placeFlags(member)} ${flags}`);
    await member.start(["--name", member.name, ...ownFlags(member)]);
  };
  await Promise.all(members.map(restoreAndStart));
  await untilDone("etcdctl endpoint health --cluster");
}

/** Adds a file to each agent's config, and waits until both apply it. Returns the revisions of the two puts. */
async function changeConfigs(): Promise<number[]> {
  const revisions: number[] = [];
  for (const server of servers) {
    const put = `etcdctl -w json put /logagent/${server.name}/collect_config '${server.addLog(topic)}'`;
    revisions.push((JSON.parse(await untilDone(put)) as { header: { revision: number } }).header.revision);
  }
  await agentsRun(revisions);
  return revisions;
}

/** Waits until each agent's log and status show its revision. The status alone could be from the backup. */
async function agentsRun(revisions: readonly number[]): Promise<void> {
  for (const [index, server] of servers.entries()) {
    await eventually(async () => {
      assert.equal(server.appliedRevision(), revisions[index], server.logTail());
    }, PATIENCE);
    await eventually(async () => {
      const text = await sh(`etcdctl get /logagent/${server.name}/status --print-value-only`);
      assert.notEqual(text, "", server.logTail());
      const { config } = agentStatusSchema.parse(JSON.parse(text));
      assert.equal(config.applied, revisions[index], `${text}${server.logTail()}`);
    }, PATIENCE);
    assert.deepEqual(server.identityConflicts(), []);
  }
}

async function assertPermissions(): Promise<void> {
  assert.equal(await sh("etcdctl --user myusername --password mypw put /pub/a 1"), "OK\n");
  assert.match(
    (await trySh("etcdctl --user myusername:mypw get foo")).stderr,
    /etcdserver: permission denied/,
  );
}

/** The common name of the operator's certificate is root. */
function operatorVariables(): Record<string, string> {
  return {
    ETCDCTL_ENDPOINTS: members.map(clientUrl).join(","),
    ETCDCTL_DIAL_TIMEOUT: "20s",
    ETCDCTL_COMMAND_TIMEOUT: "20s",
    ETCDCTL_CACERT: pem("ca.pem"),
    ETCDCTL_CERT: pem("root.pem"),
    ETCDCTL_KEY: pem("root.key"),
  };
}

async function trySh(script: string): Promise<RunResult> {
  const PATH = `${path.dirname(await etcdProgram("etcdctl"))}${path.delimiter}${process.env.PATH}`;
  return run("sh", ["-ec", script], { cwd: workDir, env: { PATH, ...operatorVariables() } });
}

async function sh(script: string): Promise<string> {
  const { code, stdout, stderr } = await trySh(script);
  assert.equal(code, 0, `${script}\n${stdout}${stderr}`);
  return stdout;
}

/** Retries a command that must wait for an election, or for members to be connected for five seconds. */
function untilDone(script: string): Promise<string> {
  return eventually(() => sh(script), PATIENCE);
}
