import assert from "node:assert/strict";
import { after, before, describe, it } from "node:test";
import { alterClientQuotasV1, Connection } from "@platformatic/kafka";
import { systemClock } from "../../../base/async/clock.ts";
import { DeliveryError } from "../../../kafka/delivery-error.ts";
import type { ProducerState } from "../../../kafka/records/batch-header.ts";
import { KafkaDestination } from "../../../logagent/outputs/kafka/kafka-destination.ts";
import { openSink } from "../../../logagent/outputs/open-sink.ts";
import type { SinkDeps, SinkOptions } from "../../../logagent/outputs/options.ts";
import type { Sink } from "../../../logagent/outputs/output.ts";
import { type KafkaServer, startKafka, uniqueTopic, withAdmin } from "../../support/kafka/broker.ts";
import { consumeAll } from "../../support/kafka/consume.ts";
import { eventually } from "../../support/process.ts";
import { TEST_SEED } from "../../support/seed.ts";
import { seededRandom } from "../../support/simulation/seeded-random.ts";
import { NONE, SequenceLog } from "../../unit/logagent/outputs/kafka/sequence-log.ts";
import { RecordedFile, testDeps } from "../../unit/logagent/outputs/recorded-file.ts";
import { sinkOptions } from "../../unit/logagent/outputs/sink-options.ts";

const within = (ms: number) => AbortSignal.timeout(ms);

type QuotaOp = Parameters<typeof alterClientQuotasV1.createRequest>[0][number]["ops"][number];

interface Attempt {
  readonly producer: ProducerState;
  readonly lines: readonly string[];
}

const NAMES = new Map([
  ["OUT_OF_ORDER_SEQUENCE_NUMBER", 45],
  ["INVALID_PRODUCER_EPOCH", 47],
]);

describe("Kafka sink, idempotent producer against a real broker", () => {
  let kafka: KafkaServer;
  before(async () => {
    kafka = await startKafka({ own: true });
  });
  after(() => kafka.stop());

  const options = (more: Partial<SinkOptions> = {}): SinkOptions =>
    sinkOptions({ brokers: kafka.brokers, requestTimeoutMs: 10_000, ...more });
  const open = (deps: Partial<SinkDeps> = {}, more: Partial<SinkOptions> = {}): Sink =>
    openSink(options(more), testDeps(deps));

  async function newTopic(partitions = 1): Promise<string> {
    const topic = uniqueTopic("sequences");
    await kafka.createTopic(topic, { partitions });
    return topic;
  }

  async function linesOf(topic: string, partition?: number): Promise<readonly string[]> {
    const records = await consumeAll({ brokers: kafka.brokers, topic });
    return records
      .filter((record) => partition === undefined || record.partition === partition)
      .map(({ value }) => value.toString());
  }

  it(`the broker handles sequence numbers and epochs as our model does (seed ${TEST_SEED})`, async () => {
    const topic = await newTopic();
    const random = seededRandom(TEST_SEED);
    const pick = (count: number) => Math.floor(random.next() * count);
    const model = new SequenceLog<string>();
    const destination = new KafkaDestination(options(), testDeps());
    const info = await destination.describe(topic);
    const file = new RecordedFile("stamps");
    // A broker that has just started cannot issue producer IDs yet.
    const newId = () => eventually(async () => await destination.initProducer?.({ isFresh: true }));
    const ids = [await newId(), await newId()];
    const next = new Map<number, ProducerState>();
    const sent: Attempt[] = [];
    for (let i = 0; i < 250; i++) {
      const id = pick(2);
      const { producerId, epoch } = ids[id] ?? assert.fail("an id");
      const known = next.get(id) ?? { producerId, epoch, baseSequence: 0 };
      const lines = Array.from({ length: 1 + pick(3) }, (_, line) => `${i}.${line}`);
      const dice = random.next();
      let attempt: Attempt = { producer: known, lines };
      if (dice < 0.25 && sent.length > 0) attempt = sent[Math.max(0, sent.length - 1 - pick(8))] ?? attempt;
      else if (dice < 0.35)
        attempt = { lines, producer: { ...known, baseSequence: known.baseSequence + 1 + pick(2) } };
      else if (dice < 0.42)
        attempt = { lines, producer: { ...known, epoch: known.epoch + 1, baseSequence: pick(2) } };
      else if (dice < 0.47 && known.epoch > 0)
        attempt = { lines, producer: { ...known, epoch: known.epoch - 1 } };
      const batch = destination.newBatch(info);
      batch.append(file.next(topic, attempt.lines), { first: 0, lineOverheadBytes: 0 });
      await batch.prepare();
      const code = await destination.send({ topic, partition: 0 }, batch, attempt.producer).then(
        () => NONE,
        (error: unknown) => {
          if (!(error instanceof DeliveryError)) throw error;
          return NAMES.get(error.code) ?? error.code;
        },
      );
      const expected = model.append(attempt.producer, attempt.lines);
      assert.equal(code, expected, `batch ${i}, ${JSON.stringify(attempt, (_, value) => String(value))}`);
      if (code !== NONE || sent.includes(attempt)) continue;
      sent.push(attempt);
      const { producer } = attempt;
      next.set(id, { ...producer, baseSequence: producer.baseSequence + attempt.lines.length });
    }
    await destination.close();
    assert.deepEqual(await linesOf(topic), model.lines);
  });

  it("writes each line once and in order while the broker is killed and restarted", async () => {
    const topic = await newTopic(2);
    await using sink = open({}, { requestTimeoutMs: 5_000 });
    const files = [0, 1, 2, 3].map((i) => new RecordedFile(`${topic}-${i}`));
    const sent = new Map<RecordedFile, string[]>(files.map((file) => [file, []]));
    const write = async (rounds: number) => {
      for (let round = 0; round < rounds; round++) {
        for (const file of files) {
          const own = sent.get(file) ?? [];
          const lines = Array.from(
            { length: 2_000 },
            (_, i) => `${file.id} ${own.length + i} ${"k".repeat(150)}`,
          );
          own.push(...lines);
          await sink.deliver(file.next(topic, lines), { signal: within(60_000) });
        }
      }
    };
    await write(5);
    const writing = write(20);
    // The kill comes in the middle of the writes.
    await systemClock.sleep(20);
    await kafka.kill();
    await kafka.restart();
    await writing;
    await sink.flush({ signal: within(60_000) });
    const arrived = await linesOf(topic);
    for (const file of files) {
      file.assertComplete();
      assert.deepEqual(
        arrived.filter((line) => line.startsWith(`${file.id} `)),
        sent.get(file),
      );
    }
  });

  it("uses added partitions once the old partition's batches are acknowledged", async () => {
    const topic = await newTopic(1);
    let aheadMs = 0;
    const clock = { ...systemClock, monotonicMs: () => systemClock.monotonicMs() + aheadMs };
    await using sink = open({ clock }, { requestTimeoutMs: 10 ** 9 });
    const files = Array.from({ length: 12 }, (_, i) => new RecordedFile(`${topic}-${i}`));
    const deliver = async (part: string) => {
      for (const file of files) {
        const lines = Array.from({ length: 300 }, (_, i) => `${file.id} ${part} ${i}`);
        await sink.deliver(file.next(topic, lines), { signal: within(20_000) });
      }
    };
    await deliver("a");
    await withAdmin(kafka.brokers, (admin) =>
      admin.createPartitions({ topicPartitions: [{ topic, count: 5 }] }),
    );
    aheadMs = 10 * 60_000;
    for (const part of ["b", "c", "d"]) {
      await deliver(part);
      // Paces the writer, so that the metadata is refreshed between its parts.
      await systemClock.sleep(150);
    }
    await sink.flush({ signal: within(20_000) });
    const records = await consumeAll({ brokers: kafka.brokers, topic });
    assert.equal(records.length, 12 * 300 * 4);
    for (const file of files) file.assertComplete();
    assert.ok(new Set(records.map(({ partition }) => partition)).size > 2);
    for (const file of files) {
      const own = records.filter(({ value }) => value.toString().startsWith(`${file.id} d`));
      assert.equal(new Set(own.map(({ partition }) => partition)).size, 1);
    }
  });

  it("loses nothing and keeps order when its topic is deleted and recreated under load", async () => {
    const topic = await newTopic(1);
    await using sink = open();
    const file = new RecordedFile(topic);
    const lines: string[] = [];
    const deliver = async () => {
      const more = Array.from({ length: 4_000 }, (_, i) => `${lines.length + i} ${"r".repeat(150)}`);
      lines.push(...more);
      await sink.deliver(file.next(topic, more), { signal: within(30_000) });
    };
    for (let i = 0; i < 5; i++) await deliver();
    await sink.flush({ signal: within(20_000) });
    const before = file.settledLines;
    const delivering = (async () => {
      for (let i = 0; i < 10; i++) await deliver();
    })();
    await withAdmin(kafka.brokers, (admin) => admin.deleteTopics({ topics: [topic] }));
    // How long the topic is missing.
    await systemClock.sleep(300);
    await kafka.createTopic(topic);
    await delivering;
    // All of the above may have reached the old topic before it was deleted.
    await deliver();
    await sink.flush({ signal: within(30_000) });
    file.assertComplete();
    const arrived = await linesOf(topic);
    const first = Number(arrived[0]?.split(" ", 1)[0]);
    assert.ok(first >= before, `line ${first} is the first of the new topic`);
    assert.deepEqual(arrived, lines.slice(first));
  });

  it("respects a broker quota without errors", async () => {
    const topic = await newTopic(1);
    await setQuota({ key: "producer_byte_rate", value: 300_000, remove: false });
    const sleeps = new Set<number>();
    const sleep: typeof systemClock.sleep = (ms, more) => {
      sleeps.add(ms);
      return systemClock.sleep(ms, more);
    };
    const codes: string[] = [];
    const observer = { onError: ({ code }: { code: string }) => void codes.push(code) };
    try {
      await using sink = open({ clock: { ...systemClock, sleep }, observer });
      const file = new RecordedFile(topic);
      const lines = Array.from({ length: 12_000 }, (_, i) => `${i} ${"q".repeat(300)}`);
      for (let i = 0; i < lines.length; i += 2_000) {
        await sink.deliver(file.next(topic, lines.slice(i, i + 2_000)), { signal: within(60_000) });
      }
      await sink.flush({ signal: within(60_000) });
      // The quota is averaged over ten seconds. The data above exceeds it, so the next request is throttled.
      lines.push("the last");
      await sink.deliver(file.next(topic, ["the last"]), { signal: within(60_000) });
      await sink.flush({ signal: within(60_000) });
      file.assertComplete();
      assert.deepEqual(await linesOf(topic), lines);
    } finally {
      await setQuota({ key: "producer_byte_rate", remove: true });
    }
    assert.deepEqual(
      codes.filter((code) => code !== "COORDINATOR_LOAD_IN_PROGRESS"), // Expected from a broker that has just started.
      [],
    );
    // Apart from throttling, the sink sleeps 10 ms to linger and 1000 ms between timeout checks.
    assert.ok(
      [...sleeps].some((ms) => ms !== 10 && ms !== 1_000),
      `slept ${[...sleeps].join(", ")} ms`,
    );
  });

  /** Sets a quota for the agent's client ID. */
  async function setQuota(op: QuotaOp): Promise<void> {
    const connection = new Connection("logagent-tests");
    const [host = "", port = ""] = kafka.brokers[0]?.split(":") ?? [];
    await connection.connect(host, Number(port));
    const entities = [{ entityType: "client-id", entityName: "logagent" } as const];
    await alterClientQuotasV1.api.async(connection, [{ entities, ops: [op] }], false);
    await connection.close();
  }
});
