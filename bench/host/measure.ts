import assert from "node:assert/strict";
import { createReadStream, rmSync, statSync } from "node:fs";
import { join } from "node:path";
import { createInterface } from "node:readline";
import { setTimeout as sleep } from "node:timers/promises";
import { createTopic, type KafkaServer, uniqueTopic } from "../../test/support/kafka/broker.ts";
import { eventually, type RunningProcess, temporaryFolder } from "../../test/support/process.ts";
import { costOver } from "../footprint/cost.ts";
import { startLoggingKafka } from "../shipping/broker-log.ts";
import type { Job, Shipper } from "../shipping/measure.ts";
import { Consumer } from "./consumer.ts";
import { NUMBER_FIELD } from "./lines.ts";
import { compressionOf, type Load, logGlob, PARTITIONS } from "./loads.ts";
import { openWriter, type Writer } from "./writer.ts";

const READY_MS_MAX = 60_000;
/** After the last write and this long a silence, missing lines count as lost. Filebeat's defaults can take 20 s. */
const SILENCE_MS_MAX = 30_000;
const POLL_MS = 100;

/** `writerLagMs`, `written`, `delivered` and `duplicates` cover the whole run. The rest leaves out the warm-up. */
export type Result = Readonly<
  Record<
    | "corePercent"
    | "residentMb"
    | "requestsPerSecond"
    | "batches"
    | "storedMb"
    | "medianMs"
    | "p99Ms"
    | "writerLagMs"
    | "written"
    | "delivered"
    | "duplicates",
    number
  >
>;

interface MeasureOptions {
  /** The address and the folder of a broker from {@link startRequestLoggingKafka}. */
  readonly broker: string;
  readonly kafkaFolder: string;
  readonly warmUpSeconds: number;
  readonly seconds: number;
}

/** Starts a broker that logs each request, so that requests can be counted without a proxy in their path. */
export function startRequestLoggingKafka(dataDir: string): Promise<KafkaServer> {
  return startLoggingKafka(["log.kafka.request.logger=debug"], { dataDir, jvm: "full" });
}

/** Runs the shippers side by side on the same files, each with its own topic and consumer. */
export async function measureLoad(
  load: Load,
  shippers: Readonly<Record<string, Shipper>>,
  { broker, kafkaFolder, warmUpSeconds, seconds }: MeasureOptions,
): Promise<Record<string, Result>> {
  await using stack = new AsyncDisposableStack();
  const logs = temporaryFolder("logs");
  stack.defer(() => rmSync(logs, { recursive: true }));
  const writer = stack.use(await openWriter(load, logs, warmUpSeconds + seconds));
  const shipments = new Map<string, Shipment>();
  for (const [name, shipper] of Object.entries(shippers))
    shipments.set(name, stack.use(await startShipment(shipper, { load, logs, writer, broker })));

  const requestLog = join(kafkaFolder, "kafka.log");
  const position = ({ batches, bytes }: Consumer) => ({
    batches,
    bytes,
    line: writer.lines(),
    logByte: statSync(requestLog).size,
  });
  const writing = writer.run();
  const measure = async ({ job, running, consumer }: Shipment): Promise<Result> => {
    await sleep(warmUpSeconds * 1000);
    const first = position(consumer);
    const cost = await costOver(running.pid, { seconds }).catch((cause: unknown) => {
      throw new Error(`A shipper has exited: ${running.output()}`, { cause });
    });
    const last = position(consumer);
    const writerLagMs = await writing;
    // Reading the request log earlier would delay the other consumers.
    await Promise.all(shipments.values().map((one) => drain(one.consumer, writer)));
    const latenciesMs = consumer.latenciesMs(first.line, writer.lines());
    const percentile = (share: number) => latenciesMs[Math.floor(latenciesMs.length * share)] ?? Number.NaN;
    const requests = await countProduceRequests(requestLog, job.topic, {
      start: first.logByte,
      end: last.logByte,
    });
    return {
      corePercent: cost.corePercent,
      residentMb: cost.medianResidentMb,
      requestsPerSecond: requests / seconds,
      batches: last.batches - first.batches,
      storedMb: (last.bytes - first.bytes) / 1e6,
      medianMs: percentile(0.5),
      p99Ms: percentile(0.99),
      writerLagMs,
      written: writer.lines(),
      delivered: consumer.delivered,
      duplicates: consumer.duplicates,
    };
  };
  return Object.fromEntries(
    await Promise.all(
      shipments.entries().map(async ([name, shipment]) => [name, await measure(shipment)] as const),
    ),
  );
}

/** A running shipper, and the consumer of its topic. */
interface Shipment extends AsyncDisposable {
  readonly job: Job;
  readonly running: RunningProcess;
  readonly consumer: Consumer;
}

/** Starts a shipper, waits for the files' first lines, and checks that it parses them if and only if the load says so. */
export async function startShipment(
  shipper: Shipper,
  {
    load,
    logs,
    writer,
    broker,
  }: { readonly load: Load; readonly logs: string; readonly writer: Writer; readonly broker: string },
): Promise<Shipment> {
  const log = { path: logGlob(load, logs), lines: writer.writtenAtMs.length };
  const job = { log, broker, topic: uniqueTopic("host"), folder: temporaryFolder("shipper") };
  await createTopic([broker], job.topic, { partitions: PARTITIONS });
  await using starting = new AsyncDisposableStack();
  const consumer = starting.use(new Consumer(writer.writtenAtMs, compressionOf(load)));
  consumer.start(broker, job.topic);
  const running = starting.use(await shipper(job));
  await eventually(
    () =>
      assert.equal(
        consumer.delivered,
        writer.lines(),
        `The first lines have not arrived: ${running.output()}`,
      ),
    { timeoutMs: READY_MS_MAX, intervalMs: POLL_MS },
  );
  const { firstBatch = "" } = consumer;
  assert.equal(firstBatch.includes(`"${NUMBER_FIELD}":`), load.isParsed, `Unexpected records: ${firstBatch}`);
  assert.ok(!firstBatch.includes(" stdout F "), `The CRI format is not decoded: ${firstBatch}`);
  const started = starting.move();
  return { job, running, consumer, [Symbol.asyncDispose]: () => started.disposeAsync() };
}

/** Waits until all lines have arrived, or until the rest counts as lost. */
export async function drain(consumer: Consumer, writer: Writer): Promise<void> {
  let last = { delivered: consumer.delivered, atMs: performance.now() };
  while (last.delivered < writer.lines() && performance.now() - last.atMs < SILENCE_MS_MAX) {
    await sleep(POLL_MS);
    if (consumer.delivered > last.delivered)
      last = { delivered: consumer.delivered, atMs: performance.now() };
  }
}

async function countProduceRequests(
  requestLog: string,
  clientId: string,
  range: { readonly start: number; readonly end: number },
): Promise<number> {
  let requests = 0;
  for await (const line of createInterface({ input: createReadStream(requestLog, range) })) {
    if (line.includes(`"clientId":"${clientId}","requestApiKeyName":"PRODUCE"`)) requests += 1;
  }
  return requests;
}
