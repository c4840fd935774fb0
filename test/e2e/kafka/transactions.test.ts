import assert from "node:assert/strict";
import { suite, test } from "node:test";
import { KafkaConnection } from "../../../kafka/connection/connection.ts";
import { CODES } from "../../../kafka/error-codes.ts";
import type { Api } from "../../../kafka/protocol/api.ts";
import { ProducerLost } from "../../../logagent/outputs/transactions/transactional-destination.ts";
import { sharedKafka, withAdmin } from "../../support/kafka/broker.ts";
import { eventually } from "../../support/process.ts";
import { seededBytes } from "../../support/seed.ts";
import { intercept, transactionContract } from "./transaction-contract.ts";
import { soon, TransactionFixture } from "./transaction-fixture.ts";

const randomBytes = seededBytes();

const { versionOf } = KafkaConnection.prototype;
const brokers = async () => (await sharedKafka()).brokers;

suite("KafkaTransactionalDestination with transaction version 2", () => {
  transactionContract(brokers, { isVersion2: true });
});

suite("KafkaTransactionalDestination with the API versions of Kafka 3.9", () => {
  transactionContract(
    (t) => {
      t.mock.method(
        KafkaConnection.prototype,
        "versionOf",
        function (this: KafkaConnection, api: Api<never, unknown>) {
          const isTooNew = api.name === "EndTxn" && api.versions.min > 4;
          return versionOf.call(this, isTooNew ? { ...api, key: -1 } : api);
        },
      );
      return brokers();
    },
    { isVersion2: false },
  );
});

suite("KafkaTransactionalDestination", () => {
  test("reads its own commits that follow another agent's open transaction", async (t) => {
    await using fixture = await TransactionFixture.start(await brokers());
    const ours = await fixture.fence();
    const other = await fixture.fence(fixture.newDestination({ id: `${fixture.options.id}-other` }));
    await fixture.write(other, ["open"], "b/file");
    await fixture.commit(ours, ["hidden"]);
    let fetches = 0;
    intercept(t, async (api, _body, send) => {
      if (api.name === "Fetch" && ++fetches === 3) await other.abort(soon());
      return await send();
    });
    assert.deepEqual(await fixture.positions(), { "a/file": "hidden" });
  });

  for (const codec of ["zstd", "lz4", "snappy"])
    test(`reads more positions than fit in one batch or one fetch, even if the broker compresses them with ${codec}`, async () => {
      await using fixture = await TransactionFixture.start(await brokers());
      const { positionsTopic } = fixture.options;
      const configs = {
        "cleanup.policy": "compact",
        "compression.type": codec,
        "max.message.bytes": "100000",
      };
      await (await sharedKafka()).createTopic(positionsTopic, { configs });
      const producer = await fixture.fence();
      const value = () => randomBytes(1_000);
      const records = Array.from({ length: 2_500 }, (_, at) => ({
        key: Buffer.from(`a/${at}`),
        value: value(),
      }));
      await producer.put(records);
      await producer.commit(soon());
      assert.deepEqual(await fixture.destination.read(Buffer.from("a/"), soon()), records);
    });

  test("does not read from a leader whose log ends before the fencing transaction", async (t) => {
    await using fixture = await TransactionFixture.start(await brokers());
    await fixture.fence();
    intercept(t, async (api, _body, send) =>
      api.name === "ListOffsets" ? { errorCode: 0, offset: 0 } : send(),
    );
    await assert.rejects(
      fixture.destination.read(Buffer.from("a/"), soon()),
      /ends at offset 0, expected 1 or more/,
    );
  });

  test("rediscovers a coordinator that has moved", async (t) => {
    await using fixture = await TransactionFixture.start(await brokers());
    const producer = await fixture.fence();
    const codes = [CODES.NOT_COORDINATOR, CODES.COORDINATOR_LOAD_IN_PROGRESS];
    let searches = 0;
    intercept(t, async (api, body, send) => {
      if (api.name === "FindCoordinator") searches += 1;
      return body.isCommit === true && codes.length > 0 ? { errorCode: codes.shift() } : send();
    });
    await fixture.commit(producer, ["one"]);
    assert.equal(searches, 2);
    assert.deepEqual(await fixture.positions(), { "a/file": "one" });
  });

  test("gets a new producer id when EndTxn returns epoch 32767 (KAFKA-20090)", async (t) => {
    await using fixture = await TransactionFixture.start(await brokers());
    const producer = await fixture.fence();
    await fixture.write(producer, ["aborted"]);
    let isFirst = true;
    intercept(t, async (api, _body, send) => {
      const response = await send();
      const { errorCode, next } = response as { errorCode?: number; next?: object };
      if (api.name !== "EndTxn" || errorCode !== CODES.NONE || !isFirst) return response;
      isFirst = false;
      return { errorCode, next: { ...next, epoch: 32_767 } };
    });
    await assert.rejects(producer.abort(soon()), { code: "EPOCH_EXHAUSTED" });
    assert.ok(
      (await fixture.write(producer, ["never sent"])).every((error) => error instanceof ProducerLost),
    );
    await fixture.commit(await fixture.fence(), ["one"]);
    await fixture.assertLines(["one"]);
  });

  test("suggests the fix for a cluster that cannot create its transaction log", async (t) => {
    await using fixture = await TransactionFixture.start(await brokers());
    intercept(t, async (api, _body, send) =>
      api.name === "FindCoordinator" ? { errorCode: CODES.COORDINATOR_NOT_AVAILABLE } : send(),
    );
    await assert.rejects(
      fixture.destination.fence(soon()),
      /needs a lower transaction.state.log.replication.factor/,
    );
  });

  test("loses its producer when the positions topic is deleted, and recreates the topic", async () => {
    await using fixture = await TransactionFixture.start(await brokers());
    const producer = await fixture.fence();
    await withAdmin(fixture.brokers, async (admin) => {
      await admin.deleteTopics({ topics: [fixture.options.positionsTopic] });
      await eventually(async () =>
        assert.ok(!(await admin.listTopics()).includes(fixture.options.positionsTopic)),
      );
    });
    const [error] = await fixture.write(producer, ["lost"]);
    assert.ok(error instanceof ProducerLost);
    assert.match(error.message, /positions topic .* was deleted/);
    assert.deepEqual(await fixture.positions(), {});
    await fixture.commit(await fixture.fence(), ["one"]);
    await fixture.assertLines(["one"]);
  });

  test("suggests the fix for a timeout above the maximum, and for a topic that would lose positions", async () => {
    await using fixture = await TransactionFixture.start(await brokers());
    await eventually(() =>
      assert.rejects(fixture.newDestination({ timeoutMs: 3_600_000 }).fence(soon()), {
        remedy: "wait",
        message: /timeoutMs is 3600000, which exceeds the brokers' transaction.max.timeout.ms/,
      }),
    );
    for (const [configs, message] of [
      [{}, /cleanup.policy is delete, .*--add-config=cleanup.policy=compact$/],
      [{ "cleanup.policy": "compact,delete" }, /cleanup.policy is compact,delete, expected compact only/],
    ] as const) {
      const positionsTopic = `${fixture.topic}-${Object.values(configs).join().length}`;
      await (await sharedKafka()).createTopic(positionsTopic, { configs });
      await assert.rejects(fixture.newDestination({ positionsTopic }).fence(soon()), {
        remedy: "wait",
        message,
      });
    }
  });
});
