import { z } from "zod";

export const POSITIONS_TOPIC_PREFIX = "logagent-positions-";

/**
 * Returns an error message if an entry would write to a positions topic. `named` is the agent's `positionsTopic`. Other
 * agents' default topics count too, so that all hosts in a group get the same result.
 */
export function positionsTopicRefusal(topic: string, named: string | undefined): string | undefined {
  if (topic !== named && !topic.startsWith(POSITIONS_TOPIC_PREFIX)) return undefined;
  const what =
    topic === named
      ? "is the agent's sink.transactions.positionsTopic"
      : `begins with "${POSITIONS_TOPIC_PREFIX}"`;
  return `field "topic" ${what}: such a topic holds the positions of exactly-once entries, and takes no lines. Choose another topic`;
}

/** The `sink.transactions` options, which apply only to entries with `delivery: exactly-once`. */
export const transactionsSection = z.strictObject({
  lingerMs: z
    .int()
    .min(0)
    .max(60_000)
    .default(40)
    .describe(
      "How long a line waits for others before its transaction begins. Longer means fewer transactions for the brokers.",
    ),
  bytes: z
    .int()
    .min(64 * 1024)
    .max(1024 ** 3)
    .default(32 * 1024 * 1024)
    .describe(
      "A transaction is full, and begins at once, with so many bytes before compression, or with a tenth of memory.maxInFlightBytes after it.",
    ),
  timeoutMs: z
    .int()
    .min(1_000)
    .max(3_600_000)
    .default(15_000)
    .describe(
      "The brokers abort a transaction that is open for longer. Consumers of its partitions wait this long for an agent that has died.",
    ),
  id: z
    .string()
    .regex(/^[!-~]{1,512}$/, "1 to 512 ASCII characters without spaces")
    .optional()
    .describe("The transactional id, which no other agent may have. Absent: logagent-<identity>."),
  positionsTopic: z
    .string()
    .regex(/^(?!\.\.?$)[A-Za-z0-9._-]{1,249}$/, "a topic name of a-z A-Z 0-9 . _ -")
    .optional()
    .describe(
      "The compacted topic of the files' positions. Agents may share one. Absent: logagent-positions-<identity>.",
    ),
});
