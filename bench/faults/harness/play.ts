import { mkdirSync } from "node:fs";
import { join } from "node:path";
import { type KafkaServer, startKafka, withAdmin } from "../../../test/support/kafka/broker.ts";
import { must } from "../../../test/support/namespace.ts";
import { freePort } from "../../../test/support/process.ts";
import { linesIn } from "../../runner/topic-lines.ts";
import { fromDebian } from "../../shipping/peers.ts";
import { Follower, recordsOf } from "./consumer.ts";
import { count, verdictOf } from "./count.ts";
import { type Fault, SMALL_DISK_BYTES, type Stage } from "./faults.ts";
import { Service } from "./service.ts";
import type { Shipper } from "./shippers.ts";
import type { Outcome } from "./table.ts";
import { START_MS, Trial } from "./trial.ts";
import { Wire } from "./wire.ts";

const CREATE_TIMEOUT_MS = 30_000;
const LINES_BEFORE = 1_000;
/** Fewer than LINES_BEFORE, so that a truncated file stays smaller and its size reveals the truncation. */
const LINES_AFTER = 100;
/** Restores Kafka's default. With the tests' shorter timeout, a busy machine would cause extra faults. */
const PATIENT = { "broker.session.timeout.ms": "9000" };

interface Player {
  readonly shipper: Shipper;
  readonly wire: Wire;
}

/** Runs each fault against each shipper. Each pair has its own process, topic and subfolder of `folder`. */
export async function playAll(
  faults: readonly Fault[],
  shippers: readonly Shipper[],
  folder: string,
): Promise<Outcome[]> {
  using wires = new DisposableStack();
  const players: Player[] = [];
  for (const shipper of shippers)
    players.push({ shipper, wire: wires.use(await Wire.open(await freePort())) });
  const isApart = ({ needs }: Fault) => needs === "its own broker";
  const apart = faults.some(isApart) ? startKafka({ own: true, settings: PATIENT }) : undefined;
  await using shared = await startWiredKafka(players.map(({ wire }) => wire));
  await using mortal = await apart;

  const kafkaOf = (fault: Fault) => (isApart(fault) && mortal) || shared;
  for (const [kafka, some] of Map.groupBy(faults, kafkaOf)) await prepare(some, shippers, { kafka, folder });

  const play = (fault: Fault) => playRow(fault, players, { kafka: kafkaOf(fault), folder });
  const light = new Map(faults.filter(({ needs }) => needs !== "the machine").map((one) => [one, play(one)]));
  if (light.size > 0) await Promise.race(light.values());
  return (await Promise.all(faults.map((fault) => light.get(fault) ?? play(fault)))).flat();
}

interface Place {
  readonly kafka: KafkaServer;
  readonly folder: string;
}

/** Creates the topics and configs before the trials load the machine. */
async function prepare(faults: readonly Fault[], shippers: readonly Shipper[], place: Place): Promise<void> {
  const pairs = faults.flatMap((fault) =>
    shippers.map((shipper) => ({ shipper, topic: topicOf(fault, shipper) })),
  );
  await withAdmin(place.kafka.brokers, async (admin) => {
    const topics = pairs.map(({ topic }) => ({ topic, numPartitions: 1 }));
    await admin.createTopics({ topics, waitForLeaders: false, timeout: CREATE_TIMEOUT_MS });
    await Promise.all(pairs.map(({ topic }) => linesIn(admin, topic)));
  });
  for (const { shipper, topic } of pairs)
    await shipper.prepare?.({ logs: join(place.folder, topic, "logs"), topic });
}

function playRow(fault: Fault, players: readonly Player[], place: Place): Promise<Outcome[]> {
  const killBroker = whenAllAsk(players.length, () => place.kafka.kill());
  const restartBroker = whenAllAsk(players.length, () => place.kafka.restart());
  return Promise.all(
    players.map(({ shipper, wire }) =>
      playOne(fault, shipper, { ...place, wire, killBroker, restartBroker }),
    ),
  );
}

async function playOne(fault: Fault, shipper: Shipper, stage: Stage & Place): Promise<Outcome> {
  const topic = topicOf(fault, shipper);
  const folder = join(stage.folder, topic);
  const folders = { folder, logs: join(folder, "logs"), state: join(folder, "state") };
  // logrotate refuses a folder that is writable by others.
  for (const made of Object.values(folders)) mkdirSync(made, { mode: 0o755 });
  using mounts = new DisposableStack();
  if (fault.needs === "a small disk") {
    must("mount", "-t", "tmpfs", "-o", `size=${SMALL_DISK_BYTES}`, "tmpfs", folders.state);
    mounts.defer(() => must("umount", "--lazy", folders.state));
  }
  const source = { broker: stage.kafka.brokers.join(), topic, env: await fromDebian() };
  const broker = fault.needs === "a wire" ? stage.wire.address : source.broker;
  const service = new Service(shipper, { ...folders, broker, topic });
  using follower = new Follower(source);
  const trial = new Trial({ ...folders, shipper: service, follower });

  trial.write(LINES_BEFORE);
  await service.start();
  if (!(await trial.arrival(LINES_BEFORE - 1, START_MS)))
    throw new Error(`${shipper.name} ships nothing, before any fault. With --keep, ${topic} has its output.`);
  await trial.rest();
  await fault.play(trial, stage);
  trial.write(LINES_AFTER);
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
async function startWiredKafka(wires: readonly Wire[]): Promise<KafkaServer> {
  const [port, controller] = [await freePort(), `127.0.0.1:${await freePort()}`];
  const listeners = [
    { name: "PLAINTEXT", at: `127.0.0.1:${port}`, named: `127.0.0.1:${port}` },
    { name: "CONTROLLER", at: controller, named: controller },
    ...wires.map((wire, index) => ({
      name: `WIRE${index}`,
      at: `127.0.0.1:${wire.brokerPort}`,
      named: wire.address,
    })),
  ];
  const settings = {
    "controller.quorum.voters": `1@${controller}`,
    listeners: listeners.map(({ name, at }) => `${name}://${at}`).join(),
    "advertised.listeners": listeners.map(({ name, named }) => `${name}://${named}`).join(),
    "listener.security.protocol.map": listeners.map(({ name }) => `${name}:PLAINTEXT`).join(),
    ...PATIENT,
  };
  return startKafka({ own: true, port, settings });
}

/** Returns a barrier for `callers` callers. `work` runs once, when the last one arrives. */
function whenAllAsk(callers: number, work: () => Promise<void>): () => Promise<void> {
  const { promise, resolve } = Promise.withResolvers<void>();
  let asked = 0;
  return () => {
    asked += 1;
    if (asked === callers) resolve(work());
    return promise;
  };
}
