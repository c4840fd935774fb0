import { hostPortText } from "../../../../base/net/address.ts";
import type { SendTarget } from "../../destination.ts";
import { CODES } from "../outcomes.ts";
import type { MetadataResponse } from "../protocol/metadata.ts";
import { NO_UUID } from "../protocol/wire.ts";

/** Where the batches of a partition go. */
export interface Leader {
  /** `host:port`. Undefined: the partition has no leader. */
  readonly address: string | undefined;
  readonly topicId: string;
  readonly epoch: number;
}

/** Who leads each partition. A broker that is cut off tells old news, which must not replace a leader that works. Pure. */
export class Leaders {
  readonly #byTopic = new Map<string, ReadonlyMap<number, Leader>>();
  readonly #failed = new WeakSet<Leader>();

  of({ topic, partition }: SendTarget): Leader | undefined {
    return this.#byTopic.get(topic)?.get(partition);
  }

  partitionsOf(topic: string): number {
    return this.#byTopic.get(topic)?.size ?? 0;
  }

  /** The addresses of all leaders. */
  addresses(): ReadonlySet<string | undefined> {
    return new Set(
      this.#byTopic.values().flatMap((leaders) => leaders.values().map(({ address }) => address)),
    );
  }

  /** Any answer may replace this leader. Epochs begin again when a topic is created again. */
  failed(leader: Leader): void {
    this.#failed.add(leader);
  }

  learn({ nodes, topics }: Pick<MetadataResponse, "nodes" | "topics">): void {
    for (const { name, id: topicId, errorCode, partitions } of topics) {
      if (errorCode !== CODES.NONE) continue;
      const known = new Map(
        this.#byTopic
          .get(name)
          ?.entries()
          .filter(([, leader]) => leader.topicId === topicId),
      );
      // A topic never loses partitions. Without an id it may be a new topic of the same name.
      const leaders = new Map(topicId === NO_UUID ? [] : known);
      for (const { index, leaderId, leaderEpoch: epoch } of partitions) {
        const before = known.get(index);
        const node = nodes.get(leaderId);
        const isOldNews = before !== undefined && epoch < before.epoch && !this.#failed.has(before);
        leaders.set(index, isOldNews ? before : { address: node && hostPortText(node), topicId, epoch });
      }
      this.#byTopic.set(name, leaders);
    }
  }
}
