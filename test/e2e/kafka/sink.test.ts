import { after } from "node:test";
import { openSink } from "../../../logagent/outputs/open-sink.ts";
import type { SinkOptions } from "../../../logagent/outputs/options.ts";
import { type KafkaServer, startKafka, uniqueTopic } from "../../support/kafka/broker.ts";
import { consumeAll } from "../../support/kafka/consume.ts";
import { type ContractFixture, sinkContract } from "../../unit/logagent/outputs/contract.ts";
import { testDeps } from "../../unit/logagent/outputs/recorded-file.ts";
import { sinkOptions } from "../../unit/logagent/outputs/sink-options.ts";

/** A broker that no other file uses, since the contract kills it; it is back when the next sink has its turn. */
let broker: Promise<KafkaServer> | undefined;
after(async () => (await broker)?.stop());

async function newKafkaFixture(options: Pick<SinkOptions, "type" | "compression">): Promise<ContractFixture> {
  broker ??= startKafka({ own: true });
  const kafka = await broker;
  let requests = 0;
  return {
    missingReason: /^Topic \S+ does not exist on 127\.0\.0\.1:\d+ and sink\.createTopics is false: create it/,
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
    // The next sink uses the broker too.
    [Symbol.asyncDispose]: () => Promise.resolve(),
  };
}

sinkContract("Kafka sink, zstd", () => newKafkaFixture({ type: "kafka", compression: "zstd" }));
sinkContract("Kafka sink, uncompressed", () => newKafkaFixture({ type: "kafka", compression: "none" }));
sinkContract("kafkajs sink, gzip", () => newKafkaFixture({ type: "kafkajs", compression: "gzip" }));
