import assert from "node:assert/strict";
import { readFileSync, statSync } from "node:fs";
import { join } from "node:path";
import { startKafka, uniqueTopic } from "../../test/support/kafka/broker.ts";
import { temporaryFolder } from "../../test/support/process.ts";

/** Larger than a batch, so that no codec sees the repetition. */
const BYTES_MIN = 2e6;
const TOPICS_MAX = 100;
const LOGGING = ["defaultLogLevel=debug", "showDateTime=true", "dateTimeFormat=yyyy-MM-dd_HH:mm:ss,SSS"];

/** Returns real log text: a Kafka broker's DEBUG output while it starts and creates topics. */
export async function brokerLog(): Promise<Buffer> {
  const dataDir = temporaryFolder("broker-log");
  const path = join(dataDir, "kafka.log");
  const { JAVA_TOOL_OPTIONS: before = "" } = process.env;
  process.env.JAVA_TOOL_OPTIONS = [before, ...LOGGING.map((one) => `-Dorg.slf4j.simpleLogger.${one}`)].join(
    " ",
  );
  await using kafka = await startKafka({ dataDir }).finally(() => {
    process.env.JAVA_TOOL_OPTIONS = before;
  });
  for (let topics = 0; statSync(path).size < BYTES_MIN; topics += 1) {
    assert.ok(topics < TOPICS_MAX, "The broker logs too little. Name a log in BENCH_TEXT.");
    await kafka.createTopic(uniqueTopic("orders"), { partitions: 24 });
  }
  await kafka.kill();
  return readFileSync(path);
}
