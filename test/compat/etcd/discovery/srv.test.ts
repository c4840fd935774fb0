// DNS SRV discovery. Only the test's name server is queried, and its records hold addresses, so no host is resolved.
import assert from "node:assert/strict";
import { test } from "node:test";
import { StoreClient } from "../../../../store/client/client.ts";
import { startDnsServer } from "../../../support/fakes/dns-server.ts";
import { eventually } from "../../../support/process.ts";
import { initialClusterFlag, launch, launchAll, type MemberSlot, newSlot, READY } from "../member-slots.ts";
import { idsOf, NOT_REACHED, oneCluster, planOf } from "./fixture.ts";

const NAME = "_etcd-server-blue._tcp.example.test";
const FLAGS = ["--discovery-srv=example.test", "--discovery-srv-name=blue", "--initial-cluster-token=blue"];

function recordsOf(slots: readonly MemberSlot[]) {
  return slots.map(({ peerUrl }) => ({ host: "127.0.0.1", port: Number(new URL(peerUrl).port) }));
}

test("members bootstrap from SRV records, a later one joins by them, and a restart does not query DNS", async () => {
  await using stack = new AsyncDisposableStack();
  // etcd temporarily names the other members "0" and "1", which must not clash with real names.
  const [a, b, c] = await Promise.all([newSlot("0"), newSlot("1"), newSlot("c")] as const);
  await using dns = await startDnsServer({ [NAME]: recordsOf([a, b]) });
  const { env } = dns;
  const listed = idsOf(await planOf(a, [initialClusterFlag([a, b]), "--initial-cluster-token=blue"]));
  const [first] = await launchAll("logstore", [a, b], { stack, args: FLAGS, env });
  assert.deepEqual(await oneCluster([a, b]), listed);
  assert.deepEqual(new Set(dns.queried), new Set([NAME, "_etcd-server-ssl-blue._tcp.example.test"]));

  const joining = [...FLAGS, "--initial-cluster-state=existing"];
  const stranger = await launch("logstore", c, joining, { env });
  assert.equal((await stranger.exited).code, 1);
  assert.match(stranger.output(), /cannot find local etcd member \\"c\\" in SRV records/);

  using client = StoreClient.create({ endpoints: [a.endpoint] });
  const signal = AbortSignal.timeout(90_000);
  // A member can be added only after the others have been connected for five seconds.
  await eventually(
    async () => {
      const { members } = await client.memberList({ signal });
      if (members.length < 3) await client.cluster.add([c.peerUrl], { signal });
    },
    { timeoutMs: 60_000, intervalMs: 500 },
  );
  dns.records.set(NAME, recordsOf([c, b, a]));
  await launchAll("logstore", [c], { stack, args: joining, env });
  await oneCluster([a, b, c]);

  await first?.stop();
  const queriesBefore = dns.queried.length;
  stack.use(await launch("logstore", a, FLAGS, { env, readyLine: READY }));
  assert.equal(dns.queried.length, queriesBefore);
});

test("a member waits for an unavailable name server until it is stopped", async () => {
  const dns = await startDnsServer();
  await dns.close();
  const member = await launch("logstore", await newSlot("a"), FLAGS, {
    env: dns.env,
    readyLine: NOT_REACHED,
  });
  assert.deepEqual(await member.stop(), { code: 0, signal: null });
});
