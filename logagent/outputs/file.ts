import { join } from "node:path";
import { SharedPromise } from "../../base/async/shared-promise.ts";
import { CodedError, errorCode, errorMessage } from "../../base/errors.ts";
import type { SharedDisk, SharedFile } from "../../base/fs/disk.ts";
import { truncateTornLine } from "../../base/fs/torn-line.ts";
import { invariant } from "../../base/invariant.ts";
import { DeliveryError } from "../../kafka/delivery-error.ts";
import type { SendTarget } from "../../kafka/protocol/api.ts";
import type { Batch, Destination, TopicInfo } from "./batching/destination.ts";
import { LineBatch, lineBuffers, lineTopic, newlineBytes } from "./batching/line-batch.ts";
import type { SinkObserver } from "./options.ts";
import { outputFileName } from "./topic-file-name.ts";

/** Bytes per write and sync. */
const BATCH_BYTES_MAX = 1024 * 1024;
const CHANGED = "EREPLACED";

interface OpenFile {
  readonly file: SharedFile;
  /** Synced length of the file. The next batch, or its retry, is written at this offset. */
  syncedBytes: number;
}

/**
 * Appends each topic's lines to `<folder>/<topic>.log`, and syncs before acknowledging. A torn last line from a crash
 * was never acknowledged, so it is truncated on open and shipped again. The file must have no other writer. If it is
 * removed, renamed or truncated, the unacknowledged lines go to a new file at the same path, possibly as duplicates.
 */
export class FileDestination implements Destination {
  readonly lineOverheadBytes = newlineBytes;
  readonly buffers = lineBuffers();
  readonly #folder: string;
  readonly #disk: SharedDisk;
  readonly #files = new Map<string, SharedPromise<OpenFile>>();
  /** Synced lengths of files that were closed and must be reopened. */
  readonly #syncedBytes = new Map<string, number>();
  readonly #onOpen: SinkObserver["onOpenFile"];
  #isClosed = false;

  constructor(options: {
    readonly folder: string;
    readonly disk: SharedDisk;
    readonly onOpen?: SinkObserver["onOpenFile"];
  }) {
    this.#onOpen = options.onOpen;
    this.#folder = options.folder;
    this.#disk = options.disk;
  }

  async describe(topic: string): Promise<TopicInfo> {
    await this.#file(topic);
    return lineTopic(topic, BATCH_BYTES_MAX);
  }

  newBatch({ batchBytesMax }: TopicInfo): Batch {
    return new LineBatch(batchBytesMax, this.buffers);
  }

  async send(target: SendTarget, batch: Batch): Promise<void> {
    invariant(batch instanceof LineBatch, "a file sink sends the batches it made");
    const open = await this.#intactFile(target.topic);
    try {
      await open.file.write([batch.bytes], open.syncedBytes);
      await open.file.sync();
      const endBytes = open.syncedBytes + batch.bytes.length;
      if (!(await open.file.isAtItsPath()) || (await open.file.size()) < endBytes) throw changed();
      open.syncedBytes = endBytes;
    } catch (error) {
      // The batch may be abandoned before its retry, so remove the partial write. If that fails, the next open does it.
      if (errorCode(error) !== CHANGED)
        await truncateTornLine(open.file, open.syncedBytes).catch(() => undefined);
      // After a failed fsync the page cache can't be trusted. Reopen the file, and let the retry rewrite the batch at
      // the same offset.
      await this.#closeFile(target.topic, open);
      throw this.#failure("write", target.topic, error);
    }
  }

  async close(): Promise<void> {
    this.#isClosed = true;
    const files = [...this.#files.values()].map((shared) => shared.take());
    // A file that failed to open needs no close.
    for (const opened of await Promise.allSettled(files)) {
      if (opened.status === "fulfilled") await opened.value?.file.close();
    }
  }

  /** Returns the open file, and reopens it first if another process has moved or truncated it. */
  async #intactFile(topic: string): Promise<OpenFile> {
    const open = await this.#file(topic);
    try {
      if ((await open.file.isAtItsPath()) && (await open.file.size()) >= open.syncedBytes) return open;
    } catch (error) {
      throw this.#failure("stat", topic, error);
    }
    await this.#closeFile(topic, open);
    return await this.#file(topic);
  }

  /** The next use opens whatever file is at the path by then. */
  async #closeFile(topic: string, open: OpenFile): Promise<void> {
    const isHere = await open.file.isAtItsPath().catch(() => true);
    // The synced length does not apply to a different file.
    if (isHere) this.#syncedBytes.set(topic, open.syncedBytes);
    else this.#syncedBytes.delete(topic);
    await open.file.close().catch(() => undefined);
    // This must come last: it allows a reopen, which reads the length saved above.
    this.#files.delete(topic);
  }

  /** All callers share one handle, because two handles would overwrite each other's writes. */
  #file(topic: string): Promise<OpenFile> {
    let shared = this.#files.get(topic);
    if (shared === undefined) {
      shared = new SharedPromise(() => this.#open(topic));
      this.#files.set(topic, shared);
    }
    return shared.get();
  }

  async #open(topic: string): Promise<OpenFile> {
    try {
      await this.#disk.makeFolder(this.#folder);
      this.#onOpen?.(topic);
      const file = await this.#disk.open(this.#path(topic), { create: true });
      try {
        if (!(await file.claim()))
          throw new CodedError(
            "ELOCKED",
            "another agent writes this file, and the two would overwrite each other",
          );
        const syncedBytes = await truncateTornLine(file, this.#syncedBytes.get(topic));
        await this.#disk.syncFolder(this.#folder);
        if (this.#isClosed) await file.close();
        return { file, syncedBytes };
      } catch (error) {
        await file.close().catch(() => undefined);
        throw error;
      }
    } catch (error) {
      throw this.#failure("open", topic, error);
    }
  }

  #path(topic: string): string {
    return join(this.#folder, outputFileName(topic));
  }

  #failure(verb: "open" | "write" | "stat", topic: string, cause: unknown): DeliveryError {
    return new DeliveryError(
      errorCode(cause) ?? "EIO",
      `Cannot ${verb} ${this.#path(topic)}: ${errorMessage(cause)}`,
      { remedy: errorCode(cause) === CHANGED ? "retry" : "wait", cause },
    );
  }
}

function changed(): CodedError<typeof CHANGED> {
  return new CodedError(
    CHANGED,
    "the file was removed, replaced or truncated during the write; its last lines will be written again",
  );
}
