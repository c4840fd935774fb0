import assert from "node:assert/strict";
import { test } from "node:test";
import { localAddresses } from "../../../scripts/demo/cluster/local-addresses.ts";
import { LocalCluster } from "../../../scripts/demo/cluster/local-cluster.ts";
import type { LocalMember } from "../../../scripts/demo/cluster/local-member.ts";
import { StoreClient } from "../../../store/client/client.ts";
import { AgentWorkload } from "../../compat/cluster/agent-workload.ts";
import { AGENT_IP } from "../../support/harness.ts";
import { eventually, runBin, temporaryFolder } from "../../support/process.ts";

const CALL_TIMEOUT_MS = 20_000;

test("logagent run is unaffected when the store's leader is killed and replaced", async (t) => {
  const folder = temporaryFolder("cluster");
  await using cluster = await LocalCluster.start({ folder });
  const violations: string[] = [];
  const { endpoints } = cluster;
  await using agent = await AgentWorkload.start(endpoints, (invariant, text) =>
    violations.push(`${invariant}: ${text}`),
  );

  const lost = await cluster.waitForLeader();
  const lostId = (await lost.status())?.header.memberId ?? 0n;
  await lost.kill();
  const whileElecting = await agent.changeConfig();
  const survivors = endpoints.filter((endpoint) => endpoint !== lost.clientUrl);
  await assertListed(survivors);

  const replaced = await replace(cluster, { lost, lostId, survivors });
  await agent.changeConfig();
  await eventually(async () => assert.equal((await cluster.leader())?.state, "running"));
  // After this kill, a quorum needs the new member.
  const next = await cluster.waitForLeader();
  await next.kill();
  const withNewMember = await agent.changeConfig();
  await assertListed([replaced.clientUrl]);

  await agent.stop();
  assert.deepEqual(violations, []);
  t.diagnostic(
    `config arrived ${Math.round(whileElecting)} and ${Math.round(withNewMember)} ms after its put was acknowledged`,
  );
});

/** Removes the lost member and adds an empty one, with a new peer URL and the same client URL. */
async function replace(
  cluster: LocalCluster,
  {
    lost,
    lostId,
    survivors,
  }: { readonly lost: LocalMember; readonly lostId: bigint; readonly survivors: readonly string[] },
): Promise<LocalMember> {
  using client = StoreClient.create({ endpoints: survivors });
  await whenHealthy((signal) => client.cluster.remove(lostId, { signal }));
  const [address] = await localAddresses({ size: 1, preferDefaults: false });
  assert.ok(address);
  const { peerUrl } = address;
  const { members } = await whenHealthy((signal) => client.cluster.add([peerUrl], { signal }));
  const initialCluster = members.flatMap(({ name, peerUrls }) =>
    peerUrls.map((url) => `${name === "" ? "m4" : name}=${url}`),
  );
  const member = cluster.join({ name: "m4", clientUrl: lost.clientUrl, peerUrl }, initialCluster.join(","));
  await member.start();
  return member;
}

/** Like etcd, the store rejects membership changes until the members have been connected for five seconds. */
function whenHealthy<Result>(change: (signal: AbortSignal) => Promise<Result>): Promise<Result> {
  return eventually(() => change(AbortSignal.timeout(CALL_TIMEOUT_MS)), {
    timeoutMs: 3 * CALL_TIMEOUT_MS,
    intervalMs: 250,
  });
}

async function assertListed(endpoints: readonly string[]): Promise<void> {
  const { code, stdout, stderr } = await runBin("logctl", ["agents", "--endpoints", endpoints.join(",")]);
  assert.equal(code, 0, stderr);
  assert.match(stdout, new RegExp(`${AGENT_IP}.*online`));
}
