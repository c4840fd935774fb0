// v3 discovery, with the real etcd as the service and as members.
import assert from "node:assert/strict";
import { rmSync } from "node:fs";
import { after, before, test } from "node:test";
import { readTlsFiles } from "../../../../base/net/tls-files.ts";
import { StoreClient } from "../../../../store/client/client.ts";
import { Certificates } from "../../../support/certificates.ts";
import { type EtcdServer, startEtcd } from "../../../support/etcd/etcd.ts";
import { recordedLog } from "../../../support/fakes/recorded-log.ts";
import { eventually, temporaryFolder } from "../../../support/process.ts";
import { initialClusterFlag, launch, launchAll, newSlot, READY } from "../member-slots.ts";
import { idsOf, NOT_REACHED, oneCluster, planOf, WAITING } from "./fixture.ts";

const { signal } = new AbortController();
let service: EtcdServer;

before(async () => {
  service = await startEtcd();
});
after(() => service.stop());

/** Creates a discovery token and returns the flags that use it. */
async function newToken(
  token: string,
  size: string | undefined,
  { endpoint }: { readonly endpoint: string } = service,
) {
  using client = StoreClient.create({ endpoints: [endpoint] });
  if (size !== undefined) await client.put(`/_etcd/registry/${token}/_config/size`, size, { signal });
  return [`--discovery-token=${token}`, `--discovery-endpoints=${endpoint}`];
}

async function registered(token: string): Promise<string[]> {
  using client = StoreClient.create({ endpoints: [service.endpoint] });
  const { kvs } = await client.range(`/_etcd/registry/${token}/members`, { prefix: true, signal });
  return kvs.map(({ value }) => value.toString()).sort();
}

test("members bootstrap through etcd despite a stop and an outage, and no longer need it once they have data", async () => {
  await using stack = new AsyncDisposableStack();
  const args = await newToken("life", "3");
  const slots = await Promise.all([newSlot("a"), newSlot("b"), newSlot("c")] as const);
  const [a, b, c] = slots;

  const stopped = await launch("logstore", a, args, { readyLine: WAITING });
  assert.deepEqual(await stopped.stop(), { code: 0, signal: null });
  assert.match(stopped.output(), /"msg":"stopped"/);

  const waiting = stack.use(await launch("logstore", a, args, { readyLine: WAITING }));
  await service.kill();
  const late = stack.use(await launch("logstore", b, args, { readyLine: NOT_REACHED }));
  await waiting.waitForLine(NOT_REACHED);
  await service.restart();
  const last = stack.use(await launch("logstore", c, args));
  await Promise.all([waiting, late, last].map((member) => member.waitForLine(READY, { timeoutMs: 60_000 })));
  const ids = await oneCluster(slots);
  assert.deepEqual(
    await registered("life"),
    slots.map(({ name, peerUrl }) => `${name}=${peerUrl}`),
  );

  // A member that lost its data must not rejoin, because it has forgotten its votes.
  await assert.rejects(planOf(c, args), /has already been bootstrapped/);

  // Without its backend a member has only its WAL, as after a crash during its first start.
  await last.stop();
  for (const file of ["db", "db-lock"]) rmSync(`${c.dataFolder}/member/${file}`);
  await service.kill();
  stack.use(await launch("logstore", c, args, { readyLine: READY }));
  await service.restart();
  assert.deepEqual(await oneCluster(slots), ids);
});

test("a member that cannot be part of the initial cluster is rejected, and leaves the token unchanged", async () => {
  const [a, b, c] = await Promise.all([newSlot("a"), newSlot("b"), newSlot("c")] as const);
  const refusal = (message: RegExp) => ({ code: "EDISCOVERY", message });
  await assert.rejects(
    planOf(a, await newToken("none", undefined)),
    refusal(/discovery: size key not found/),
  );
  await assert.rejects(planOf(a, await newToken("bad", "many")), refusal(/discovery: size key is bad/));
  const args = await newToken("two", "2");
  await assert.rejects(
    planOf(a, [...args, "--initial-cluster-state=existing"]),
    refusal(/should not be set when joining/),
  );
  await assert.rejects(planOf({ ...a, name: "a,b" }, args), refusal(/Cannot register --name/));
  const first = planOf(a, args);
  await eventually(async () => assert.equal((await registered("two")).length, 1));
  await assert.rejects(planOf({ ...b, name: a.name }, args), refusal(/discovery: found duplicate name/));
  await assert.rejects(planOf({ ...a, name: b.name }, args), refusal(/discovery: found duplicate id/));
  assert.deepEqual(idsOf(await planOf(b, args)), idsOf(await first));
  const full = await launch("logstore", c, args);
  assert.equal((await full.exited).code, 1);
  assert.match(full.output(), /discovery: cluster is full/);
  assert.deepEqual(await registered("two"), [`a=${a.peerUrl}`, `b=${b.peerUrl}`]);
});

test("when five members race for three slots, three agree and two are rejected", async () => {
  const args = await newToken("race", "3");
  const slots = await Promise.all(["a", "b", "c", "d", "e"].map(newSlot));
  const results = await Promise.allSettled(slots.map((slot) => planOf(slot, args)));
  const plans = results.flatMap((result) => (result.status === "fulfilled" ? [idsOf(result.value)] : []));
  assert.deepEqual(plans, [plans[0], plans[0], plans[0]]);
  for (const result of results)
    if (result.status === "rejected") assert.match(String(result.reason), /cluster is full/);
});

test("etcd uses a logstore as its discovery service, and computes the same IDs as logstore", async () => {
  await using stack = new AsyncDisposableStack();
  const own = await newSlot("service");
  await launchAll("logstore", [own], { stack, args: [initialClusterFlag([own])] });
  const slots = await Promise.all(["a", "b"].map(newSlot));
  const args = await newToken("ids", "2");
  const plans = await Promise.all(slots.map((slot) => planOf(slot, args)));
  await launchAll("etcd", slots, { stack, args: await newToken("ids", "2", own) });
  const ids = await oneCluster(slots);
  assert.deepEqual(plans.map(idsOf), [ids, ids]);
});

test("a member connects to a service that requires a client certificate and a password", async () => {
  await using stack = new AsyncDisposableStack();
  const certificates = new Certificates(temporaryFolder("certificates"));
  const { cert, key } = certificates.sign("both");
  const ca = certificates.ca.cert;
  const plain = await newSlot("service");
  const slot = { ...plain, endpoint: plain.endpoint.replace("http:", "https:") };
  const serving = [`--cert-file=${cert}`, `--key-file=${key}`, `--trusted-ca-file=${ca}`, "--bcrypt-cost=4"];
  await launchAll("etcd", [slot], { stack, args: [initialClusterFlag([slot]), ...serving] });
  using client = StoreClient.create({
    endpoints: [slot.endpoint],
    tls: await readTlsFiles({ ca, cert, key }, () => new Error("the files were just made")),
  });
  const { auth } = client;
  await client.put("/_etcd/registry/safe/_config/size", "1", { signal });
  await auth.roleAdd("root", { signal });
  await auth.roleAdd("meet", { signal });
  const range = { key: Buffer.from("/_etcd/registry/safe/"), rangeEnd: Buffer.from("/_etcd/registry/safe0") };
  await auth.roleGrantPermission("meet", { type: "READWRITE", ...range }, { signal });
  for (const user of ["root", "meet"]) {
    await auth.userAdd(user, { password: "secret", signal });
    await auth.userGrantRole({ user, role: user }, { signal });
  }
  await auth.enable({ signal });

  const member = await newSlot("a");
  const place = ["--discovery-token=safe", `--discovery-endpoints=${new URL(slot.endpoint).host}`];
  const own = [...place, `--discovery-cert=${cert}`, `--discovery-key=${key}`];
  const trusting = [...own, `--discovery-cacert=${ca}`];
  const login = ["--discovery-user=meet", "--discovery-password=secret"];
  await assert.rejects(planOf(member, [...trusting, "--discovery-user=meet:wrong"]), /authentication failed/);
  await assert.rejects(
    planOf(member, [...trusting, ...login, "--discovery-token=other"]),
    /permission denied/,
  );
  assert.equal((await planOf(member, [...trusting, ...login])).kind, "new");
  assert.equal(
    (await planOf(member, [...own, ...login, "--discovery-insecure-skip-tls-verify"])).kind,
    "new",
  );

  const { log: logger, lines } = recordedLog();
  const stop = new AbortController();
  const distrusting = planOf(member, [...own, ...login], { logger, signal: stop.signal });
  await eventually(() => assert.match(JSON.stringify(lines), /certificate/), { timeoutMs: 60_000 });
  stop.abort();
  await assert.rejects(distrusting, { name: "AbortError" });
  assert.doesNotMatch(JSON.stringify(lines), /secret/);

  rmSync(ca);
  await assert.rejects(planOf(member, trusting), /Cannot use --discovery-cacert .*ENOENT/);
});
