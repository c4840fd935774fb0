import { after } from "node:test";
import { openSink } from "../../../logagent/outputs/open-sink.ts";
import type { SinkOptions } from "../../../logagent/outputs/options.ts";
import { type KafkaServer, startKafka, uniqueTopic } from "../../support/kafka/broker.ts";
import { consumeAll } from "../../support/kafka/consume.ts";
import { type ContractFixture, sinkContract } from "../../unit/logagent/outputs/contract.ts";
import { testDeps } from "../../unit/logagent/outputs/recorded-file.ts";
import { sinkOptions } from "../../unit/logagent/outputs/sink-options.ts";

/** A dedicated broker, because the contract tests kill it. It is running again before the next sink's tests. */
let broker: Promise<KafkaServer> | undefined;
after(async () => (await broker)?.stop());

async function newKafkaFixture(options: Pick<SinkOptions, "type" | "compression">): Promise<ContractFixture> {
  broker ??= startKafka({ own: true });
  const kafka = await broker;
  let requests = 0;
  return {
    missingReason: /^Topic \S+ does not exist on 127\.0\.0\.1:\d+ and sink\.createTopics is false$/,
    oversized: { bytes: 1_200_000, outcome: /MESSAGE_TOO_LARGE/ },
    newTopic: async ({ partitions = 1 } = {}) => {
      const topic = uniqueTopic("sink");
      await kafka.createTopic(topic, { partitions });
      return topic;
    },
    unusedTopic: () => uniqueTopic("missing"),
    createTopic: (topic) => kafka.createTopic(topic),
    open: ({ maxInFlightBytes } = {}) =>
      openSink(
        sinkOptions({ brokers: kafka.brokers, requestTimeoutMs: 10_000, ...options, maxInFlightBytes }),
        testDeps({
          observer: {
            onError: () => undefined,
            onRequest: () => {
              requests += 1;
            },
          },
        }),
      ),
    arrived: async (topic) => {
      const records = await consumeAll({ brokers: kafka.brokers, topic });
      return records.map(({ value, headers, partition }) => ({ value, partition, pos: headers.pos ?? "" }));
    },
    disrupt: () => kafka.kill(),
    restore: () => kafka.restart(),
    roundTrips: () => requests,
    // The next sink reuses the broker.
    [Symbol.asyncDispose]: () => Promise.resolve(),
  };
}

sinkContract("Kafka sink, zstd", () => newKafkaFixture({ type: "kafka", compression: "zstd" }));
sinkContract("Kafka sink, uncompressed", () => newKafkaFixture({ type: "kafka", compression: "none" }));
sinkContract("kafkajs sink, gzip", () => newKafkaFixture({ type: "kafkajs", compression: "gzip" }));
