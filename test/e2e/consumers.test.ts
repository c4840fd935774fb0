import { before, suite, test } from "node:test";
import { assertSameLines, printed } from "../interop/consumers/lines.ts";
import { CLIENTS, outputOf } from "../interop/consumers/programs.ts";
import { shipMixed, type Topic } from "../interop/consumers/topics.ts";

// These clients are cheap to fetch, and three of them lack zstd. test/interop/consumers covers the others.
suite("with the agent's defaults", () => {
  let topic: Topic;
  before(async () => {
    topic = await shipMixed();
  });

  for (const name of ["kafkajs", "@platformatic/kafka", "kafka-python", "aiokafka"] as const) {
    test(`${name} reads every line once and in order`, async () => {
      assertSameLines(await outputOf(CLIENTS[name], topic, topic.records.length), printed(topic.records));
    });
  }
});
