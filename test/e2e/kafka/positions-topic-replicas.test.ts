import assert from "node:assert/strict";
import { test } from "node:test";
import { errorCode } from "../../../base/errors.ts";
import { sharedKafka, withAdmin } from "../../support/kafka/broker.ts";
import { startKafkaCluster } from "../../support/kafka/cluster.ts";
import { startOldestKafka } from "../../support/kafka/oldest-broker.ts";
import { eventually } from "../../support/process.ts";
import { intercept } from "./transaction-contract.ts";
import { soon, TransactionFixture } from "./transaction-fixture.ts";

function replicasOf(brokers: readonly string[], topic: string): Promise<number | undefined> {
  return eventually(() =>
    withAdmin(
      brokers,
      async (admin) =>
        (await admin.fetchTopicMetadata({ topics: [topic] })).topics[0]?.partitions[0]?.replicas.length,
    ),
  );
}

test("the positions topic gets three replicas where the default is one, even while a broker is down", async () => {
  await using cluster = await startKafkaCluster({ settings: { "default.replication.factor": "1" } });
  await using fixture = await TransactionFixture.start(cluster.direct.slice(0, 2));
  await fixture.fence();
  assert.equal(await replicasOf(fixture.brokers, fixture.options.positionsTopic), 3);

  await cluster.brokers[2].kill();
  const positionsTopic = `${fixture.options.positionsTopic}-later`;
  await fixture.fence(fixture.newDestination({ positionsTopic }));
  assert.equal(await replicasOf(fixture.brokers, positionsTopic), 3);
});

test("the positions topic keeps a default replication factor above three, and falls back on a single broker", async (t) => {
  await using fixture = await TransactionFixture.start((await sharedKafka()).brokers);
  const requested: unknown[] = [];
  const defaults: unknown[] = [];
  intercept(t, async (api, body, send) => {
    const response = await send();
    if (api.name !== "CreateTopics") return response;
    if (Reflect.get(body, "validateOnly") !== true) requested.push(Reflect.get(body, "replicas"));
    else if (defaults.push((response as { replicas: number }).replicas) === 2) return { replicas: 4 };
    return response;
  });
  await fixture.fence();
  assert.deepEqual(requested.splice(0), [3, 2, undefined]);
  await fixture.fence(
    fixture.newDestination({ positionsTopic: `${fixture.options.positionsTopic}-stretched` }),
  );
  assert.deepEqual([requested, defaults], [[undefined], [1, 1]]);
});

test("on Kafka 2.1, a positions topic with fewer replicas than min.insync.replicas gets an error with the fix", async () => {
  await using kafka = await startOldestKafka({ "min.insync.replicas": "2" });
  await using fixture = await TransactionFixture.start(kafka.brokers);
  await eventually(
    () =>
      assert.rejects(fixture.destination.fence(soon()), (error: Error) => {
        assert.equal(errorCode(error), "EPOSITIONSTOPIC", error.message);
        assert.match(error.message, /--add-config=min\.insync\.replicas=1$/);
        return true;
      }),
    { timeoutMs: 60_000 },
  );
});
