import assert from "node:assert/strict";
import { after, test } from "node:test";
import { systemRandom } from "../../../base/random.ts";
import { TASKS_QUERY } from "../../../conf/fleet/tasks-query.ts";
import { AgentQueryClient } from "../../../console/server/host/agent-query.ts";
import type { RequestContext } from "../../../console/server/http/module.ts";
import { checkQuota, MEASURE_EVERY_MS } from "../../../console/server/http/store-quota.ts";
import { ClientError } from "../../../store/client/client-error.ts";
import { startLogstore } from "../../support/etcd/logstore.ts";
import { ManualClock } from "../../support/fakes/manual-clock.ts";
import { openClient } from "../../support/harness.ts";
import { eventually, temporaryFolder } from "../../support/process.ts";
import { LONG_TIMEOUT } from "../../unit/console/server/http/caller.ts";

const QUOTA_BYTES = 4_000_000;
const args = [`--quota-backend-bytes=${QUOTA_BYTES}`];
const store = await startLogstore({ folder: temporaryFolder("store"), args });
after(() => store[Symbol.asyncDispose]());
const call = { signal: new AbortController().signal };

function harness() {
  const [client, clock] = [openClient(store.endpoint), new ManualClock()];
  const world = { clock, random: systemRandom, prefix: "/logagent", endpoints: [store.endpoint] };
  const context = { ...world, ...call, client } as Partial<RequestContext> as RequestContext;
  const storedQueries = async (id: string) =>
    (await client.range(`/logagent/${id}/questions/`, { ...call, prefix: true })).kvs;
  /** Responds as the agent would. */
  const respond = (id: string) =>
    eventually(async () => {
      const { key } = (await storedQueries(id))[0] ?? assert.fail("nothing is asked");
      await client.txn({ success: [{ kind: "put", key, value: "an answer", ignoreLease: true }] }, call);
    }, LONG_TIMEOUT);
  return { client, clock, context, storedQueries, respond, [Symbol.dispose]: () => client.close() };
}

test("AgentQueryClient.send() resends when a response was lost, and keeps one query in the store", async () => {
  using world = harness();
  const { clock, context, storedQueries, respond } = world;
  await using queries = new AgentQueryClient(context, "a");
  const received: string[] = [];
  const listening = (async () => {
    for await (const value of queries.send(TASKS_QUERY, call.signal))
      if (received.push(String(value)) === 2) return;
  })();
  const keys = new Set<string>();
  await eventually(async () => {
    const pending = await storedQueries("a");
    for (const { key } of pending) keys.add(String(key));
    if (keys.size < 2 && pending.length > 0) clock.advance(1_000);
    assert.deepEqual([keys.size, pending.length], [2, 1]);
  }, LONG_TIMEOUT);
  await respond("a");
  await listening;
  assert.deepEqual(received, ["silent", "an answer"]);
});

test("AgentQueryClient.send() waits for a new lease, even after a renewal of the old one failed", async ({
  mock,
}) => {
  using world = harness();
  const { client, clock, context, respond } = world;
  const [grant, mayGrant] = [client.leaseGrant.bind(client), Promise.withResolvers<void>()];
  const grants = mock.method(client, "leaseGrant").mock;
  grants.mockImplementationOnce((...given) => mayGrant.promise.then(() => grant(...given)), 1);
  const renewals = mock.method(client, "leaseKeepAlive", async () => ({ ttlSeconds: 0 })).mock;
  renewals.mockImplementationOnce(() =>
    Promise.reject(new ClientError("Rejected", "no leader", { detail: "no leader", retryable: true })),
  );
  await using queries = new AgentQueryClient(context, "c");
  await eventually(() => {
    clock.advance(5_000);
    assert.equal(grants.callCount(), 2);
  }, LONG_TIMEOUT);
  const responses = queries.send(TASKS_QUERY, call.signal);
  const first = responses.next();
  mayGrant.resolve();
  assert.equal(String((await Promise.all([first, respond("c")]))[0].value), "an answer");
  await responses.return(undefined);
});

test("AgentQueryClient.send() refuses stats queries while half of the store's quota is used, but allows a live tail", async () => {
  using world = harness();
  const { client, clock, context, storedQueries, respond } = world;
  const hasRoom = (expected: boolean) =>
    eventually(() => {
      clock.advance(MEASURE_EVERY_MS);
      assert.equal(checkQuota(context, "stats") === undefined, expected);
    }, LONG_TIMEOUT);
  const firstResponse = async (query: string) => {
    await using queries = new AgentQueryClient(context, "b");
    for await (const value of queries.send(query, call.signal)) return String(value);
    return undefined;
  };
  for (let count = 0; count < 6; count++) await client.put("history", "x".repeat(QUOTA_BYTES / 10), call);
  await hasRoom(false);
  await assert.rejects(firstResponse(TASKS_QUERY), /is at [56]\d% of its quota.*--auto-compaction-retention/);
  assert.deepEqual(await storedQueries("b"), []);
  assert.equal((await Promise.all([firstResponse("a live tail"), respond("b")]))[0], "an answer");

  const { header } = await client.put("history", "", call);
  await client.compact(header.revision, { ...call, physical: true });
  await hasRoom(true);
  assert.equal((await Promise.all([firstResponse(TASKS_QUERY), respond("b")]))[0], "an answer");
});
