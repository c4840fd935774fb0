// Ships a file with an npm Kafka library, with one `send` per chunk.
import { createReadStream } from "node:fs";

const CHUNK_BYTES = 512 * 1024;
const [name, broker = "", topic = "", path = ""] = process.argv.slice(2);

type Send = (messages: { topic: string; value: Buffer }[]) => Promise<unknown>;

const send = await (name === "kafkajs" ? withKafkajs() : withPlatformatic());
let rest: Buffer = Buffer.alloc(0);
for await (const chunk of createReadStream(path, { highWaterMark: CHUNK_BYTES })) {
  const bytes = Buffer.concat([rest, chunk]);
  const messages = [];
  let start = 0;
  for (let end = bytes.indexOf(10); end !== -1; end = bytes.indexOf(10, start)) {
    messages.push({ topic, value: bytes.subarray(start, end) });
    start = end + 1;
  }
  rest = bytes.subarray(start);
  await send(messages);
}

async function withKafkajs(): Promise<Send> {
  const { Kafka } = await import("kafkajs");
  const producer = new Kafka({ brokers: [broker] }).producer();
  await producer.connect();
  return (messages) => producer.send({ topic, acks: -1, messages });
}

async function withPlatformatic(): Promise<Send> {
  const { Producer } = await import("@platformatic/kafka");
  const producer = new Producer({ clientId: "bench", bootstrapBrokers: [broker] });
  return (messages) => producer.send({ acks: -1, messages });
}
