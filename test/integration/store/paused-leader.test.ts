import assert from "node:assert/strict";
import { suite, test } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { localAddresses } from "../../../scripts/demo/cluster/local-addresses.ts";
import { LocalCluster } from "../../../scripts/demo/cluster/local-cluster.ts";
import { StoreClient } from "../../../store/client/client.ts";
import { eventually, temporaryFolder } from "../../support/process.ts";

/** After the pause, the lease must not be revoked for this long. */
const WATCHED_MS = 6_000;
/** Leaves time for an election and a few failed renewals on a busy machine. */
const TTL_SECONDS = 6;
const PAUSE_MS = 10_000;
const RENEW_MS = 500;
/** Short enough to fail over from a hung member before the lease expires. */
const LIMITS = { dialTimeoutMs: 1_000, tryTimeoutMs: 2_000, callTimeoutMs: 20_000, backoffMaxMs: 200 };

/** Starts three `logstore` processes, and attaches a key to a lease that is renewed until `stop`. */
async function leased() {
  const addresses = await localAddresses({ size: 3, preferDefaults: false });
  const cluster = new LocalCluster({ folder: temporaryFolder("paused"), addresses });
  await cluster.start();
  const client = StoreClient.create({ endpoints: cluster.endpoints, limits: LIMITS });
  const signal = AbortSignal.timeout(120_000);
  const { id } = await client.leaseGrant(TTL_SECONDS, { signal });
  await client.put("k", "v", { lease: id, signal });
  const responses: number[] = [];
  const stopping = new AbortController();
  const renewing = (async () => {
    while (!stopping.signal.aborted) {
      await client.leaseKeepAlive(id, { signal }).then(
        ({ ttlSeconds }) => responses.push(ttlSeconds),
        () => undefined,
      );
      await sleep(RENEW_MS);
    }
  })();
  const isThere = async () => (await client.get("k", { signal })).kv !== undefined;
  const stop = async () => {
    stopping.abort();
    await renewing;
  };
  const close = async () => {
    await stop();
    client.close();
    await cluster.close();
  };
  return { cluster, responses, isThere, stop, [Symbol.asyncDispose]: close };
}

suite("paused members", () => {
  test("a renewed lease survives the pause and resumption of its leader", async () => {
    await using lease = await leased();
    const leader = await lease.cluster.leader();
    assert.ok(leader !== undefined);
    leader.pause();
    await sleep(PAUSE_MS);
    assert.ok(await lease.isThere());
    leader.resume();
    await sleep(WATCHED_MS);
    assert.ok(await lease.isThere());
    assert.ok(
      lease.responses.length > 0 && lease.responses.every((ttl) => ttl === TTL_SECONDS),
      `${lease.responses}`,
    );
    await lease.stop();
    await eventually(async () => assert.equal(await lease.isThere(), false), { timeoutMs: 60_000 });
  });

  test("a renewed lease survives a pause of all members that is longer than its TTL", async () => {
    await using lease = await leased();
    for (const member of lease.cluster.members) member.pause();
    await sleep(PAUSE_MS);
    for (const member of lease.cluster.members) member.resume();
    await sleep(WATCHED_MS);
    assert.ok(await lease.isThere());
    assert.ok(
      lease.responses.every((ttl) => ttl === TTL_SECONDS),
      `${lease.responses}`,
    );
  });
});
