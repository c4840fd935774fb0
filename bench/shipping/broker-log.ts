import assert from "node:assert/strict";
import { readFileSync, statSync } from "node:fs";
import { join } from "node:path";
import {
  type KafkaOptions,
  type KafkaServer,
  startKafka,
  uniqueTopic,
} from "../../test/support/kafka/broker.ts";
import { temporaryFolder } from "../../test/support/process.ts";

/** Larger than a batch, so that no codec sees the repetition. */
const BYTES_MIN = 2e6;
const TOPICS_MAX = 100;
const LOGGING = ["defaultLogLevel=debug", "showDateTime=true", "dateTimeFormat=yyyy-MM-dd_HH:mm:ss,SSS"];

/** Returns real log text: a Kafka broker's DEBUG output while it starts and creates topics. */
export async function brokerLog(): Promise<Buffer> {
  const dataDir = temporaryFolder("broker-log");
  const path = join(dataDir, "kafka.log");
  await using kafka = await startLoggingKafka(LOGGING, { dataDir });
  for (let topics = 0; statSync(path).size < BYTES_MIN; topics += 1) {
    assert.ok(topics < TOPICS_MAX, "The broker logs too little. Name a log in BENCH_TEXT.");
    await kafka.createTopic(uniqueTopic("orders"), { partitions: 24 });
  }
  await kafka.kill();
  return readFileSync(path);
}

/** Starts a broker with these properties of SLF4J's SimpleLogger. It logs to kafka.log in its `dataDir`. */
export function startLoggingKafka(logging: readonly string[], options: KafkaOptions): Promise<KafkaServer> {
  const { JAVA_TOOL_OPTIONS: before = "" } = process.env;
  process.env.JAVA_TOOL_OPTIONS = [before, ...logging.map((one) => `-Dorg.slf4j.simpleLogger.${one}`)].join(
    " ",
  );
  return startKafka({ ...options, own: true }).finally(() => {
    process.env.JAVA_TOOL_OPTIONS = before;
  });
}
