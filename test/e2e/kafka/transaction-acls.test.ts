import assert from "node:assert/strict";
import { after, test } from "node:test";
import kafkajs from "kafkajs";
import { errorMessage } from "../../../base/errors.ts";
import { ProducerLost } from "../../../logagent/outputs/transactions/transactional-destination.ts";
import { startKafka, withAdmin } from "../../support/kafka/broker.ts";
import { eventually } from "../../support/process.ts";
import { soon, TransactionFixture } from "./transaction-fixture.ts";

const {
  AclOperationTypes: OPERATIONS,
  AclResourceTypes: RESOURCES,
  AclPermissionTypes,
  ResourcePatternTypes,
} = kafkajs;
const PATIENCE = { timeoutMs: 120_000 };

const kafka = await startKafka({
  own: true,
  settings: {
    "authorizer.class.name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer",
    "allow.everyone.if.no.acl.found": "true",
    "transaction.abort.timed.out.transaction.cleanup.interval.ms": "200",
  },
});
after(() => kafka.stop());

/** Once a resource has any ACL, everything that is not explicitly allowed is denied. */
function grant(
  resource: keyof typeof RESOURCES,
  resourceName: string,
  ...operations: (keyof typeof OPERATIONS)[]
) {
  const acl = operations.map((operation) => ({
    resourceType: RESOURCES[resource],
    resourceName,
    resourcePatternType: ResourcePatternTypes.LITERAL,
    principal: "User:ANONYMOUS",
    host: "*",
    operation: OPERATIONS[operation],
    permissionType: AclPermissionTypes.ALLOW,
  }));
  return withAdmin(kafka.brokers, (admin) => admin.createAcls({ acl }));
}

function refuses(attempt: () => Promise<unknown>, message: RegExp): Promise<void> {
  return eventually(() => assert.rejects(attempt(), { remedy: "wait", message }), PATIENCE);
}

test("KafkaTransactionalDestination names each ACL that it lacks, and needs no others", async () => {
  await using fixture = await TransactionFixture.start(kafka.brokers);
  const { id, positionsTopic } = fixture.options;
  const fence = () => fixture.destination.fence(soon());
  await grant("CLUSTER", "kafka-cluster", "CLUSTER_ACTION", "ALTER");
  await grant("TRANSACTIONAL_ID", id, "ALTER_CONFIGS");
  await grant("TOPIC", fixture.topic, "READ");
  await grant("TOPIC", positionsTopic, "ALTER_CONFIGS");
  await refuses(fence, /grant this agent Read, Write and DescribeConfigs/);
  await grant("TOPIC", positionsTopic, "DESCRIBE");
  await refuses(fence, /lacks the Create permission. Create it: kafka-topics.sh .*cleanup.policy=compact/);
  await grant("TOPIC", positionsTopic, "CREATE");
  await refuses(
    fence,
    /Cannot find the coordinator .*grant this agent Write and Describe on the transactional id/,
  );
  await grant("TRANSACTIONAL_ID", id, "DESCRIBE");
  await refuses(fence, /Cannot initialize the producer for transactional id .*grant this agent Write/);
  await grant("TRANSACTIONAL_ID", id, "WRITE");
  await refuses(fence, /positions topic .*grant this agent Read, Write/);
  await grant("TOPIC", positionsTopic, "WRITE");
  const producer = await fixture.fence();
  await refuses(
    () => fixture.destination.read(Buffer.from("a/"), soon()),
    /positions topic .*grant this agent Read/,
  );
  await grant("TOPIC", positionsTopic, "READ");
  assert.deepEqual(await fixture.positions(), {});

  assert.match(
    errorMessage((await fixture.write(producer, ["refused"]))[0]),
    /grant this agent Write on the topic/,
  );
  await producer.abort(soon());
  await grant("TOPIC", fixture.topic, "WRITE");
  await eventually(async () => {
    await producer.abort(soon());
    await fixture.commit(producer, ["one"]);
  }, PATIENCE);
  await fixture.assertLines(["one"]);

  const hidden = `${positionsTopic}-hidden`;
  await grant("TOPIC", hidden, "CREATE", "READ", "WRITE");
  await refuses(
    () => fixture.newDestination({ positionsTopic: hidden }).fence(soon()),
    /Grant this agent DescribeConfigs/,
  );
});

test("KafkaTransactionalDestination loses its producer when a transaction times out, and continues with a new one", async () => {
  await using fixture = await TransactionFixture.start(kafka.brokers);
  await grant("TOPIC", fixture.options.positionsTopic, "ALL");
  const slow = await fixture.fence(fixture.newDestination({ timeoutMs: 3_000 }));
  await fixture.write(slow, ["too slow"]);
  // The read waits for the open transaction.
  assert.deepEqual(await fixture.positions(), {});
  await assert.rejects(
    slow.commit(soon()),
    (error) => error instanceof ProducerLost && /sink.transactions.timeoutMs \(3000 ms\)/.test(error.message),
  );
  await fixture.commit(await fixture.fence(), ["one"]);
  await fixture.assertLines(["one"]);
});
