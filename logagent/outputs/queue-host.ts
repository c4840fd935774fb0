import type { BatchLedger } from "./batch-ledger.ts";
import type { DeliveryError, Destination, TopicInfo } from "./destination.ts";
import type { QueueDeps } from "./options.ts";
import type { ShippedFile } from "./port.ts";

/** What a partition queue needs from its topic. */
export interface QueueHost {
  readonly name: string;
  readonly info: TopicInfo;
  /** Incremented by each metadata refresh. */
  readonly metadataVersion: number;
  /** Requests a metadata refresh. The host calls `wake()` when it is done. */
  refresh(): void;
  /** The queue is no longer full, because compression has caught up. */
  hasRoomAgain(): void;
  isWanted(file: ShippedFile): boolean;
  /** Sets the partition's current error. Undefined clears it. */
  setFailure(partition: number, error: DeliveryError | undefined): void;
  /** These lines were rejected permanently and dead-lettered. */
  rejected(lines: BatchLedger, error: DeliveryError): void;
  /** These lines have left the queue, so their memory can be released. */
  freed(lines: BatchLedger): void;
}

export interface QueueContext {
  readonly destination: Destination;
  readonly deps: QueueDeps;
  /** Resolves when the linger time is over. */
  readonly linger: () => Promise<void>;
  /** Aborted when the sink closes. */
  readonly signal: AbortSignal;
}
