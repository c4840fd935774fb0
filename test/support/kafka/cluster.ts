import assert from "node:assert/strict";
import { ensureKafka } from "../deps/programs.js";
import { eventually, freePort, temporaryFolder } from "../process.ts";
import { createTopic, type TopicOptions } from "./broker.ts";
import { ClusterBroker } from "./cluster-broker.ts";
import { ClusterNetwork } from "./cluster-network.ts";
import { READY_TIMEOUT_MS, type Settings, startKafkaNode } from "./node.ts";

const CONTROLLER_ID = 100;
const CONTROLLER_HEAP_MIB = 192;

/** Tuned to detect faults within seconds and to use little memory. */
const SETTINGS: Settings = {
  "listener.security.protocol.map": "CONTROLLER:PLAINTEXT,CLIENT:PLAINTEXT,PEER:PLAINTEXT,DIRECT:PLAINTEXT",
  "controller.listener.names": "CONTROLLER",
  "auto.create.topics.enable": "false",
  "group.initial.rebalance.delay.ms": "0",
  "offsets.topic.num.partitions": "1",
  "transaction.state.log.num.partitions": "1",
  "log.cleaner.dedupe.buffer.size": "4194304",
  "broker.session.timeout.ms": "4000",
  "broker.heartbeat.interval.ms": "500",
  "initial.broker.registration.timeout.ms": String(READY_TIMEOUT_MS),
  "leader.imbalance.check.interval.seconds": "2",
  "num.network.threads": "1",
  "num.io.threads": "4",
};

export interface KafkaCluster extends AsyncDisposable {
  /** Broker IDs 1, 2 and 3. */
  readonly brokers: readonly [ClusterBroker, ClusterBroker, ClusterBroker];
  /** Addresses for the test's own clients, exempt from faults. */
  readonly direct: readonly string[];
  createTopic(name: string, options?: TopicOptions): Promise<void>;
  /** Waits until all brokers are registered, all replicas are in sync, and each partition has its preferred leader. */
  settled(): Promise<void>;
}

/**
 * Starts a controller and three brokers as separate processes on loopback. `settings` apply to all four. Their traffic
 * is proxied by this process, so a test must not block the event loop for seconds.
 */
export async function startKafkaCluster(
  options: { readonly settings?: Settings; readonly racks?: readonly [string, string, string] } = {},
): Promise<KafkaCluster> {
  const distribution = await ensureKafka();
  await using stack = new AsyncDisposableStack();
  const network = stack.use(new ClusterNetwork());

  const route = { nodeId: CONTROLLER_ID, port: await freePort(), targetPort: await freePort() };
  await network.open(route);
  const settings = {
    ...SETTINGS,
    "controller.quorum.voters": `${CONTROLLER_ID}@127.0.0.1:${route.port}`,
    ...options.settings,
  };
  const controller = await startKafkaNode({
    distribution,
    dataDir: temporaryFolder("controller"),
    heapMiB: CONTROLLER_HEAP_MIB,
    settings: {
      "process.roles": "controller",
      "node.id": String(CONTROLLER_ID),
      listeners: `CONTROLLER://127.0.0.1:${route.targetPort}`,
      "advertised.listeners": `CONTROLLER://127.0.0.1:${route.port}`,
      ...settings,
    },
  });
  stack.defer(async () => void (await controller.kill()));
  const open = async (id: number): Promise<ClusterBroker> => {
    const rack = options.racks?.[id - 1];
    const own = { ...settings, ...(rack !== undefined && { "broker.rack": rack }) };
    return stack.use(await ClusterBroker.open(id, { distribution, network, settings: own }));
  };
  const brokers = [await open(1), await open(2), await open(3)] as const;
  await Promise.all(brokers.map((broker) => broker.restart()));
  const direct = brokers.map(({ directAddress }) => directAddress);
  await settled(brokers);
  const owned = stack.move();
  return {
    brokers,
    direct,
    createTopic: (name, topic = {}) => createTopic(direct, name, topic),
    settled: () => settled(brokers),
    [Symbol.asyncDispose]: () => owned.disposeAsync(),
  };
}

async function settled(brokers: readonly ClusterBroker[]): Promise<void> {
  const check = (broker: ClusterBroker): Promise<void> =>
    broker.withAdmin(async (admin) => {
      assert.equal((await admin.describeCluster()).brokers.length, brokers.length, "A broker is missing");
      for (const { name, partitions } of (await admin.fetchTopicMetadata()).topics) {
        for (const { partitionId, leader, replicas, isr } of partitions) {
          const state = `${name}-${partitionId} has leader ${leader}, and ${isr} of ${replicas} are in sync`;
          assert.ok(leader === replicas[0] && isr.length === replicas.length, state);
        }
      }
    });
  // A broker that was partitioned may still have stale metadata, so check each one.
  await eventually(() => Promise.all(brokers.map(check)), { timeoutMs: READY_TIMEOUT_MS, intervalMs: 500 });
}
