import assert from "node:assert/strict";
import { readFileSync, statSync, writeFileSync } from "node:fs";
import { test } from "node:test";
import {
  agentPair,
  assertConfined,
  Cluster,
  call,
  GROUP_KEY,
  hasStatus,
  MANAGED,
  operatorPair,
  PATIENT,
} from "../../support/ctl/kubernetes-cluster.ts";
import { eventually, runBin } from "../../support/process.ts";

const LOGIN_PROBLEM = /flag="store-login-failed"\} 1/;

async function doctor(configFile: string): Promise<{ readonly login: string; readonly output: string }> {
  const { stdout, stderr } = await runBin("logagent", ["doctor", "--json", "--config", configFile]);
  const { findings } = JSON.parse(stdout) as { findings: { check: string; status: string }[] };
  const statuses = findings.filter(({ check }) => check === "login").map(({ status }) => status);
  return { login: statuses.join(), output: stdout + stderr };
}

test("each node gets a confined login, keeps it across a restart, and loses it with its Node", async () => {
  await using cluster = await Cluster.create();
  await cluster.startStore();
  const controller = await cluster.startController([...MANAGED, ...cluster.nodeMode]);
  await cluster.ready();
  const operator = cluster.client(operatorPair);
  const token = cluster.api.addNode("node-a");
  const a = await cluster.agent("node-a", token);
  const first = await a.start();
  await a.ships("one");
  await hasStatus(operator, "node-a");
  const login = a.login();
  assert.equal(login.user, `k8s_${cluster.api.clusterId}_node-a`);
  assert.equal(statSync(a.loginFile).mode & 0o777, 0o600);

  const b = await cluster.agent("node-b", cluster.api.addNode("node-b"));
  await b.start();
  await b.ships("one");
  await hasStatus(operator, "node-b");
  await assertConfined(cluster.client(agentPair, login), { own: "node-a", other: "node-b" });
  await assertConfined(cluster.client(agentPair), { own: "node-a", other: "node-b" });

  const { authRevision } = await operator.auth.status(call());
  const examined = await doctor(a.configFile);
  assert.equal(examined.login, "ok", examined.output);
  assert.equal((await operator.auth.status(call())).authRevision, authRevision);

  const ofB = cluster.client(agentPair, b.login());
  const watch = ofB.watch({ key: GROUP_KEY, ...call() })[Symbol.asyncIterator]();
  assert.equal((await watch.next()).value?.kind, "created");
  cluster.api.deleteNode("node-b");
  await assert.rejects(watch.next(), /invalid auth token/);
  await assert.rejects(ofB.get(GROUP_KEY, call()), /authentication failed/);
  await eventually(async () => assert.match(await b.metrics(), LOGIN_PROBLEM), PATIENT);
  await b.ships("still shipping");
  const refused = await doctor(b.configFile);
  assert.equal(refused.login, "failed", refused.output);
  await assert.rejects(operator.auth.roleGet(b.login().user, call()), /role name not found/);

  assert.equal((await controller.stop()).code, 0);
  await first.stop();
  const second = await a.start();
  await hasStatus(operator, "node-a");
  await a.ships("two");
  assert.deepEqual(a.login(), login);
  const status = String((await operator.get("/logagent/node-a/status", call())).kv?.value);
  for (const text of [first.output(), second.output(), controller.output(), examined.output, status])
    for (const secret of [token, login.password]) assert.ok(!text.includes(secret));

  // The agent of node-b still runs, but it cannot renew its lease.
  await eventually(
    async () => assert.equal((await operator.get("/logagent/node-b/status", call())).kv, undefined),
    PATIENT,
  );
});

test("an agent ships without a gap while authentication is turned on, and after the store is replaced", async () => {
  await using cluster = await Cluster.create();
  const store = await cluster.startStore();
  const operator = cluster.client(operatorPair);
  // As in the 0.3.0 chart: a config, no authentication, and no controller.
  await operator.put(GROUP_KEY, readFileSync(`${cluster.folder}/entries.json`), call());
  const token = cluster.api.addNode("node-a");
  const agent = await cluster.agent("node-a", "an-expired-token");
  const running = await agent.start();
  await agent.ships("before");
  await hasStatus(operator, "node-a");
  assert.match(await agent.metrics(), LOGIN_PROBLEM);

  const controller = await cluster.startController([...MANAGED, ...cluster.nodeMode]);
  await cluster.ready();
  await running.waitForLine("the API server rejects the token", PATIENT);
  await agent.ships("locked out");
  writeFileSync(agent.tokenFile, token);
  await running.waitForLine("received a store login", PATIENT);
  await eventually(async () => assert.doesNotMatch(await agent.metrics(), LOGIN_PROBLEM));
  for (const text of [running.output(), controller.output()]) assert.doesNotMatch(text, /an-expired-token/);

  await Promise.all([store.stop(), controller.stop()]);
  const { password } = agent.login();
  await agent.ships("no store");
  await cluster.startStore("empty");
  cluster.setTopic("other");
  await cluster.startController([...MANAGED, ...cluster.nodeMode]);
  await eventually(() => assert.notEqual(agent.login().password, password), PATIENT);
  await hasStatus(operator, "node-a");
  await eventually(async () => assert.match(await agent.metrics(), /topic="other"/), PATIENT);
  await agent.ships("after", "other");
  const shipped = readFileSync(`${cluster.folder}/node-a/out/pods.log`, "utf8");
  assert.equal(shipped, "before\nlocked out\nno store\n");
});

test("an agent replaces a corrupt saved login and one that has lost its role, without logging the file", async () => {
  await using cluster = await Cluster.create();
  await cluster.startStore();
  await cluster.startController([...MANAGED, ...cluster.nodeMode]);
  await cluster.ready();
  const operator = cluster.client(operatorPair);
  const agent = await cluster.agent("node-a", cluster.api.addNode("node-a"));
  const first = await agent.start();
  await agent.ships("one");
  const { user, password } = agent.login();
  await operator.auth.roleDelete(user, call());
  await eventually(() => assert.notEqual(agent.login().password, password), PATIENT);
  await first.stop();

  writeFileSync(agent.loginFile, '{"password": s3cret}');
  const second = await agent.start();
  await second.waitForLine("received a store login", PATIENT);
  await agent.ships("two");
  assert.doesNotMatch(second.output(), /s3cret/);
});

test("in shared mode, the certificate gets a login that cannot change a config, without the API server", async () => {
  await using cluster = await Cluster.create();
  await cluster.startStore();
  const shared = await cluster.startController([...MANAGED, ...cluster.sharedMode, "--agents-max=2"]);
  await cluster.ready();
  const operator = cluster.client(operatorPair);
  const agent = await cluster.agent("node-a");
  await agent.start();
  await agent.ships("one");
  await hasStatus(operator, "node-a");
  await assertConfined(cluster.client(agentPair, agent.login()), { own: "node-a", other: "node-b" });

  assert.equal((await cluster.post({ agentId: "node-b" })).status, 401);
  assert.equal((await cluster.post({ agentId: "node-b" }, operatorPair)).status, 401);
  assert.equal((await cluster.post({ agentId: "groups" }, agentPair)).status, 400);
  await cluster.logIn("node-b", agentPair);
  assert.equal((await cluster.post({ agentId: "node-c" }, agentPair)).status, 403);
  await cluster.logIn("node-b", agentPair);
  assert.deepEqual(cluster.api.requests, []);

  await shared.stop();
  await cluster.startController([...MANAGED, ...cluster.nodeMode]);
  await cluster.ready();
  assert.deepEqual((await operator.auth.userList(call())).names, ["logstore-member", "operator", "root"]);
});

test("a client that connected before authentication was enabled uses its login, not its certificate", async () => {
  await using cluster = await Cluster.create();
  await cluster.startStore();
  const first = await cluster.startController(cluster.nodeMode);
  await cluster.ready();
  const client = cluster.client(agentPair, await cluster.logIn("node-a", cluster.api.addNode("node-a")));
  await client.get(GROUP_KEY, call());
  await first.stop();
  await cluster.startController([...MANAGED, ...cluster.nodeMode]);
  await cluster.ready();
  assert.ok((await client.get(GROUP_KEY, call())).kv);
});

test("an agent says so if the store rejects a new login too", async () => {
  await using cluster = await Cluster.create();
  await cluster.startStore();
  await cluster.startController([...MANAGED, ...cluster.nodeMode, "--prefix=/other"]);
  await cluster.ready();
  const agent = await cluster.agent("node-a", cluster.api.addNode("node-a"));
  await (await agent.start()).waitForLine("another store or key prefix", PATIENT);
});
