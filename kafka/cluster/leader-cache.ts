import { hostPortText } from "../../base/net/address.ts";
import { CODES } from "../error-codes.ts";
import type { SendTarget } from "../protocol/api.ts";
import type { MetadataResponse } from "../protocol/metadata.ts";
import { NO_UUID } from "../protocol/wire.ts";

export interface Leader {
  /** `host:port`, or undefined if the partition has no leader. */
  readonly address: string | undefined;
  readonly topicId: string;
  readonly epoch: number;
  readonly nodeId: number;
  /** The node id of the preferred leader. */
  readonly preferredId: number;
}

/** Partition leaders. Stale metadata from an isolated broker must not replace a working leader (KIP-320). Pure. */
export class LeaderCache {
  readonly #byTopic = new Map<string, ReadonlyMap<number, Leader>>();
  readonly #failed = new WeakSet<Leader>();

  of({ topic, partition }: SendTarget): Leader | undefined {
    return this.#byTopic.get(topic)?.get(partition);
  }

  partitionsOf(topic: string): number {
    return this.#byTopic.get(topic)?.size ?? 0;
  }

  addresses(): ReadonlySet<string | undefined> {
    return new Set(
      this.#byTopic.values().flatMap((leaders) => leaders.values().map(({ address }) => address)),
    );
  }

  /** Lets any response replace this leader, even with a lower epoch: leader epochs restart when a topic is recreated. */
  failed(leader: Leader): void {
    this.#failed.add(leader);
  }

  update({ nodes, topics }: Pick<MetadataResponse, "nodes" | "topics">): void {
    for (const { name, id: topicId, errorCode, partitions } of topics) {
      if (errorCode !== CODES.NONE) continue;
      const known = new Map(
        this.#byTopic
          .get(name)
          ?.entries()
          .filter(([, leader]) => leader.topicId === topicId),
      );
      // A topic never loses partitions. But without a topic id, this may be a new topic with the same name.
      const leaders = new Map(topicId === NO_UUID ? [] : known);
      for (const { index, leaderId, leaderEpoch: epoch, preferredLeaderId: preferredId } of partitions) {
        const before = known.get(index);
        const node = nodes.get(leaderId);
        const isStale = before !== undefined && epoch < before.epoch && !this.#failed.has(before);
        const address = node && hostPortText(node);
        leaders.set(index, isStale ? before : { address, topicId, epoch, nodeId: leaderId, preferredId });
      }
      this.#byTopic.set(name, leaders);
    }
  }
}
