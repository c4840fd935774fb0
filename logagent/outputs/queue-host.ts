import type { BatchLedger } from "./batch-ledger.ts";
import type { DeliveryError, Destination, TopicInfo } from "./destination.ts";
import type { QueueDeps } from "./options.ts";
import type { ShippedFile } from "./port.ts";

/** What a queue asks of its topic. */
export interface QueueHost {
  readonly name: string;
  readonly info: TopicInfo;
  /** How often the topic was described so far. */
  readonly descriptions: number;
  /** Has the topic described again. Then the host calls `wake()`. */
  refresh(): void;
  /** The queue is no longer full, though no line has left it. */
  hasRoomAgain(): void;
  isWanted(file: ShippedFile): boolean;
  /** Trouble of this partition, or undefined when it is over. */
  trouble(partition: number, error: DeliveryError | undefined): void;
  /** The topic refused these lines for good. They are among the dead letters. */
  refused(lines: BatchLedger, error: DeliveryError): void;
  /** These lines have left the queue, and their bytes are free again. */
  freed(lines: BatchLedger): void;
}

export interface QueueParts {
  readonly destination: Destination;
  readonly deps: QueueDeps;
  /** Resolves when batches that are not full have waited long enough. */
  readonly linger: () => Promise<void>;
  /** Aborted when the sink closes. */
  readonly signal: AbortSignal;
}
