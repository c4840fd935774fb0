import assert from "node:assert/strict";
import { once } from "node:events";
import { copyFileSync, writeFileSync } from "node:fs";
import { connect } from "node:net";
import { test } from "node:test";
import { connect as connectTls } from "node:tls";
import { pino } from "pino";
import { systemClock } from "../../../base/async/clock.ts";
import { systemRandom } from "../../../base/random.ts";
import { configWriter } from "../../../ctl/fleet/kubernetes/controller.ts";
import { Logins } from "../../../ctl/fleet/kubernetes/logins.ts";
import { sharedAuthenticator } from "../../../ctl/fleet/kubernetes/shared-mode.ts";
import { History } from "../../simulation/fleet/store/history.ts";
import { StoreLink } from "../../simulation/fleet/store/store-link.ts";
import {
  agentPair,
  Cluster,
  call,
  certificates,
  GROUP_KEY,
  MANAGED,
  memberPair,
  operatorPair,
  PATIENT,
} from "../../support/ctl/kubernetes-cluster.ts";
import { ManualClock } from "../../support/fakes/manual-clock.ts";
import { recordedLog } from "../../support/fakes/recorded-log.ts";
import { eventually, until } from "../../support/process.ts";
import { logctl } from "../../unit/ctl/run-logctl.ts";

test("the controller waits for the store, and writes the config only if it is valid and differs", async () => {
  await using cluster = await Cluster.create();
  const first = await cluster.startController([]);
  assert.match(await cluster.readiness(), /^503 Cannot write the collect config/);
  await cluster.startStore();
  await cluster.ready();
  const operator = cluster.client(operatorPair);
  const { kv } = await operator.get(GROUP_KEY, call());
  assert.match(String(kv?.value), /"pods"/);
  assert.equal((await operator.auth.status(call())).enabled, false);
  await first.stop();

  cluster.api.fails = () => true;
  const second = await cluster.startController([...MANAGED, ...cluster.nodeMode]);
  await cluster.ready();
  assert.equal((await cluster.post({ agentId: "a", token: cluster.api.addNode("a") })).status, 503);
  await second.stop();

  writeFileSync(`${cluster.folder}/entries.json`, '[{"path": "/var/log/a.log"}]');
  await cluster.startController([]);
  assert.match(await cluster.readiness(), /^503 .*topic/);
  assert.equal((await operator.get(GROUP_KEY, call())).kv?.modRevision, kv?.modRevision);
});

test("later checks restore a missing config, and keep a changed one", async () => {
  await using cluster = await Cluster.create();
  await cluster.startStore();
  const client = cluster.client(operatorPair);
  const value = Buffer.from('[{"path": "/var/log/a.log", "topic": "a"}]');
  const write = configWriter({ key: GROUP_KEY, value }, { client, log: pino({ enabled: false }), ...call() });
  const storedAfter = async (change: Promise<unknown>) => {
    await change;
    await write();
    return String((await client.get(GROUP_KEY, call())).kv?.value);
  };
  assert.equal(await storedAfter(client.put(GROUP_KEY, "[]", call())), String(value));
  assert.equal(await storedAfter(client.put(GROUP_KEY, "[]", call())), "[]");
  assert.equal(await storedAfter(client.delete(GROUP_KEY, call())), String(value));
});

test("a later check replaces a config that has gone back to an earlier revision", async () => {
  let history = new History();
  for (const value of ["[]", "[ ]"]) history.put(GROUP_KEY, value);
  const client = new StoreLink({
    name: "controller",
    reach: () => history,
    delayMs: () => 0,
    clock: systemClock,
    random: systemRandom,
  });
  client.check();
  const value = Buffer.from('[{"path": "/a.log", "topic": "new"}]');
  const write = configWriter({ key: GROUP_KEY, value }, { client, log: pino({ enabled: false }), ...call() });
  await write();
  history = new History();
  history.put(GROUP_KEY, "[]");
  client.check();
  await write();
  assert.deepEqual((await client.get(GROUP_KEY, call())).kv?.value, value);
});

test("--manage-auth deletes a hand-made user of the agents' certificate, and a second run writes nothing", async () => {
  await using cluster = await Cluster.create();
  await cluster.startStore();
  const { auth } = cluster.client(operatorPair);
  await auth.roleAdd("root", call());
  for (const user of ["logagent-kubernetes", "stranger"]) {
    await auth.userAdd(user, { ...call(), password: undefined });
    await auth.userGrantRole({ user, role: "root" }, call());
  }
  const first = await cluster.startController([...MANAGED, ...cluster.nodeMode]);
  await cluster.ready();
  await assert.rejects(cluster.client(agentPair).put(GROUP_KEY, "[]", call()), /permission denied/);
  assert.match(first.output(), /"user":"stranger".*root role/);
  const { authRevision } = await auth.status(call());
  await first.stop();
  const second = await cluster.startController([...MANAGED, ...cluster.nodeMode]);
  await cluster.ready();
  assert.equal((await auth.status(call())).authRevision, authRevision);
  await second.stop();

  await auth.userDelete("logstore-member", call());
  await cluster.startController([...MANAGED, ...cluster.nodeMode]);
  await eventually(
    async () => assert.match(await cluster.readiness(), /^503 .*grant-role NAME root/s),
    PATIENT,
  );
});

test("a login needs a token of the right audience, service account and node", async () => {
  await using cluster = await Cluster.create();
  await cluster.startStore();
  await cluster.startController([...MANAGED, ...cluster.nodeMode]);
  await cluster.ready();
  const { api } = cluster;
  const ofEarlierNode = api.addNode("a");
  api.deleteNode("a");
  api.addNode("a");
  api.pods.set("agent-1", { uid: "uid-1", nodeName: "a" });
  const extra = { "node-name": "a" };
  const refused: Record<string, readonly [number, string | undefined]> = {
    "no token": [401, undefined],
    "an invalid token": [401, "invalid"],
    "the API server's audience": [401, api.token({ extra, audience: "https://kubernetes.default.svc" })],
    // hashicorp/vault-plugin-auth-kubernetes#179
    "an authenticator without audiences": [401, api.token({ extra, ignoresAudience: true })],
    "another namespace": [403, api.token({ extra, username: "system:serviceaccount:shop:logagent" })],
    "a longer account name": [
      403,
      api.token({ extra, username: "system:serviceaccount:logging:logagent-2" }),
    ],
    "another node": [403, api.addNode("b")],
    "an earlier node of that name": [403, ofEarlierNode],
    "no pod": [403, api.token({ extra: {} })],
    // spiffe/spire#7117
    "an earlier pod of that name": [403, api.token({ extra: { "pod-name": "agent-1", "pod-uid": "uid-0" } })],
    "a deleted pod": [403, api.token({ extra: { "pod-name": "agent-2", "pod-uid": "uid-2" } })],
  };
  for (const [name, [status, token]] of Object.entries(refused))
    assert.equal((await cluster.post({ agentId: "a", token })).status, status, name);
  assert.equal(
    (await cluster.post({ agentId: "c", token: api.token({ extra: { "node-name": "c" } }) })).status,
    403,
  );
  const ofGroups = api.addNode("groups");
  for (const agentId of ["groups", "groups/kubernetes", "..", "", "A", "a_b", "a".repeat(254)])
    assert.equal((await cluster.post({ agentId, token: ofGroups })).status, 400, agentId);
  assert.equal((await cluster.post("{")).status, 400);
  assert.equal((await cluster.post({ agentId: "a", token: "x".repeat(17_000) })).status, 413);
  const { auth } = cluster.client(operatorPair);
  assert.deepEqual((await auth.userList(call())).names, ["logstore-member", "operator", "root"]);

  // Before Kubernetes 1.30.
  await cluster.logIn("a", api.token({ extra: { "pod-name": "agent-1", "pod-uid": "uid-1" } }));
});

test("one node can neither churn the auth revision nor hold all connections", async () => {
  await using cluster = await Cluster.create();
  await cluster.startStore();
  const controller = await cluster.startController([...MANAGED, ...cluster.nodeMode]);
  await cluster.ready();
  const token = cluster.api.addNode("a");
  const oldest = await cluster.logIn("a", token);
  await cluster.logIn("a", token);
  const newest = await cluster.logIn("a", token);
  const { auth } = cluster.client(operatorPair);
  const { authRevision } = await auth.status(call());
  assert.equal((await cluster.post({ agentId: "a", token })).status, 429);
  assert.equal((await auth.status(call())).authRevision, authRevision);
  await cluster.client(agentPair, newest).get(GROUP_KEY, call());
  await assert.rejects(cluster.client(agentPair, oldest).get(GROUP_KEY, call()), /authentication failed/);

  const idle = Array.from({ length: 20 }, () =>
    connect({ host: "127.0.0.1", port: cluster.loginPort, localAddress: "127.0.0.2" })
      .on("error", () => undefined)
      .resume(),
  );
  await until(() => idle.filter((socket) => socket.destroyed).length >= 12);
  await cluster.logIn("b", cluster.api.addNode("b"));
  await eventually(async () => assert.equal((await cluster.post("{")).status, 429), { intervalMs: 0 });
  assert.equal((await controller.stop()).code, 0);
});

test("the login of a node that was removed meanwhile is deleted, but only after a complete list", async () => {
  await using cluster = await Cluster.create();
  await cluster.startStore();
  const first = await cluster.startController([...MANAGED, ...cluster.nodeMode]);
  await cluster.ready();
  const { api } = cluster;
  const { auth } = cluster.client(operatorPair);
  api.unlisted.add("new");
  for (const name of ["a", "b", "c", "new", "removed"]) await cluster.logIn(name, api.addNode(name));
  for (const user of ["logagent-removed", "k8s_other-cluster_removed"])
    await auth.userAdd(user, { ...call(), password: undefined });
  const users = async () => (await auth.userList(call())).names;
  const before = await users();
  await first.stop();

  api.deleteNode("removed");
  let failedPages = 0;
  api.fails = ({ searchParams }) => searchParams.has("continue") && ++failedPages > 0;
  await cluster.startController([...MANAGED, ...cluster.nodeMode]);
  await until(() => failedPages >= 2);
  assert.deepEqual(await users(), before);
  api.fails = () => false;
  const expected = before.filter((name) => name !== `k8s_${api.clusterId}_removed`);
  await eventually(async () => assert.deepEqual(await users(), expected), PATIENT);
  assert.ok(
    !api.requests.some(
      ({ searchParams }) => searchParams.get("resourceVersion") === "0" && searchParams.has("limit"),
    ),
  );
});

test("shared mode deletes a login after a day without a status", async () => {
  await using cluster = await Cluster.create();
  await cluster.startStore();
  const client = cluster.client(operatorPair);
  const [clock, stop] = [new ManualClock(), new AbortController()];
  let pauses = 0;
  const counting = {
    monotonicMs: () => clock.monotonicMs(),
    wallMs: () => clock.wallMs(),
    sleep: (ms: number) => {
      pauses += 1;
      return clock.sleep(ms, stop);
    },
  };
  const context = {
    client,
    clock: counting,
    random: systemRandom,
    log: recordedLog().log,
    signal: stop.signal,
  };
  const shared = sharedAuthenticator(
    { kind: "shared", agentCn: "agent", agentsMax: 9 },
    "/logagent",
    context,
  );
  const logins = new Logins({ prefix: "/logagent", clusterId: shared.clusterId, agentsMax: 9 }, context);
  for (const name of ["online", "offline"]) await logins.issue(name);
  await client.put("/logagent/online/status", "{}", call());
  const removing = shared.removeUnused(logins);
  const afterHours = async (hours: number) => {
    const before = pauses;
    clock.advance(hours * 3_600_000);
    await until(() => pauses > before);
    return [...(await logins.list())];
  };
  await until(() => pauses === 1);
  assert.deepEqual(await afterHours(23), ["offline", "online"]);
  assert.deepEqual(await afterHours(2), ["online"]);
  stop.abort();
  await removing;
});

test("the login server picks up a renewed certificate", async () => {
  await using cluster = await Cluster.create();
  const { cert, key } = certificates.sign("first");
  await cluster.startController([...cluster.nodeMode, `--listen-cert=${cert}`, `--listen-key=${key}`]);
  const renewed = certificates.sign("renewed");
  copyFileSync(renewed.cert, cert);
  copyFileSync(renewed.key, key);
  await eventually(async () => {
    const socket = connectTls({ host: "127.0.0.1", port: cluster.loginPort, rejectUnauthorized: false });
    await once(socket, "secureConnect");
    const { subject } = socket.getPeerCertificate();
    socket.destroy();
    assert.equal(subject.CN, "renewed");
  }, PATIENT);
});

test("flags that would lock the controller out, or give the agents the root role, are rejected", async () => {
  await using cluster = await Cluster.create();
  const own = [`--cert=${memberPair.cert}`, `--key=${memberPair.key}`];
  const managed = ["--manage-auth", ...cluster.nodeMode];
  for (const [flags, message] of [
    [[], /nothing to do/],
    [[...managed, "--agent-cn=agent"], /lock itself out/],
    [[...managed, ...own, "--agent-cn=logstore-member"], /also an administrator/],
    [[...managed, ...own, "--agent-cn=agent", "--admin-cn=agent"], /also an administrator/],
    [[...cluster.nodeMode, "--cluster-id=a_b"], /--cluster-id/],
    [cluster.sharedMode, /requires --agent-cn/],
  ] as const) {
    const { code, stderr } = await logctl(["kubernetes", "controller", ...flags], {
      endpoint: cluster.endpoint,
    });
    assert.equal(code, 2, stderr);
    assert.match(stderr, message);
  }
});
