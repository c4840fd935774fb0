/** Decides which lines may have been left on the disk of a Kubernetes node that was deleted. */
import { earliestOf, type TopicWatermark } from "../../../conf/fleet/watermark.ts";
import { type OfflineHost, storedTopics } from "./known-hosts.ts";

/**
 * A cloud takes minutes to end a machine and delete its Node. If the agent was gone for longer, the node may have run pods that
 * the agent never saw.
 */
const UNWATCHED_MAX_MS = { afterDrain: 600_000, otherwise: 300_000 } as const;

/** By the controller's clock. */
export interface NodeDeletion {
  /** When the controller noticed it. The API keeps no record of a deleted Node. */
  readonly deletedAtMs: number;
  /** When the controller last saw the agent's status, or 0. */
  readonly onlineAtMs: number;
}

/** The topics that may lack lines, each with the time after which it may. */
export function owedAtDeletion(
  host: OfflineHost,
  { deletedAtMs, onlineAtMs }: NodeDeletion,
): readonly TopicWatermark[] {
  const { stored, newTopics } = host;
  if (stored?.state !== "active") return [];
  const all = storedTopics(host);
  if (stored.stop === "drained")
    return all.filter(({ throughMs }) => throughMs < deletedAtMs - UNWATCHED_MAX_MS.afterDrain);
  const watchedUntilMs = Math.max(onlineAtMs, ...all.map(({ throughMs }) => throughMs));
  const wasUnwatched = watchedUntilMs < deletedAtMs - UNWATCHED_MAX_MS.otherwise;
  if (stored.liveTopics === undefined || wasUnwatched) return all;
  return [...new Set([...newTopics, ...stored.liveTopics])].map((topic) => ({
    topic,
    throughMs: (earliestOf(all, topic) ?? earliestOf(all))?.throughMs ?? 0,
  }));
}
