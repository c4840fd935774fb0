import type { Admin } from "kafkajs";
import { eventually } from "../../test/support/process.ts";

/** Sums a topic's high watermarks. Retries on errors, because a new topic's partitions may have no leader yet. */
export async function linesIn(admin: Admin, topic: string): Promise<number> {
  const offsets = await eventually(() => admin.fetchTopicOffsets(topic), {
    timeoutMs: 60_000,
    intervalMs: 200,
  });
  return offsets.reduce((sum, { high }) => sum + Number(high), 0);
}
