import type { Admin } from "kafkajs";
import { eventually } from "../../test/support/process.ts";

/** The records that a topic has taken so far. A busy broker may not lead a new topic's partitions yet, so a refusal is tried again. */
export async function linesIn(admin: Admin, topic: string): Promise<number> {
  const offsets = await eventually(() => admin.fetchTopicOffsets(topic), {
    timeoutMs: 60_000,
    intervalMs: 200,
  });
  return offsets.reduce((sum, { high }) => sum + Number(high), 0);
}
