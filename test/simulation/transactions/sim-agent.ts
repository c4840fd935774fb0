import { pino } from "pino";
import type { KafkaOptions } from "../../../kafka/options.ts";
import { MemoryBudget } from "../../../logagent/outputs/batching/memory-budget.ts";
import { KafkaTransactionalDestination } from "../../../logagent/outputs/kafka/transactions/kafka-transactional-destination.ts";
import type { Session, SessionLoss, TransactionalSink } from "../../../logagent/outputs/output.ts";
import { TransactionSink } from "../../../logagent/outputs/transactions/transaction-sink.ts";
import { seededRandom } from "../../support/simulation/seeded-random.ts";
import { checkInvariant } from "../../support/simulation/violation.ts";
import { sinkOptions } from "../../unit/logagent/outputs/sink-options.ts";
import { FIRST_PORT } from "./broker/cluster.ts";
import { POSITIONS_TOPIC, positionKey } from "./invariants.ts";
import type { LogFile } from "./log-file.ts";
import type { Client } from "./network.ts";
import { Shipper } from "./shipper.ts";
import { ProcessTime } from "./timeline.ts";
import type { World } from "./world.ts";

const SILENT = pino({ enabled: false });
/** Compression would use the thread pool, which breaks determinism. */
const DEFAULTS = sinkOptions({ compression: "none", createTopics: false });

/** An agent process with the real transactional sink and Kafka client, one task per file, and no data folder. */
export class SimAgent {
  readonly host: string;
  readonly identity: string;
  readonly time: ProcessTime;
  readonly sink: TransactionalSink;
  /** Empty outside a session. */
  shippers: Shipper[] = [];
  /** Another process has fenced this one, which waits until `open()` is called again. */
  isSuperseded = false;
  /** Another process with the same identity has overlapped with this one. */
  hasHadRival = false;
  readonly #world: World;
  readonly #ending = new AbortController();

  constructor(world: World, { host, identity }: Pick<SimAgent, "host" | "identity">) {
    this.#world = world;
    this.host = host;
    this.identity = identity;
    this.time = new ProcessTime(world.timeline);
    this.sink = openModelSink(world, this);
  }

  get isAlive(): boolean {
    return !this.#ending.signal.aborted;
  }

  get isAwake(): boolean {
    return this.isAlive && !this.time.isFrozen;
  }

  open(): void {
    const { signal } = this.#ending;
    this.isSuperseded = false;
    this.#run(signal).catch((error) => {
      if (!signal.aborted) this.#world.violation ??= error;
    });
  }

  ship(): void {
    if (this.isAwake) for (const shipper of this.shippers) void shipper.ship();
  }

  /** Replaces a task with a new one that resumes at the settled offset. */
  replace(shipper: Shipper): void {
    const { file } = shipper;
    shipper.end({ isCutOff: false });
    this.sink.abandon({ topics: [file.topic], files: [shipper] });
    this.shippers = this.shippers.map((one) =>
      one === shipper ? this.#shipperOf(file, shipper.offset) : one,
    );
    this.ship();
  }

  /** Simulates SIGKILL. Requests in flight still arrive. */
  kill(): void {
    this.time.freeze();
    this.#endTasks({ isCutOff: false });
    this.#ending.abort(new Error("the process has ended"));
  }

  /** Closes the sink, regardless of what it is doing. */
  stop(): void {
    this.#endTasks({ isCutOff: false });
    this.#ending.abort(new Error("the process has ended"));
    this.sink.close().catch((error) => {
      this.#world.violation ??= error;
    });
  }

  async #run(signal: AbortSignal): Promise<void> {
    let loss: SessionLoss;
    do {
      const session = await this.sink.open({ signal });
      if (signal.aborted) return;
      this.#begin(session);
      loss = await session.lost;
      this.#world.note(`session ${loss.kind}`, () => `${this.host} ${loss.reason}`);
      this.#endTasks({ isCutOff: true });
    } while (loss.kind === "in-doubt" && !signal.aborted);
    this.isSuperseded = true;
    checkInvariant(
      "only a rival supersedes",
      this.hasHadRival || signal.aborted,
      () => `${this.host}: ${loss.reason}`,
    );
  }

  #begin({ positions }: Session): void {
    const { files, commits } = this.#world;
    const found = new Map(positions.map(({ key, value }) => [`${key}`, Number(`${value}`)]));
    const describe = () => `${this.host} ${JSON.stringify([...found])}`;
    this.#world.note("session", describe);
    checkInvariant(
      "a session has only the keys of its identity",
      found.keys().every((key) => key.startsWith(`${this.identity}/`)),
      describe,
    );
    this.shippers = files
      .filter(({ identity }) => identity === this.identity)
      .map((file) => {
        const offsets = [0, Number.POSITIVE_INFINITY].flatMap((to) => found.get(positionKey(file, to)) ?? []);
        const [offset = 0] = offsets;
        // A rival may have committed since the positions were read, in which case this session is already fenced.
        const isCurrent = this.hasHadRival
          ? offset <= commits.positionOf(file)
          : offset === commits.positionOf(file);
        checkInvariant(
          "a session begins at the committed positions",
          isCurrent && offsets.length <= 1,
          describe,
        );
        return this.#shipperOf(file, offset);
      });
    this.ship();
  }

  #shipperOf(file: LogFile, offset: number): Shipper {
    return new Shipper(this.#world, { sink: this.sink, file, offset });
  }

  #endTasks(how: { readonly isCutOff: boolean }): void {
    for (const shipper of this.shippers.splice(0)) shipper.end(how);
  }
}

/** All agent processes of a sequence, including dead ones. */
export class Agents {
  readonly all: SimAgent[] = [];
  readonly #world: World;

  constructor(world: World) {
    this.#world = world;
  }

  get living(): readonly SimAgent[] {
    return this.all.filter(({ isAlive }) => isAlive);
  }

  get awake(): readonly SimAgent[] {
    return this.all.filter(({ isAwake }) => isAwake);
  }

  of(identity: string): readonly SimAgent[] {
    return this.living.filter((agent) => agent.identity === identity);
  }

  start(identity: string): SimAgent {
    const agent = new SimAgent(this.#world, { identity, host: `p${this.all.length}.invalid` });
    for (const rival of this.of(identity)) {
      rival.hasHadRival = true;
      agent.hasHadRival = true;
    }
    this.all.push(agent);
    this.#world.note("start", () => `${agent.host} as ${identity}`);
    agent.open();
    return agent;
  }

  ship(): void {
    for (const agent of this.all) agent.ship();
  }
}

/** Opens the real sink and Kafka client, with limits small enough for a few lines to reach them. */
function openModelSink(
  world: World,
  { host, time, identity }: Client & { readonly identity: string },
): TransactionalSink {
  const { rng, scenario } = world;
  const write = (line: string) => scenario?.push(`    ${host} ${line.trim()}`);
  const logger = scenario === undefined ? SILENT : pino({ base: null, timestamp: false }, { write });
  const deps = { clock: time, random: seededRandom(rng.below(2 ** 32)), logger };
  const hasSlowLink = world.linkBytesPerMs !== undefined;
  const kafka: KafkaOptions = {
    ...DEFAULTS,
    // The padding of the lines would compress to nothing.
    ...(hasSlowLink && { compression: "none" }),
    brokers: [`${host}:${FIRST_PORT}`],
    requestTimeoutMs: rng.pick([1_000, 4_000]),
  };
  const options = {
    id: `logagent-${identity}`,
    positionsTopic: POSITIONS_TOPIC,
    timeoutMs: rng.pick([2_000, 15_000]),
  };
  return new TransactionSink({
    identity,
    destination: new KafkaTransactionalDestination(kafka, options, deps),
    limits: {
      lingerMs: rng.pick([0, 40, 200]),
      bytes: rng.pick([2_000, 8_000, 1_000_000]),
      timeoutMs: options.timeoutMs,
      startsSmall: hasSlowLink,
    },
    deps,
    budget: new MemoryBudget(rng.pick([64 * 1024, 64 * 1024 * 1024])),
  });
}
