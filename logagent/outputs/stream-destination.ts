import type { Writable } from "node:stream";
import { errorCode, errorMessage } from "../../base/errors.ts";
import { invariant } from "../../base/invariant.ts";
import {
  type Batch,
  DeliveryError,
  type Destination,
  type SendTarget,
  type TopicInfo,
} from "./destination.ts";
import { LineBatch, lineTopic, newLineBatch, newlineBytes } from "./line-batch.ts";

/** Small, so that a stalled reader holds little memory. */
const BATCH_BYTES_MAX = 64 * 1024;

/**
 * Writes the lines of all topics to one stream. A line is acknowledged once the kernel has accepted it, which is all
 * that a pipe can guarantee. A slow reader causes backpressure.
 */
export class StreamDestination implements Destination {
  readonly newBatch = newLineBatch;
  readonly lineOverheadBytes = newlineBytes;
  readonly #stream: Writable;
  #failed: Error | undefined;
  #onGone: ((error: DeliveryError) => void) | undefined;

  /** The sink never closes the stream. `onGone` is called once, when the stream fails permanently. */
  constructor(stream: Writable, onGone?: (error: DeliveryError) => void) {
    this.#stream = stream;
    this.#onGone = onGone;
    // Never removed: a pending write can fail after `close()`, and an unhandled "error" event would crash the process.
    stream.on("error", (error) => {
      if (this.#failed !== undefined) return;
      this.#failed = error;
      this.#onGone?.(failure(error));
    });
  }

  async describe(topic: string): Promise<TopicInfo> {
    return lineTopic(topic, BATCH_BYTES_MAX);
  }

  async send(_target: SendTarget, batch: Batch): Promise<void> {
    invariant(batch instanceof LineBatch, "a stream sink sends the batches it made");
    if (this.#failed !== undefined) throw failure(this.#failed);
    await new Promise<void>((resolve, reject) => {
      this.#stream.write(batch.bytes, (error) => (error == null ? resolve() : reject(failure(error))));
    });
  }

  async close(): Promise<void> {
    this.#onGone = undefined;
  }
}

function failure(cause: Error): DeliveryError {
  return new DeliveryError(
    errorCode(cause) ?? "EIO",
    `Cannot write to standard output: ${errorMessage(cause)}`,
    {
      remedy: "wait",
      cause,
    },
  );
}
