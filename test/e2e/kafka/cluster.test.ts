import assert from "node:assert/strict";
import { appendFileSync } from "node:fs";
import path from "node:path";
import { after, before, beforeEach, suite, test } from "node:test";
import {
  type HarnessAgent,
  openClient,
  putConfig,
  startAgent,
  startLogstore,
} from "../../support/harness.ts";
import { withAdmin } from "../../support/kafka/broker.ts";
import { type KafkaCluster, startKafkaCluster } from "../../support/kafka/cluster.ts";
import type { ClusterBroker } from "../../support/kafka/cluster-broker.ts";
import { consumeAll } from "../../support/kafka/consume.ts";
import { eventually } from "../../support/process.ts";

const PATIENCE = { timeoutMs: 60_000, intervalMs: 250 };
/** Paths are random. With this many files, one of four partitions stays empty in under one in ten million runs. */
const FILES = 64;

/** A line of the second test: its file, its line number, and where and when the broker stored it. */
interface Arrival {
  readonly file: number;
  readonly round: number;
  readonly partition: number;
  readonly storedMs: number;
}

suite("an agent that ships to three brokers", () => {
  let cluster: KafkaCluster;
  before(async () => {
    cluster = await startKafkaCluster();
    // Keep the consumers' group coordinator on the broker that no test cuts off.
    await cluster.createTopic("__consumer_offsets", { replicas: [[3]] });
  });
  beforeEach(async () => {
    for (const broker of cluster.brokers) broker.heal();
    await cluster.settled();
  });
  after(() => cluster?.[Symbol.asyncDispose]());

  test("finds the new leader while the old one is cut off from the controller but still responds", async () => {
    const [old, , observer] = cluster.brokers;
    const topic = "cut-off";
    await cluster.createTopic(topic, { replicas: [[1, 2, 3]], configs: { "min.insync.replicas": "2" } });
    await using stack = new AsyncDisposableStack();
    const agent = await startShipping(stack, old, topic);
    const file = path.join(agent.logs, "a.log");
    const arrived = (lines: readonly string[]): Promise<void> =>
      shipped(agent, async () => {
        const records = await consumeAll({ brokers: [observer.directAddress], topic });
        assert.deepEqual(
          records.map(({ value }) => value.toString()),
          lines,
        );
      });
    appendFileSync(file, "before\n");
    await arrived(["before"]);

    old.cutFromCluster();
    appendFileSync(file, "cut off\n");
    await eventually(async () => assert.ok(!(await brokersKnownTo(observer)).includes(old.id)), PATIENCE);
    appendFileSync(file, "deposed\n");
    await arrived(["before", "cut off", "deposed"]);
    assert.ok((await brokersKnownTo(old)).includes(old.id), "The old leader has heard from its controller");
  });

  test("holds back only the files of an unreachable broker when partitions are added", async () => {
    const [, unreachable, staying] = cluster.brokers;
    const brokers = [staying.directAddress];
    const topic = "growing";
    await cluster.createTopic(topic, {
      replicas: [[staying.id], [unreachable.id]],
      configs: { "message.timestamp.type": "LogAppendTime" },
    });
    await using stack = new AsyncDisposableStack();
    const agent = await startShipping(stack, staying, topic);
    let rounds = 0;
    const writeRound = (): void => {
      for (let file = 0; file < FILES; file++)
        appendFileSync(path.join(agent.logs, `${file}.log`), `${file} ${rounds}\n`);
      rounds += 1;
    };
    const all = async (): Promise<Arrival[]> => {
      const records = await consumeAll({ brokers, topic });
      assert.equal(records.length, FILES * rounds);
      return records.map(({ value, partition, timestampMs }) => {
        const [file = -1, round = -1] = value.toString().split(" ").map(Number);
        return { file, round, partition, storedMs: timestampMs };
      });
    };
    writeRound();
    const free = (await shipped(agent, all)).filter(({ partition }) => partition === 0).length;

    // Only the agent loses the broker, because kafkajs cannot fetch offsets while a partition has no leader.
    unreachable.cutFromClients("break");
    const freeArrived = async (): Promise<void> => {
      const [first = 0, , third = 0] = await recordCounts(brokers, topic);
      assert.equal(first + third, free * rounds);
    };
    writeRound();
    await shipped(agent, freeArrived);
    // The partition count doubles, so files move from partition 0 to 2, and from 1 to 3.
    const topicPartitions = [{ topic, count: 4, assignments: [[staying.id], [staying.id]] }];
    await withAdmin(brokers, (admin) => admin.createPartitions({ topicPartitions }));
    await shipped(agent, async () => {
      writeRound();
      assert.ok((await recordCounts(brokers, topic))[2], "No file has moved to a new partition");
    });
    await shipped(agent, freeArrived);

    unreachable.heal();
    const stored = (await shipped(agent, all)).sort((a, b) => a.storedMs - b.storedMs);
    const inOrder = Array.from({ length: rounds }, (_, round) => round);
    for (const lines of Map.groupBy(stored, ({ file }) => file).values()) {
      assert.deepEqual(
        lines.map(({ round }) => round),
        inOrder,
      );
    }
  });
});

/** Starts an agent that bootstraps from one broker and ships all its files to one topic. */
async function startShipping(
  stack: AsyncDisposableStack,
  broker: ClusterBroker,
  topic: string,
): Promise<HarnessAgent> {
  const { endpoint } = stack.use(await startLogstore());
  const agent = stack.use(await startAgent({ endpoint, sink: { type: "kafka", brokers: [broker.address] } }));
  await putConfig(stack.use(openClient(endpoint)), agent, [{ path: path.join(agent.logs, "*.log"), topic }]);
  return agent;
}

/** Waits until the assertion holds. A failure includes the tail of the agent's log. */
function shipped<T>(agent: HarnessAgent, assertion: () => Promise<T>): Promise<T> {
  return eventually(assertion, PATIENCE).catch((cause: unknown) => {
    throw new Error(
      `The lines have not arrived. The agent said:\n${agent.running().output().slice(-3_000)}`,
      { cause },
    );
  });
}

async function brokersKnownTo(broker: ClusterBroker): Promise<number[]> {
  const { brokers } = await broker.withAdmin((admin) => admin.describeCluster());
  return brokers.map(({ nodeId }) => nodeId);
}

/** Indexed by partition. */
async function recordCounts(brokers: readonly string[], topic: string): Promise<number[]> {
  const offsets = await withAdmin(brokers, (admin) => admin.fetchTopicOffsets(topic));
  return offsets.sort((a, b) => a.partition - b.partition).map(({ high }) => Number(high));
}
