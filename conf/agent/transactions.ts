import { z } from "zod";

export const POSITIONS_TOPIC_PREFIX = "logagent-positions-";

/**
 * Returns an error message if an entry would write to a positions topic. `named` is the agent's `positionsTopic`. Other
 * agents' default topics count too, so that all hosts in a group get the same result.
 */
export function positionsTopicRefusal(
  topic: string,
  named: string | undefined,
  field = "topic",
): string | undefined {
  if (topic !== named && !topic.startsWith(POSITIONS_TOPIC_PREFIX)) return undefined;
  const what =
    topic === named
      ? "is the agent's sink.transactions.positionsTopic"
      : `starts with "${POSITIONS_TOPIC_PREFIX}"`;
  return `field "${field}" ${what}, which is reserved for the file positions of exactly-once entries. Choose another topic`;
}

/** The `sink.transactions` options, which apply only to entries with `delivery: exactly-once`. */
export const transactionsSection = z.strictObject({
  lingerMs: z
    .int()
    .min(0)
    .max(60_000)
    .optional()
    .describe(
      "How long to collect lines before starting a transaction, in milliseconds. A higher value means fewer transactions and more latency. By default, transactions follow `flushIntervalMs`.",
    ),
  bytes: z
    .int()
    .min(64 * 1024)
    .max(1024 ** 3)
    .default(32 * 1024 * 1024)
    .describe(
      "Start a transaction as soon as this many uncompressed bytes are waiting. It also starts when their compressed size reaches a tenth of `memory.maxInFlightBytes`. Transactions are smaller at first, and on a slow link. If a quota makes them time out, set this to about three seconds of the quota.",
    ),
  timeoutMs: z
    .int()
    .min(1_000)
    .max(3_600_000)
    .default(15_000)
    .describe(
      "Kafka `transaction.timeout.ms`: the brokers abort a transaction that stays open longer. If an agent fails, its open transaction blocks `read_committed` consumers for about this long. The agent extends it if even the smallest transactions time out on a slow link.",
    ),
  id: z
    .string()
    .regex(/^[!-~]{1,512}$/, "1 to 512 ASCII characters without spaces")
    .optional()
    .describe(
      "Kafka `transactional.id`, which must be unique to this agent. Defaults to `logagent-<agent-id>`.",
    ),
  positionsTopic: z
    .string()
    .regex(/^(?!\.\.?$)[A-Za-z0-9._-]{1,249}$/, "a topic name with the characters a-z A-Z 0-9 . _ -")
    .optional()
    .describe(
      "Compacted topic in which the agent commits its file positions. Several agents can share one. Defaults to `logagent-positions-<agent-id>`. The agent creates it with at least three replicas if the cluster allows, even without `createTopics`. If you create it, set `cleanup.policy=compact` and no other policy. Entries cannot ship to it.",
    ),
});
