import assert from "node:assert/strict";
import { mock, suite, test } from "node:test";
import kafkajs from "kafkajs";
import { KafkajsDestination } from "../../../../../logagent/outputs/kafkajs/kafkajs-destination.ts";
import { MessageBatch } from "../../../../../logagent/outputs/kafkajs/message-batch.ts";
import { RecordedFile, testDeps } from "../recorded-file.ts";
import { sinkOptions } from "../sink-options.ts";

const LEADER_NOT_AVAILABLE = 5;
const UNKNOWN_TOPIC_OR_PARTITION = 3;
const TOPIC_AUTHORIZATION_FAILED = 29;
const COORDINATOR_NOT_AVAILABLE = 15;

function refusal(code: number): Error {
  return Object.assign(new Error("refused"), { name: "KafkaJSProtocolError", code });
}

/** The connection state of a fake kafkajs client. */
interface FakeClient {
  isConnected: boolean;
}

/** Mocks kafkajs's admin and producer clients. The fields control their behaviour. */
class FakeBrokers implements Disposable {
  readonly topics = new Set<string>();
  readonly admins: FakeClient[] = [];
  readonly producers: FakeClient[] = [];
  /** The error that the next connect fails with. */
  connectFailure: Error | undefined;
  /** Runs on each metadata request, to make it hang or fail. */
  onMetadata: (() => Promise<never>) | undefined;
  configFailure: Error | undefined;
  clusterFailure: Error | undefined;
  sent = 0;
  readonly #mocks = [
    mock.method(kafkajs.Kafka.prototype, "admin", () => this.#admin() as never),
    mock.method(kafkajs.Kafka.prototype, "producer", () => this.#producer() as never),
  ];

  [Symbol.dispose](): void {
    for (const { mock: each } of this.#mocks) each.restore();
  }

  destination(onCluster?: (id: string) => void): KafkajsDestination {
    return new KafkajsDestination(sinkOptions({ brokers: ["k:9092"] }), { ...testDeps(), onCluster });
  }

  #client(clients: FakeClient[]) {
    const client = { isConnected: false };
    clients.push(client);
    return {
      connect: async () => {
        const failure = this.connectFailure;
        this.connectFailure = undefined;
        if (failure !== undefined) throw failure;
        client.isConnected = true;
      },
      disconnect: async () => {
        client.isConnected = false;
      },
      assertConnected: () => assert.ok(client.isConnected, "it is connected while it is used"),
    };
  }

  #admin() {
    const client = this.#client(this.admins);
    return {
      ...client,
      describeCluster: async () => {
        if (this.clusterFailure !== undefined) throw this.clusterFailure;
        return { clusterId: "fake" };
      },
      fetchTopicMetadata: async ({ topics: [topic = ""] }: { readonly topics: readonly string[] }) => {
        await this.onMetadata?.();
        await new Promise((resolve) => setImmediate(resolve));
        client.assertConnected();
        if (!this.topics.has(topic)) throw refusal(UNKNOWN_TOPIC_OR_PARTITION);
        return { topics: [{ name: topic, partitions: [{ replicas: [1, 2] }] }] };
      },
      describeConfigs: async () => {
        client.assertConnected();
        if (this.configFailure !== undefined) throw this.configFailure;
        return { resources: [] };
      },
    };
  }

  #producer() {
    const client = this.#client(this.producers);
    return {
      ...client,
      events: {},
      on: () => undefined,
      send: async () => {
        client.assertConnected();
        this.sent += 1;
      },
    };
  }
}

async function send(destination: KafkajsDestination, topic: string): Promise<void> {
  const batch = new MessageBatch(1_024);
  batch.append(new RecordedFile("f").next(topic, ["x"]), { first: 0, lineOverheadBytes: 0 });
  await destination.send({ topic, partition: 0 }, batch);
}

suite("KafkajsDestination", () => {
  test("describe() works while another topic has no leader, and reports the cluster once it can", async () => {
    using brokers = new FakeBrokers();
    const clusters: string[] = [];
    const destination = brokers.destination((id) => clusters.push(id));
    brokers.topics.add("there");
    brokers.clusterFailure = refusal(LEADER_NOT_AVAILABLE);
    assert.equal((await destination.describe("there")).partitions, 1);
    brokers.clusterFailure = undefined;
    await destination.describe("there");
    await destination.describe("there");
    assert.deepEqual(clusters, ["fake"]);
    await destination.close();
  });

  test("describe() keeps the shared admin client if a topic is missing or its config is unreadable", async () => {
    using brokers = new FakeBrokers();
    const { topics, admins } = brokers;
    const destination = brokers.destination();
    topics.add("there");
    const [missing, there] = await Promise.allSettled([
      destination.describe("missing"),
      destination.describe("there"),
    ]);
    assert.equal(missing.status, "rejected");
    assert.equal(missing.reason.code, "UNKNOWN_TOPIC_OR_PARTITION");
    assert.equal(there.status, "fulfilled");
    brokers.configFailure = refusal(TOPIC_AUTHORIZATION_FAILED);
    assert.equal((await destination.describe("there")).partitions, 1);
    assert.deepEqual(admins, [{ isConnected: true }]);
    await destination.close();
    assert.deepEqual(admins, [{ isConnected: false }]);
  });

  test("a late describe() failure does not disconnect the replacement client", async () => {
    using brokers = new FakeBrokers();
    const destination = brokers.destination();
    brokers.topics.add("there");
    const late = Promise.withResolvers<never>();
    const requested = Promise.withResolvers<void>();
    brokers.onMetadata = () => {
      requested.resolve();
      return late.promise;
    };
    const first = destination.describe("there");
    await requested.promise;
    brokers.onMetadata = () => Promise.reject(new Error("broken"));
    await assert.rejects(destination.describe("there"), { message: /broken/ });
    brokers.onMetadata = undefined;
    await destination.describe("there");
    late.reject(new Error("broken as well"));
    await assert.rejects(first, { message: /broken as well/ });
    await destination.describe("there");
    assert.deepEqual(brokers.admins, [{ isConnected: false }, { isConnected: true }]);
    await destination.close();
  });

  test("send() reconnects after a failed connect", async () => {
    using brokers = new FakeBrokers();
    const destination = brokers.destination();
    brokers.connectFailure = refusal(COORDINATOR_NOT_AVAILABLE);
    await assert.rejects(send(destination, "t"), { code: "COORDINATOR_NOT_AVAILABLE" });
    await send(destination, "t");
    assert.equal(brokers.sent, 1);
    await destination.close();
    assert.deepEqual(brokers.producers, [{ isConnected: false }, { isConnected: false }]);
  });
});
