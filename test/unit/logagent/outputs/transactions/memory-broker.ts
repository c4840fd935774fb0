import { DeliveryError } from "../../../../../kafka/delivery-error.ts";
import type { SendTarget } from "../../../../../kafka/protocol/api.ts";
import type { PositionWrite } from "../../../../../kafka/records/committed-records.ts";
import type { Batch, TopicInfo } from "../../../../../logagent/outputs/batching/destination.ts";
import { LineBatch, lineTopic, newlineBytes } from "../../../../../logagent/outputs/batching/line-batch.ts";
import {
  type Producer,
  ProducerLost,
  SKIPPED,
  type TransactionalDestination,
} from "../../../../../logagent/outputs/transactions/transactional-destination.ts";

/** Hooks into the broker's calls. A hook may wait or throw. */
export interface Hooks {
  describe?: (topic: string) => unknown;
  fence?: () => unknown;
  read?: () => unknown;
  send?: (target: SendTarget, lines: readonly string[]) => unknown;
  put?: () => unknown;
  beforeCommit?: () => unknown;
  afterCommit?: () => unknown;
  retire?: () => unknown;
}

/** In-memory topics and positions for one transactional id. Each `connect()` returns one agent's client. */
export class MemoryBroker {
  /** The committed lines of each topic. */
  readonly topics = new Map<string, string[]>();
  /** The committed positions. Keys are Latin-1, so that they can be any bytes. */
  readonly positions = new Map<string, Buffer>();
  hooks: Hooks = {};
  partitions = 1;
  racks: Pick<TopicInfo, "racks"> = {};
  batchBytesMax = 64 * 1024;
  commits = 0;
  fences = 0;
  #epoch = 0;

  lines(topic: string): readonly string[] {
    return this.topics.get(topic) ?? [];
  }

  /** Bumps the epoch, as the coordinator does when a transaction times out. */
  timeOut(): void {
    this.#epoch += 1;
  }

  connect(): TransactionalDestination {
    return {
      describe: async (topic): Promise<TopicInfo> => {
        await this.hooks.describe?.(topic);
        return { ...lineTopic(topic, this.batchBytesMax), partitions: this.partitions, ...this.racks };
      },
      newBatch: ({ batchBytesMax }) => new LineBatch(batchBytesMax),
      lineOverheadBytes: newlineBytes,
      fence: async () => {
        await this.hooks.fence?.();
        this.fences += 1;
        return this.#producer(++this.#epoch);
      },
      read: async (prefix) => {
        await this.hooks.read?.();
        return [...this.positions]
          .filter(([key]) => key.startsWith(latin1(prefix)))
          .map(([key, value]) => ({ key: Buffer.from(key, "latin1"), value }));
      },
      retire: async () => {
        await this.hooks.retire?.();
      },
      close: async () => undefined,
    };
  }

  #producer(epoch: number): Producer {
    let open = newTransaction();
    const check = () => {
      if (epoch !== this.#epoch) throw new ProducerLost("PRODUCER_FENCED", "The producer was fenced");
    };
    const append = async (target: SendTarget, batch: Batch) => {
      const lines = (await batch.lines()).map(String);
      await this.hooks.send?.(target, lines);
      check();
      open.lines.push({ topic: target.topic, lines });
    };
    return {
      send: (target, batch) => {
        const key = `${target.topic} ${target.partition}`;
        const sent = (open.lastSends.get(key) ?? Promise.resolve()).then(() => append(target, batch), skip);
        open.lastSends.set(key, sent);
        return sent;
      },
      put: async (records) => {
        await this.hooks.put?.();
        check();
        open.changes.push(...records);
      },
      commit: async () => {
        await this.hooks.beforeCommit?.();
        check();
        this.#apply(open);
        open = newTransaction();
        await this.hooks.afterCommit?.();
      },
      abort: async () => {
        check();
        open = newTransaction();
      },
    };
  }

  #apply({ lines, changes }: OpenTransaction): void {
    this.commits += 1;
    for (const sent of lines) this.topics.set(sent.topic, this.lines(sent.topic).concat(sent.lines));
    for (const { key, value } of changes) {
      if (value === undefined) this.positions.delete(latin1(key));
      else this.positions.set(latin1(key), Buffer.from(value));
    }
  }
}

interface OpenTransaction {
  readonly lines: { readonly topic: string; readonly lines: readonly string[] }[];
  readonly changes: PositionWrite[];
  readonly lastSends: Map<string, Promise<void>>;
}

function newTransaction(): OpenTransaction {
  return { lines: [], changes: [], lastSends: new Map() };
}

function skip(): never {
  throw new DeliveryError(SKIPPED, "An earlier batch has failed", { remedy: "retry" });
}

function latin1(bytes: Uint8Array): string {
  return Buffer.from(bytes).toString("latin1");
}
