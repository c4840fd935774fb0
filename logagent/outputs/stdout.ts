import { readFileSync, readlinkSync } from "node:fs";
import type { Writable } from "node:stream";
import { CodedError, errorCode, errorMessage } from "../../base/errors.ts";
import { invariant } from "../../base/invariant.ts";
import { DeliveryError } from "../../kafka/delivery-error.ts";
import type { SendTarget } from "../../kafka/protocol/api.ts";
import type { Batch, Destination, TopicInfo } from "./batching/destination.ts";
import { LineBatch, lineBuffers, lineTopic, newlineBytes } from "./batching/line-batch.ts";

/** Small, so that a stalled reader holds little memory. */
const BATCH_BYTES_MAX = 64 * 1024;

/**
 * Writes the lines of all topics to one stream. A line is acknowledged once the kernel has accepted it, which is all
 * that a pipe can guarantee. A slow reader causes backpressure.
 */
export class StreamDestination implements Destination {
  readonly lineOverheadBytes = newlineBytes;
  readonly buffers = lineBuffers();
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

  newBatch({ batchBytesMax }: TopicInfo): Batch {
    return new LineBatch(batchBytesMax, this.buffers);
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

/** Access mode in the octal `flags` of /proc/self/fdinfo, proc(5): 2 is O_RDWR. */
const ACCESS_MODE = 0o3;
const READ_WRITE = 0o2;

/**
 * Throws CodedError "ENOSTDOUT" if the process was started with stdout closed. Node then opens /dev/null read-write in
 * its place (as do supervisors that discard output), and every line would count as delivered. A shell's `> /dev/null`
 * is write-only and is accepted as intentional. Without /proc nothing is detected.
 */
export function refuseClosedStandardOutput(): void {
  if (!isClosed()) return;
  throw new CodedError(
    "ENOSTDOUT",
    "Cannot use sink stdout: standard output is closed or discarded, so all records would be lost. Connect it to a pipe or a file " +
      "(to discard records on purpose, use > /dev/null in a shell)",
  );
}

function isClosed(): boolean {
  let flags: string | undefined;
  try {
    if (readlinkSync("/proc/self/fd/1") !== "/dev/null") return false;
    flags = /^flags:\s*([0-7]+)$/m.exec(readFileSync("/proc/self/fdinfo/1", "utf8"))?.[1];
  } catch {
    return false; // no /proc
  }
  return flags !== undefined && (Number.parseInt(flags, 8) & ACCESS_MODE) === READ_WRITE;
}
