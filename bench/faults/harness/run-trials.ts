import { mkdirSync } from "node:fs";
import { join } from "node:path";
import { type KafkaServer, startKafka, withAdmin } from "../../../test/support/kafka/broker.ts";
import { mustRun } from "../../../test/support/namespace.ts";
import { freePort } from "../../../test/support/process.ts";
import { linesIn } from "../../runner/topic-lines.ts";
import { fromDebian } from "../../shipping/peers.ts";
import { BrokerProxy } from "./broker-proxy.ts";
import { recordsOf, TopicFollower } from "./consumer.ts";
import { count, verdictOf } from "./count.ts";
import { type Fault, type FaultContext, SMALL_DISK_BYTES } from "./faults.ts";
import { Service } from "./service.ts";
import type { Shipper } from "./shippers.ts";
import type { Outcome } from "./table.ts";
import { START_MS, Trial } from "./trial.ts";

const CREATE_TIMEOUT_MS = 30_000;
const LINES_BEFORE = 1_000;
/** Fewer than LINES_BEFORE, so that a truncated file stays smaller and its size reveals the truncation. */
const LINES_AFTER = 100;
/** Many writes, because a shipper may skip the first one that it notices in a new file. */
const LINES_AFTER_SKIP = 500;
/** Restores Kafka's default. With the tests' shorter timeout, a busy machine would cause extra faults. */
const BROKER_SETTINGS = { "broker.session.timeout.ms": "9000" };

interface Contestant {
  readonly shipper: Shipper;
  readonly proxy: BrokerProxy;
}

/** Runs each fault against each shipper. Each pair has its own process, topic and subfolder of `folder`. */
export async function runTrials(
  faults: readonly Fault[],
  shippers: readonly Shipper[],
  folder: string,
): Promise<Outcome[]> {
  using proxies = new DisposableStack();
  const contestants: Contestant[] = [];
  for (const shipper of shippers)
    contestants.push({ shipper, proxy: proxies.use(await BrokerProxy.open(await freePort())) });
  await using brokers = new AsyncDisposableStack();
  const shared = brokers.use(await startProxiedKafka(contestants.map(({ proxy }) => proxy)));
  const dedicated = new Map<Fault, KafkaServer>();
  for (const fault of faults.filter(({ needs }) => needs === "its own broker"))
    dedicated.set(fault, brokers.use(await startKafka({ own: true, settings: BROKER_SETTINGS })));

  const kafkaOf = (fault: Fault) => dedicated.get(fault) ?? shared;
  for (const [kafka, some] of Map.groupBy(faults, kafkaOf)) await prepare(some, shippers, { kafka, folder });

  const inject = (fault: Fault) => runRow(fault, contestants, { kafka: kafkaOf(fault), folder });
  const light = new Map(
    faults.filter(({ needs }) => needs !== "the machine").map((one) => [one, inject(one)]),
  );
  if (light.size > 0) await Promise.race(light.values());
  return (await Promise.all(faults.map((fault) => light.get(fault) ?? inject(fault)))).flat();
}

interface Target {
  readonly kafka: KafkaServer;
  readonly folder: string;
}

/** Creates the topics and configs before the trials load the machine. */
async function prepare(
  faults: readonly Fault[],
  shippers: readonly Shipper[],
  target: Target,
): Promise<void> {
  const pairs = faults.flatMap((fault) =>
    shippers.map((shipper) => ({ shipper, topic: topicOf(fault, shipper) })),
  );
  await withAdmin(target.kafka.brokers, async (admin) => {
    const topics = pairs.map(({ topic }) => ({ topic, numPartitions: 1 }));
    await admin.createTopics({ topics, waitForLeaders: false, timeout: CREATE_TIMEOUT_MS });
    await Promise.all(pairs.map(({ topic }) => linesIn(admin, topic)));
  });
  for (const { shipper, topic } of pairs)
    await shipper.prepare?.({ logs: join(target.folder, topic, "logs"), topic });
}

function runRow(fault: Fault, contestants: readonly Contestant[], target: Target): Promise<Outcome[]> {
  const killBroker = barrier(contestants.length, () => target.kafka.kill());
  const restartBroker = barrier(contestants.length, () => target.kafka.restart());
  return Promise.all(
    contestants.map(({ shipper, proxy }) =>
      runTrial(fault, shipper, { ...target, proxy, killBroker, restartBroker }),
    ),
  );
}

async function runTrial(fault: Fault, shipper: Shipper, context: FaultContext & Target): Promise<Outcome> {
  const topic = topicOf(fault, shipper);
  const folder = join(context.folder, topic);
  const folders = { folder, logs: join(folder, "logs"), state: join(folder, "state") };
  // logrotate refuses a folder that is writable by others.
  for (const made of Object.values(folders)) mkdirSync(made, { mode: 0o755 });
  using mounts = new DisposableStack();
  if (fault.needs === "a small disk") {
    mustRun("mount", "-t", "tmpfs", "-o", `size=${SMALL_DISK_BYTES}`, "tmpfs", folders.state);
    mounts.defer(() => mustRun("umount", "--lazy", folders.state));
  }
  const source = {
    broker: context.kafka.brokers.join(),
    topic,
    env: await fromDebian(),
    quotesLines: shipper.quotesLines,
  };
  const broker = fault.needs === "a proxy" ? context.proxy.address : source.broker;
  const service = new Service(shipper, {
    ...folders,
    broker,
    topic,
    usesDiskBuffer: fault.usesDiskBuffer === true,
  });
  using follower = new TopicFollower(source);
  const trial = new Trial({ ...folders, shipper: service, follower });

  trial.write(LINES_BEFORE);
  await service.start();
  if (!(await trial.waitForLine(LINES_BEFORE - 1, START_MS)))
    throw new Error(`${shipper.name} ships nothing, before any fault. With --keep, ${topic} has its output.`);
  await trial.waitUntilIdle();
  await fault.inject(trial, context);
  trial.write(LINES_AFTER);
  // A shipper that skips these lines but ships later ones has lost lines. It has not stalled.
  if (!(await trial.waitForLine())) await trial.load(LINES_AFTER_SKIP);
  await trial.end();
  await service.stop();

  const counts = count(trial.files, await recordsOf(source));
  console.error(`${Math.round(process.uptime())} s: ${topic}: ${verdictOf(counts)}`);
  const { crashes, peakMiB } = service;
  return { fault: fault.title, shipper: shipper.name, ...counts, crashes, peakMiB };
}

function topicOf(fault: Fault, shipper: Shipper): string {
  return `${fault.name}-${shipper.name.replace(/\W+/g, "-")}`;
}

/** Clients connect to the advertised address, so the broker has one listener per proxy that advertises that proxy. */
async function startProxiedKafka(proxies: readonly BrokerProxy[]): Promise<KafkaServer> {
  const [port, controller] = [await freePort(), `127.0.0.1:${await freePort()}`];
  const listeners = [
    { name: "PLAINTEXT", at: `127.0.0.1:${port}`, named: `127.0.0.1:${port}` },
    { name: "CONTROLLER", at: controller, named: controller },
    ...proxies.map((proxy, index) => ({
      name: `PROXY${index}`,
      at: `127.0.0.1:${proxy.brokerPort}`,
      named: proxy.address,
    })),
  ];
  const settings = {
    "controller.quorum.voters": `1@${controller}`,
    listeners: listeners.map(({ name, at }) => `${name}://${at}`).join(),
    "advertised.listeners": listeners.map(({ name, named }) => `${name}://${named}`).join(),
    "listener.security.protocol.map": listeners.map(({ name }) => `${name}:PLAINTEXT`).join(),
    ...BROKER_SETTINGS,
  };
  return startKafka({ own: true, port, settings });
}

/** Returns a barrier for `callers` callers. `work` runs once, when the last one arrives. */
function barrier(callers: number, work: () => Promise<void>): () => Promise<void> {
  const { promise, resolve } = Promise.withResolvers<void>();
  let arrived = 0;
  return () => {
    arrived += 1;
    if (arrived === callers) resolve(work());
    return promise;
  };
}
