import { existsSync, mkdirSync, renameSync, rmSync } from "node:fs";
import kafkajs, { type Admin } from "kafkajs";
import "../../../logagent/outputs/kafkajs/idle-timer.ts";
import { ensureKafka, type KafkaDistribution } from "../deps/programs.js";
import { eventually, freePort, type RunningProcess, temporaryFolder } from "../process.ts";
import { classArchive, type NodeOptions, startKafkaNode } from "./node.ts";

/** Set by test/support/runner/shared-kafka.ts for the test files of one run. */
const SHARED_BROKERS_VARIABLE = "TEST_KAFKA_BROKERS";

export interface KafkaServer extends AsyncDisposable {
  readonly brokers: readonly string[];
  createTopic(name: string, options?: TopicOptions): Promise<void>;
  /** SIGTERM, then SIGKILL after a timeout. Deletes the data folder unless the caller supplied it. */
  stop(): Promise<void>;
  /** SIGKILL. Keeps the data for restart(). */
  kill(): Promise<void>;
  /** SIGSTOP, until the result is disposed. Connections stay open, and get no response. */
  freeze(): Disposable;
  /** Restarts on the same port and data, stopping it first if needed. */
  restart(): Promise<void>;
}

export interface TopicOptions {
  readonly partitions?: number;
  /** The replica assignment: the broker IDs of each partition, leader first. Overrides `partitions`. */
  readonly replicas?: readonly (readonly number[])[];
  /** Topic configs, such as `max.message.bytes`. */
  readonly configs?: Readonly<Record<string, string>>;
}

export interface KafkaOptions extends NodeOptions {
  readonly dataDir?: string;
  readonly port?: number;
  /** Start a broker even if KAFKA_BROKERS is set. For tests that kill it. */
  readonly own?: boolean;
  /** Extra broker configs. */
  readonly settings?: Readonly<Record<string, string>>;
}

/** Starts a broker and waits until it is ready. Uses KAFKA_BROKERS instead if that is set and `own` is not. */
export async function startKafka(options: KafkaOptions = {}): Promise<KafkaServer> {
  const given = process.env.KAFKA_BROKERS;
  if (given && options.own !== true) return new ExternalKafka(given, "KAFKA_BROKERS");
  const distribution = await ensureKafka();
  const dataDir = options.dataDir ?? temporaryFolder("kafka");
  mkdirSync(dataDir, { recursive: true });
  const server = new LocalKafka({
    distribution,
    options,
    dataDir,
    port: options.port ?? (await freePort()),
    controllerPort: await freePort(),
  });
  await server.restart();
  return server;
}

/**
 * Creates the JVM's class data sharing archive, which halves the start time of later brokers. This starts and stops a
 * broker once.
 */
export async function ensureClassArchive(): Promise<void> {
  if (process.env.KAFKA_BROKERS) return;
  const distribution = await ensureKafka();
  if (distribution.kind !== "jars" || existsSync(classArchive(distribution.folder))) return;
  const temporary = `${classArchive(distribution.folder)}.making-${process.pid}`;
  const broker = await startKafka({ classesTo: temporary });
  await broker.stop();
  // Another run may have won the race, or this JVM may not support the archive.
  if (existsSync(temporary)) renameSync(temporary, classArchive(distribution.folder));
}

/**
 * The broker shared by all test files of a run. A test file that runs alone gets its own, which stops when the file
 * ends. Use unique topic names, and do not stop it.
 */
export function sharedKafka(): Promise<KafkaServer> {
  shared ??= findShared();
  return shared;
}
let shared: Promise<KafkaServer> | undefined;

/** Passes the shared broker's address to test files that start later. */
export function publishSharedKafka(server: KafkaServer): void {
  process.env[SHARED_BROKERS_VARIABLE] = server.brokers.join(",");
}

/** A topic name that no other test uses. */
export function uniqueTopic(prefix: string): string {
  uniqueTopics += 1;
  return `${prefix}-${process.pid}-${Date.now().toString(36)}-${uniqueTopics}`;
}
let uniqueTopics = 0;

async function findShared(): Promise<KafkaServer> {
  const published = process.env[SHARED_BROKERS_VARIABLE];
  return published ? new ExternalKafka(published, SHARED_BROKERS_VARIABLE) : startKafka();
}

class ExternalKafka implements KafkaServer {
  readonly brokers: readonly string[];
  readonly #variable: string;

  constructor(brokers: string, variable: string) {
    this.brokers = brokers.split(",").map((name) => name.trim());
    this.#variable = variable;
  }

  createTopic(name: string, options: TopicOptions = {}): Promise<void> {
    return createTopic(this.brokers, name, options);
  }

  async stop(): Promise<void> {
    // Leave it running for its other users.
  }

  kill(): Promise<void> {
    return Promise.reject(
      new Error(`The broker of ${this.#variable} is not ours to kill: use startKafka({ own: true })`),
    );
  }

  freeze(): Disposable {
    throw new Error(`The broker of ${this.#variable} is not ours to freeze: use startKafka({ own: true })`);
  }

  restart(): Promise<void> {
    return Promise.reject(
      new Error(`The broker of ${this.#variable} is not ours to restart: use startKafka({ own: true })`),
    );
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.stop();
  }
}

interface LocalKafkaConfig {
  readonly distribution: KafkaDistribution;
  readonly options: KafkaOptions;
  readonly dataDir: string;
  readonly port: number;
  readonly controllerPort: number;
}

class LocalKafka implements KafkaServer {
  readonly brokers: readonly string[];
  readonly #config: LocalKafkaConfig;
  #process: RunningProcess | undefined;

  constructor(config: LocalKafkaConfig) {
    this.#config = config;
    this.brokers = [`127.0.0.1:${config.port}`];
  }

  createTopic(name: string, options: TopicOptions = {}): Promise<void> {
    return createTopic(this.brokers, name, options);
  }

  async restart(): Promise<void> {
    await this.#process?.stop();
    const { dataDir, distribution, options } = this.#config;
    this.#process = await startKafkaNode({
      ...options,
      distribution,
      dataDir,
      settings: properties(this.#config),
    });
  }

  async stop(): Promise<void> {
    await this.#process?.stop();
    if (this.#config.options.dataDir === undefined)
      rmSync(this.#config.dataDir, { recursive: true, force: true });
  }

  async kill(): Promise<void> {
    await this.#process?.kill();
  }

  freeze(): Disposable {
    const pid = this.#process?.pid;
    if (pid === undefined) throw new Error("The broker has not been started");
    process.kill(pid, "SIGSTOP");
    return { [Symbol.dispose]: () => void process.kill(pid, "SIGCONT") };
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.stop();
  }
}

/** A combined KRaft broker and controller, with production delays minimized. */
function properties({ port, controllerPort, options }: LocalKafkaConfig): Record<string, string> {
  return {
    "process.roles": "broker,controller",
    "node.id": "1",
    "controller.quorum.voters": `1@127.0.0.1:${controllerPort}`,
    listeners: `PLAINTEXT://127.0.0.1:${port},CONTROLLER://127.0.0.1:${controllerPort}`,
    "advertised.listeners": `PLAINTEXT://127.0.0.1:${port}`,
    "listener.security.protocol.map": "PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT",
    "controller.listener.names": "CONTROLLER",
    "auto.create.topics.enable": "false",
    "num.partitions": "1",
    "group.initial.rebalance.delay.ms": "0",
    "offsets.topic.replication.factor": "1",
    "offsets.topic.num.partitions": "1",
    "transaction.state.log.replication.factor": "1",
    "transaction.state.log.min.isr": "1",
    "transaction.state.log.num.partitions": "1",
    "log.cleaner.dedupe.buffer.size": "4194304",
    // A killed broker cannot register again until its old session has expired.
    "broker.session.timeout.ms": "2500",
    "broker.heartbeat.interval.ms": "500",
    "num.network.threads": "2",
    "num.io.threads": "4",
    ...options.settings,
  };
}

/** Creates a topic, and waits until each of its partitions has a leader. */
export async function createTopic(
  brokers: readonly string[],
  name: string,
  options: TopicOptions,
): Promise<void> {
  const { replicas, configs = {} } = options;
  const partitions = replicas?.length ?? options.partitions ?? 1;
  await withAdmin(brokers, async (admin) => {
    const created = await admin.createTopics({
      // kafkajs's own wait fails if the broker does not know the topic yet.
      waitForLeaders: false,
      topics: [
        {
          topic: name,
          ...(replicas === undefined
            ? { numPartitions: partitions, replicationFactor: 1 }
            : { replicaAssignment: replicas.map((ids, partition) => ({ partition, replicas: [...ids] })) }),
          configEntries: Object.entries(configs).map(([key, value]) => ({ name: key, value })),
        },
      ],
    });
    if (!created) throw new Error(`Topic ${name} cannot be created: it exists already`);
    // Metadata names a leader before it has taken over. Only an active leader returns offsets.
    await eventually(async () => {
      const offsets = await admin.fetchTopicOffsets(name);
      if (offsets.length < partitions) throw new Error(`Topic ${name} has ${offsets.length} leaders`);
    });
  });
}

/** Runs `work` with a kafkajs admin client, then disconnects. */
export async function withAdmin<T>(
  brokers: readonly string[],
  work: (admin: Admin) => Promise<T>,
): Promise<T> {
  const admin = new kafkajs.Kafka({
    brokers: [...brokers],
    clientId: "logagent-tests",
    logLevel: kafkajs.logLevel.NOTHING,
  }).admin();
  await admin.connect();
  try {
    return await work(admin);
  } finally {
    await admin.disconnect();
  }
}
