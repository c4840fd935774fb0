import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import path from "node:path";
import { ensureOldestKafka } from "../deps/programs.js";
import { eventually, freePort, startProcess, temporaryFolder } from "../process.ts";
import { createTopic, type KafkaServer, withAdmin } from "./broker.ts";
import { QUICK_JVM, READY_TIMEOUT_MS, type Settings, writeProperties } from "./node.ts";

export interface OldestKafka extends Pick<KafkaServer, "brokers" | "createTopic">, AsyncDisposable {
  /** The first log segment of partition 0, as stored by the broker. */
  firstSegment(topic: string): Buffer;
}

const JVM = ["-Xmx256m", ...QUICK_JVM, "-Dzookeeper.jmx.log4j.disable=true"];

/** Starts a Kafka 2.1 broker and its ZooKeeper, and waits until it is ready. */
export async function startOldestKafka(more: Settings = {}): Promise<OldestKafka> {
  const jars = path.join(await ensureOldestKafka(), "*");
  const folder = temporaryFolder("oldest-kafka");
  await using stack = new AsyncDisposableStack();
  const start = async (main: string, readyLine: RegExp, settings: Settings): Promise<void> => {
    const file = path.join(folder, `${main}.properties`);
    writeProperties(file, settings);
    const running = await startProcess("java", [...JVM, "-cp", jars, main, file], {
      readyLine,
      readyTimeoutMs: READY_TIMEOUT_MS,
    });
    stack.defer(async () => void (await running.kill()));
  };
  const zooKeeperPort = await freePort();
  await start("org.apache.zookeeper.server.ZooKeeperServerMain", /binding to port/, {
    dataDir: path.join(folder, "zookeeper"),
    clientPortAddress: "127.0.0.1",
    clientPort: String(zooKeeperPort),
    "admin.enableServer": "false",
  });
  const address = `127.0.0.1:${await freePort()}`;
  await start("kafka.Kafka", /\[KafkaServer id=1\] started/, {
    "broker.id": "1",
    listeners: `PLAINTEXT://${address}`,
    "log.dirs": path.join(folder, "data"),
    "zookeeper.connect": `127.0.0.1:${zooKeeperPort}`,
    "zookeeper.session.timeout.ms": "60000",
    "auto.create.topics.enable": "false",
    "group.initial.rebalance.delay.ms": "0",
    "offsets.topic.replication.factor": "1",
    "offsets.topic.num.partitions": "1",
    "transaction.state.log.replication.factor": "1",
    "transaction.state.log.min.isr": "1",
    "transaction.state.log.num.partitions": "1",
    "log.cleaner.dedupe.buffer.size": "4194304",
    ...more,
  });
  // The broker logs "started" before it knows its controller.
  const hasController = async () =>
    assert.equal((await withAdmin([address], (admin) => admin.describeCluster())).controller, 1);
  await eventually(hasController, { timeoutMs: READY_TIMEOUT_MS });
  const owned = stack.move();
  return {
    brokers: [address],
    createTopic: (name, options = {}) => createTopic([address], name, options),
    firstSegment: (topic) => readFileSync(path.join(folder, "data", `${topic}-0`, `${"0".repeat(20)}.log`)),
    [Symbol.asyncDispose]: () => owned.disposeAsync(),
  };
}
