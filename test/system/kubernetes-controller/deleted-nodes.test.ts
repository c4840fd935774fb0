import assert from "node:assert/strict";
import { mkdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { test } from "node:test";
import { systemRandom } from "../../../base/random.ts";
import { DeletedNodes } from "../../../ctl/fleet/kubernetes/deleted-nodes.ts";
import { Logins } from "../../../ctl/fleet/kubernetes/logins.ts";
import {
  Cluster,
  call,
  certificates,
  MANAGED,
  operatorPair,
  PATIENT,
} from "../../support/ctl/kubernetes-cluster.ts";
import { ManualClock } from "../../support/fakes/manual-clock.ts";
import { recordedLog } from "../../support/fakes/recorded-log.ts";
import { eventually, until } from "../../support/process.ts";
import { logctl } from "../../unit/ctl/run-logctl.ts";

const MINUTE = 60_000;
const keyOf = (node: string) => `/logagent/${node}/questions/watermark`;

async function startStore(cluster: Cluster) {
  await cluster.startStore();
  const client = cluster.client(operatorPair);
  const tls = [
    `--cacert=${certificates.ca.cert}`,
    `--cert=${operatorPair.cert}`,
    `--key=${operatorPair.key}`,
  ];
  return {
    client,
    stored: async (node: string) =>
      JSON.parse(String((await client.get(keyOf(node), call())).kv?.value ?? null)),
    watermark: async (...flags: string[]) => {
      const { stdout, stderr } = await logctl(["watermark", "-w", "json", ...tls, ...flags], {
        endpoint: cluster.endpoint,
      });
      assert.notEqual(stdout.length, 0, stderr);
      return JSON.parse(String(stdout));
    },
  };
}

/** The nodes `stays` and `leaves`, each with a pod in the namespaces `shop` and `system`, which are also the topics. */
async function startNodes(cluster: Cluster, grace: string) {
  const store = await startStore(cluster);
  const pods = (node: string) => `${cluster.folder}/${node}/var/log/pods`;
  const entry = {
    path: `${pods(`\${ip}`)}/*/*/*.log`,
    pathPattern: "/pods/(?P<space>[a-z]+)_",
    topic: `\${space}`,
  };
  writeFileSync(`${cluster.folder}/entries.json`, JSON.stringify([entry]));
  await cluster.startController([...MANAGED, ...cluster.nodeMode, `--deleted-node-grace=${grace}`]);
  await cluster.ready();
  const startNode = async (node: string) => {
    const agent = await cluster.agent(node, cluster.api.addNode(node));
    const config = JSON.parse(readFileSync(agent.configFile, "utf8"));
    writeFileSync(agent.configFile, JSON.stringify({ ...config, allow: [`${pods(node)}/**`] }));
    for (const space of ["shop", "system"]) {
      mkdirSync(`${pods(node)}/${space}_pod_1/app`, { recursive: true });
      writeFileSync(`${pods(node)}/${space}_pod_1/app/0.log`, "2026-01-01T00:00:00Z stdout F line\n");
    }
    const running = await agent.start();
    await eventually(
      async () => assert.deepEqual((await store.stored(node)).liveTopics, ["shop", "system"]),
      PATIENT,
    );
    return { agent, running };
  };
  const [leaves] = await Promise.all([startNode("leaves"), startNode("stays")]);
  const hasVerdict = (verdict: string, ...flags: string[]) =>
    eventually(async () => {
      const result = await store.watermark(...flags);
      assert.equal(result.verdict, verdict, JSON.stringify(result));
    }, PATIENT);
  return { ...store, ...leaves, pods: pods("leaves"), hasVerdict };
}

test("a node is out if its agent stops cleanly, even after the Node's deletion", async () => {
  await using cluster = await Cluster.create();
  const { running, stored, hasVerdict } = await startNodes(cluster, "10m");
  cluster.api.requests.length = 0;
  cluster.api.deleteNode("leaves");
  await until(() => cluster.api.requests.some(({ pathname }) => pathname.endsWith("/leaves")));
  await hasVerdict("complete");
  await running.stop();
  await hasVerdict("complete");
  assert.equal(await stored("leaves"), null);
});

test("a drained node that gets no SIGTERM has a possible loss only for its DaemonSets, until it returns with its disk", async () => {
  await using cluster = await Cluster.create();
  const { agent, running, client, pods, stored, hasVerdict } = await startNodes(cluster, "0s");
  await hasVerdict("complete");
  rmSync(`${pods}/shop_pod_1`, { recursive: true });
  await eventually(async () => assert.deepEqual((await stored("leaves")).liveTopics, ["system"]), PATIENT);
  await running.kill();
  cluster.api.deleteNode("leaves");
  await hasVerdict("possibly-lost", "--topic=system");
  await hasVerdict("complete", "--topic=shop");
  await hasVerdict(
    "complete",
    `--since=${new Date((await stored("leaves")).gaps[0].toMs + 1).toISOString()}`,
  );

  writeFileSync(agent.tokenFile, cluster.api.addNode("leaves"));
  await agent.start();
  await hasVerdict("complete");
  await eventually(
    async () => assert.equal((await client.get(keyOf("leaves"), call())).kv?.lease, 0n),
    PATIENT,
  );
});

/** The node `a`, which no list shows, and whose agent has crashed. */
async function sweepFixture(cluster: Cluster, fields: object = {}) {
  const store = await startStore(cluster);
  const { client } = store;
  const clock = new ManualClock(Date.now() - 30 * MINUTE);
  const context = {
    client,
    clock,
    random: systemRandom,
    log: recordedLog().log,
    signal: new AbortController().signal,
  };
  const logins = new Logins(
    { prefix: "/logagent", clusterId: async () => "c", agentsMax: undefined },
    context,
  );
  const topics = ["shop", "system"].map((topic) => ({ topic, throughMs: clock.wallMs() }));
  const value = {
    state: "active",
    instance: "1",
    groups: [],
    stop: "none",
    topics,
    liveTopics: ["system"],
    gaps: [],
  };
  await logins.issue("a");
  await client.put(keyOf("a"), JSON.stringify({ ...value, ...fields }), call());
  const controller = (exists = async (_: string) => false) =>
    new DeletedNodes({ prefix: "/logagent", graceMs: 2 * MINUTE, logins, exists }, context);
  const gapTopics = async () => (await store.stored("a")).gaps.map(({ topic }: { topic: string }) => topic);
  return { ...store, clock, logins, controller, gapTopics };
}

test("an API error is no deletion, and the next controller finishes an interrupted one", async (t) => {
  await using cluster = await Cluster.create();
  const { client, logins, controller, stored, gapTopics } = await sweepFixture(cluster);
  await logins.issue("b");
  const failsForA = async (name: string) => name === "a" && (await Promise.reject(new Error("status 500")));
  await assert.rejects(controller(failsForA).sweep(new Set()), /node a: status 500/);
  await controller(async () => true).sweep(new Set());
  assert.deepEqual((await client.auth.userList(call())).names, ["k8s_c_a"]);
  assert.equal((await stored("a")).state, "active");

  const fail = () => Promise.reject(new Error("no leader"));
  t.mock.method(client, "txn", fail, { times: 1 });
  t.mock.method(client.auth, "roleDelete", fail, { times: 1 });
  for (const expected of [[], ["system"]]) {
    await assert.rejects(controller().sweep(new Set()), /no leader/);
    assert.deepEqual((await client.auth.userList(call())).names, []);
    assert.deepEqual(await gapTopics(), expected);
  }
  await controller().sweep(new Set());
  assert.deepEqual([await gapTopics(), await logins.list()], [["system"], new Set()]);
});

test("the old key of an idle agent still names the topics, if the agent was online lately", async () => {
  await using cluster = await Cluster.create();
  const { client, clock, controller, gapTopics } = await sweepFixture(cluster);
  const nodes = controller();
  clock.advance(20 * MINUTE);
  await client.put("/logagent/a/status", "{}", call());
  await nodes.sweep(new Set(["a"]));
  await client.delete("/logagent/a/status", call());
  await nodes.sweep(new Set());
  assert.deepEqual(await gapTopics(), ["system"]);
});

test("an agent that keeps running is dismissed after the grace period, if the store can lock it out", async () => {
  await using cluster = await Cluster.create();
  const { client, clock, controller, stored, gapTopics } = await sweepFixture(cluster);
  const nodes = controller();
  const gapsAfter = async (minutes: number, ...listed: string[]) => {
    clock.advance(minutes * MINUTE);
    await nodes.sweep(new Set(listed));
    return await gapTopics();
  };
  await client.put("/logagent/a/status", "{}", call());
  assert.deepEqual([await gapsAfter(0), await gapsAfter(3)], [[], []]);

  await client.auth.roleAdd("root", call());
  for (const user of ["root", "operator"]) {
    await client.auth.userAdd(user, { ...call(), password: undefined });
    await client.auth.userGrantRole({ user, role: "root" }, call());
  }
  await client.auth.enable(call());
  // The Node returns and is deleted again, which starts a new grace period.
  assert.deepEqual([await gapsAfter(0, "a"), await gapsAfter(0), await gapsAfter(1)], [[], [], []]);
  assert.deepEqual(await gapsAfter(1), ["system"]);
  assert.equal((await stored("a")).gaps[0].toMs, clock.wallMs());
});

test("a deleted node's keys stay while a gap is open, and then expire together", async () => {
  await using cluster = await Cluster.create();
  const { client, controller, watermark } = await sweepFixture(cluster, { liveTopics: ["shop", "system"] });
  const leaseOf = async (key: string) => (await client.get(key, call())).kv?.lease ?? 0n;
  await client.put("/logagent/a/questions/epochs", "{}", call());
  await controller().sweep(new Set());
  await client.leaseRevoke(await leaseOf("/logagent/a/questions/epochs"), call());
  for (const topic of ["shop", "system"]) {
    assert.equal((await watermark()).verdict, "possibly-lost");
    assert.equal(await leaseOf(keyOf("a")), 0n);
    await watermark(`--topic=${topic}`, "--acknowledge=scale-in");
  }
  assert.deepEqual((await watermark("--host=a", "--dismiss")).dismissed, ["a"]);
  assert.equal((await watermark()).verdict, "acknowledged");
  await client.leaseRevoke(await leaseOf(keyOf("a")), call());
  assert.deepEqual((await client.range("/logagent/", { prefix: true, ...call() })).kvs, []);
});

test("a certain loss outlasts its node", async () => {
  await using cluster = await Cluster.create();
  const gaps = [{ topic: "shop", fromMs: 1, toMs: 2, reason: "truncated", fate: "lost" }];
  const { client, controller, stored } = await sweepFixture(cluster, { stop: "drained", gaps });
  await controller().sweep(new Set());
  assert.partialDeepStrictEqual(await stored("a"), { state: "dismissed", gaps });
  assert.equal((await client.get(keyOf("a"), call())).kv?.lease, 0n);
});
