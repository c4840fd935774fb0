import { existsSync, mkdirSync, renameSync, rmSync } from "node:fs";
import kafkajs, { type Admin } from "kafkajs";
import { ensureKafka, type KafkaDistribution } from "../deps/programs.js";
import { eventually, freePort, type RunningProcess, temporaryFolder } from "../process.ts";
import { classArchive, type NodeOptions, startKafkaNode } from "./node.ts";

/** Set by test/support/runner/shared-kafka.ts for the test files of one run. */
const SHARED_BROKERS_VARIABLE = "TEST_KAFKA_BROKERS";

export interface KafkaServer extends AsyncDisposable {
  readonly brokers: readonly string[];
  createTopic(name: string, options?: TopicOptions): Promise<void>;
  /** SIGTERM, and SIGKILL after a limit. The data folder stays if it was given, and goes if it was made for this server. */
  stop(): Promise<void>;
  /** SIGKILL; the data stays, for restart(). */
  kill(): Promise<void>;
  /** Starts it again on the same port and data, after stopping it if it still runs. */
  restart(): Promise<void>;
}

export interface TopicOptions {
  readonly partitions?: number;
  /** The ids of the brokers that hold each partition, its leader first. It takes the place of `partitions`. */
  readonly replicas?: readonly (readonly number[])[];
  /** Settings of the topic, by Kafka's names: `max.message.bytes`. */
  readonly configs?: Readonly<Record<string, string>>;
}

export interface KafkaOptions extends NodeOptions {
  readonly dataDir?: string;
  readonly port?: number;
  /** A broker of our own even where KAFKA_BROKERS names another: for a test that kills it. */
  readonly own?: boolean;
  /** More settings of the broker, by Kafka's names. */
  readonly settings?: Readonly<Record<string, string>>;
}

/** Starts a broker and waits until it serves. With KAFKA_BROKERS set, that one is used instead, unless `own` is asked for. */
export async function startKafka(options: KafkaOptions = {}): Promise<KafkaServer> {
  const given = process.env.KAFKA_BROKERS;
  if (given && options.own !== true) return new ForeignKafka(given, "KAFKA_BROKERS");
  const part = await ensureKafka();
  const dataDir = options.dataDir ?? temporaryFolder("kafka");
  mkdirSync(dataDir, { recursive: true });
  const server = new OwnKafka({
    part,
    options,
    dataDir,
    port: options.port ?? (await freePort()),
    controllerPort: await freePort(),
  });
  await server.restart();
  return server;
}

/**
 * Makes each later start of a broker take half of the time, by a file of Java's that holds the loaded classes. A broker is
 * started and stopped for it, once.
 */
export async function keepClasses(): Promise<void> {
  if (process.env.KAFKA_BROKERS) return;
  const part = await ensureKafka();
  if (part.kind !== "jars" || existsSync(classArchive(part.folder))) return;
  const making = `${classArchive(part.folder)}.making-${process.pid}`;
  const broker = await startKafka({ classesTo: making });
  await broker.stop();
  // Another run may have been faster, or Java may be one that keeps no classes.
  if (existsSync(making)) renameSync(making, classArchive(part.folder));
}

/**
 * The broker that all test files of one `npm test` use. A test file that runs alone gets one of its own, which ends with it.
 * Give topics names that no other file uses, and do not stop it.
 */
export function sharedKafka(): Promise<KafkaServer> {
  shared ??= findShared();
  return shared;
}
let shared: Promise<KafkaServer> | undefined;

/** Tells the test files that will be started where the shared broker is. */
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
  return published ? new ForeignKafka(published, SHARED_BROKERS_VARIABLE) : startKafka();
}

class ForeignKafka implements KafkaServer {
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
    // It runs on: others use it.
  }

  kill(): Promise<void> {
    return Promise.reject(
      new Error(`The broker of ${this.#variable} is not ours to kill: use startKafka({ own: true })`),
    );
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

interface OwnParts {
  readonly part: KafkaDistribution;
  readonly options: KafkaOptions;
  readonly dataDir: string;
  readonly port: number;
  readonly controllerPort: number;
}

class OwnKafka implements KafkaServer {
  readonly brokers: readonly string[];
  readonly #parts: OwnParts;
  #process: RunningProcess | undefined;

  constructor(parts: OwnParts) {
    this.#parts = parts;
    this.brokers = [`127.0.0.1:${parts.port}`];
  }

  createTopic(name: string, options: TopicOptions = {}): Promise<void> {
    return createTopic(this.brokers, name, options);
  }

  async restart(): Promise<void> {
    await this.#process?.stop();
    const { dataDir, part, options } = this.#parts;
    this.#process = await startKafkaNode({ ...options, part, dataDir, settings: properties(this.#parts) });
  }

  async stop(): Promise<void> {
    await this.#process?.stop();
    if (this.#parts.options.dataDir === undefined)
      rmSync(this.#parts.dataDir, { recursive: true, force: true });
  }

  async kill(): Promise<void> {
    await this.#process?.kill();
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.stop();
  }
}

/** One KRaft broker that is its own controller, with what makes it wait in production set to nothing. */
function properties({ port, controllerPort, options }: OwnParts): Record<string, string> {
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
    // A broker that was killed may not come back before its old session is over.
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
      // Its own wait ends with an error when the broker has not heard of the topic yet.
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
    // Metadata names a leader before it leads; offsets are told by one that does.
    await eventually(async () => {
      const offsets = await admin.fetchTopicOffsets(name);
      if (offsets.length < partitions) throw new Error(`Topic ${name} has ${offsets.length} leaders`);
    });
  });
}

/** Runs something with kafkajs's admin client, and disconnects it. */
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
