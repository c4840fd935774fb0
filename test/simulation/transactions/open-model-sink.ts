import { pino } from "pino";
import { seededRandom } from "../../../base/random.ts";
import { MemoryBudget } from "../../../logagent/outputs/batching/memory-budget.ts";
import type { KafkaOptions } from "../../../logagent/outputs/kafka/producer-settings.ts";
import { KafkaTransactionalDestination } from "../../../logagent/outputs/kafka/transactions/kafka-transactional-destination.ts";
import type { TransactionalSink } from "../../../logagent/outputs/output.ts";
import { TransactionSink } from "../../../logagent/outputs/transactions/transaction-sink.ts";
import { sinkOptions } from "../../unit/logagent/outputs/sink-options.ts";
import { FIRST_PORT } from "./broker/cluster.ts";
import { POSITIONS_TOPIC } from "./invariants.ts";
import type { Client } from "./network.ts";
import type { World } from "./world.ts";

const SILENT = pino({ enabled: false });
/** Compression would use the thread pool, which breaks determinism. */
const DEFAULTS = sinkOptions({ compression: "none", createTopics: false });

/** Opens the real sink and Kafka client, with limits small enough for a few lines to reach them. */
export function openModelSink(
  world: World,
  { host, time, identity }: Client & { readonly identity: string },
): TransactionalSink {
  const { rng, scenario } = world;
  const write = (line: string) => scenario?.push(`    ${host} ${line.trim()}`);
  const logger = scenario === undefined ? SILENT : pino({ base: null, timestamp: false }, { write });
  const deps = { clock: time, random: seededRandom(rng.below(2 ** 32)), logger };
  const kafka: KafkaOptions = {
    ...DEFAULTS,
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
    },
    deps,
    budget: new MemoryBudget(rng.pick([64 * 1024, 64 * 1024 * 1024])),
  });
}
