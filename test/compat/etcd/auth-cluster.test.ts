import assert from "node:assert/strict";
import { readdirSync, readFileSync, writeFileSync } from "node:fs";
import path from "node:path";
import { test } from "node:test";
import { localAddresses } from "../../../scripts/demo/cluster/local-addresses.ts";
import { LocalCluster } from "../../../scripts/demo/cluster/local-cluster.ts";
import { Permission_Type } from "../../../store/proto/gen/auth.ts";
import { STORES } from "../../support/etcd/stores.ts";
import { AGENT_IP, CONFIG_KEY, startAgent } from "../../support/harness.ts";
import { eventually, run, startProcess, temporaryFolder } from "../../support/process.ts";
import { checkOutRelease } from "../../support/release.ts";
import { keys, type Message } from "../../unit/store/auth/methods.ts";
import { TokenClient } from "./token-client.ts";

const CHEAP = "--bcrypt-cost=4";
const LONG_TIMEOUT = { timeoutMs: 60_000, intervalMs: 100 };

/** Uses a new connection, so that a restarted member is reached without reconnect backoff. */
async function callOnce(
  endpoint: string,
  name: string,
  request: object = {},
  token?: string,
): Promise<Message> {
  using client = new TokenClient(endpoint);
  return await client.call(name, request, token);
}

async function asRoot(endpoint: string, name: string, request: object = {}): Promise<Message> {
  using client = new TokenClient(endpoint);
  return await client.call(name, request, await client.logIn("root", "secret"));
}

test("a token is valid on every member, an offline member catches up on users, and no secret is on disk", async () => {
  const folder = temporaryFolder("cluster");
  await using cluster = await LocalCluster.start({ folder, args: [CHEAP, "--snapshot-count=1"] });
  const [first = "", second = ""] = cluster.endpoints;
  const offline = cluster.member("m3");
  await offline.kill();
  await cluster.waitForLeader();
  using client = new TokenClient(first);
  await eventually(() => client.call("Range", keys("a")), LONG_TIMEOUT);
  await client.enable();
  const token = await client.logIn("root", "secret");
  await callOnce(second, "Range", { ...keys("a"), serializable: true }, token);
  // It catches up from the log, or from a snapshot if the log has been compacted.
  await offline.start();
  await assert.rejects(callOnce(offline.clientUrl, "Range", keys("a")), {
    details: "etcdserver: user name is empty",
  });
  await asRoot(offline.clientUrl, "Put", keys("a"));
  const member = path.join(cluster.member("m1").dataFolder, "member");
  for (const file of readdirSync(member, { recursive: true, withFileTypes: true }).filter((one) =>
    one.isFile(),
  )) {
    const bytes = readFileSync(path.join(file.parentPath, file.name));
    assert.ok(
      !bytes.includes("secret") && !bytes.includes(token.slice(0, 32)),
      `${file.name} has no password and no token`,
    );
  }
});

test("users and roles are rejected until every member of the previous release is upgraded", async () => {
  const folder = temporaryFolder("mixed");
  const addresses = await localAddresses({ size: 2, preferDefaults: false });
  await using cluster = new LocalCluster({ folder, addresses, args: [CHEAP] });
  const [fresh, old] = [cluster.member("m1"), cluster.member("m2")];
  fresh.spawn();
  const release = [
    path.join(await checkOutRelease(), "store/bin.js"),
    "--name=m2",
    `--data-dir=${old.dataFolder}`,
    `--listen-client-urls=${old.clientUrl}`,
    `--advertise-client-urls=${old.clientUrl}`,
    `--listen-peer-urls=${old.peerUrl}`,
    `--initial-advertise-peer-urls=${old.peerUrl}`,
    `--initial-cluster=m1=${fresh.peerUrl},m2=${old.peerUrl}`,
    "--initial-cluster-token=local-cluster",
  ];
  await using released = await startProcess(process.execPath, release, {
    readyLine: "ready to serve client requests",
  });
  await fresh.ready();
  const hashes = () =>
    Promise.all(cluster.endpoints.map(async (endpoint) => (await callOnce(endpoint, "Hash")).hash));
  await eventually(async () => {
    const { members } = await callOnce(fresh.clientUrl, "MemberList");
    assert.match(JSON.stringify(members, ["name"]), /m2/);
    assert.equal(new Set(await hashes()).size, 1);
  }, LONG_TIMEOUT);
  await assert.rejects(callOnce(fresh.clientUrl, "RoleAdd", { name: "r" }), {
    code: 9,
    details: "logstore: users and roles require logstore 0.2.0 or later. Upgrade these members first: m2",
  });
  await eventually(() => callOnce(fresh.clientUrl, "AuthDisable"), LONG_TIMEOUT);
  await eventually(() => callOnce(old.clientUrl, "Put", keys("a")), LONG_TIMEOUT);
  await released.stop();
  await old.start();
  using client = new TokenClient(fresh.clientUrl);
  await client.enable();
  assert.equal((await asRoot(old.clientUrl, "Range", keys("a"))).count, 1);
  await old.stop();
  assert.match((await run(process.execPath, release)).stderr, /format version 3, expected 2 or less/);
});

test("a least-privilege agent keeps working when auth is enabled, its token expires, and the store restarts", async () => {
  const start = STORES.find(({ name }) => name === "logstore")?.start ?? assert.fail();
  await using store = await start([CHEAP, "--auth-token-ttl=1"]);
  const { endpoint } = store;
  const status = `/logagent/${AGENT_IP}/status`;
  const marker = `/.logagent/seen${CONFIG_KEY}`;
  using client = new TokenClient(endpoint);
  await client.call("UserAdd", { name: "agent", password: "pw" });
  await client.call("RoleAdd", { name: "agent" });
  await client.call("UserGrantRole", { user: "agent", role: "agent" });
  for (const perm of [
    { ...keys(CONFIG_KEY), permType: Permission_Type.READ },
    { ...keys(status, `/logagent/${AGENT_IP}/statut`), permType: Permission_Type.READWRITE },
    { ...keys(marker), permType: Permission_Type.READWRITE },
  ])
    await client.call("RoleGrantPermission", { name: "agent", perm });
  const more = { store: { endpoints: [endpoint], username: "agent", password: "pw" } };
  await using agent = await startAgent({ endpoint, sink: { type: "stdout" }, more });

  const root = (name: string, request: object) =>
    eventually(() => asRoot(endpoint, name, request), LONG_TIMEOUT);
  /** Checks that the agent applies a new config, ships a line, and reports the revision in its status. */
  async function assertWorks(topic: string): Promise<void> {
    const file = path.join(agent.logs, `${topic}.log`);
    writeFileSync(file, `a line of ${topic}\n`);
    const { header } = await root("Put", {
      ...keys(CONFIG_KEY),
      value: Buffer.from(JSON.stringify([{ path: file, topic }])),
    });
    await agent.running().waitForLine(`a line of ${topic}`, LONG_TIMEOUT);
    await eventually(async () => {
      const { kvs } = await asRoot(endpoint, "Range", keys(status));
      const { config } = JSON.parse(String((kvs as { value: Buffer }[])[0]?.value));
      assert.equal(config.applied, (header as { revision: number }).revision);
    }, LONG_TIMEOUT);
  }

  await client.enable();
  await assertWorks("enabled");
  // Poll less often than the TTL, so that this token expires. The agent's has then expired too, unless it was used.
  const token = await client.logIn("agent", "pw");
  await eventually(() => assert.rejects(client.call("Status", {}, token), { code: 16 }), {
    ...LONG_TIMEOUT,
    intervalMs: 1_200,
  });
  await assertWorks("expired");
  await root("UserChangePassword", { name: "agent", password: "pw" });
  await assertWorks("revoked");
  await store.kill();
  await store.restart();
  await assertWorks("restarted");
  assert.equal((await root("Range", keys(marker))).count, 1);
  assert.doesNotMatch(agent.running().output(), /permission denied/);
  // The role does not cover the watermark key. The agent says so once, with the remedy.
  const advice = /questions\/watermark".*run logctl fleet enroll/g;
  await eventually(() => assert.equal(agent.running().output().match(advice)?.length, 1), LONG_TIMEOUT);
});
