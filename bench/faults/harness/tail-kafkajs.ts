// The baseline: a shipper as one writes it in an hour, from the npm packages tail and kafkajs. It saves no positions.
import { readdirSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { Kafka } from "kafkajs";
import { Tail } from "tail";

const SCAN_MS = 1_000;
const SEND_MS = 100;
const LINES_PER_SEND = 1_000;
const [folder = "", broker = "", topic = ""] = process.argv.slice(2);

const producer = new Kafka({ brokers: [broker] }).producer();
await producer.connect();

const queue: { value: string }[] = [];
const followed = new Set<string>();

function scan(): void {
  for (const name of readdirSync(folder)) {
    if (!name.endsWith(".log") || followed.has(name)) continue;
    followed.add(name);
    const tail = new Tail(join(folder, name), { fromBeginning: true });
    tail.on("line", (value: string) => queue.push({ value }));
    tail.on("error", (error: unknown) => {
      console.error(error);
      tail.unwatch();
      followed.delete(name);
    });
  }
}

scan();
setInterval(scan, SCAN_MS);

// Lines stay in the queue until the broker has acknowledged them.
for (;;) {
  const messages = queue.slice(0, LINES_PER_SEND);
  try {
    if (messages.length > 0) await producer.send({ topic, acks: -1, messages });
    queue.splice(0, messages.length);
  } catch (error) {
    console.error(error);
  }
  if (messages.length < LINES_PER_SEND) await sleep(SEND_MS);
}
