import { join } from "node:path";
import type { DiskFile } from "../../../../base/fs/disk.ts";
import { type FrameBatch, seedOf } from "./frame.ts";
import { type BufferLocation, newSegment, type Segment } from "./segments.ts";

/** Appends to the newest segment, one write at a time. It never appends to a segment of a previous run. */
export class SegmentWriter {
  readonly #location: BufferLocation;
  #id: string;
  #shouldRoll = false;
  #open: { readonly segment: Segment; readonly file: DiskFile } | undefined;

  constructor(location: BufferLocation, id: string) {
    this.#location = location;
    this.#id = id;
  }

  /** The active segment. */
  get segment(): Segment | undefined {
    return this.#open?.segment;
  }

  /** Makes the next write start a new segment. */
  roll(): void {
    this.#shouldRoll = true;
  }

  /** Makes the next write start a new segment with this ID. */
  changeId(id: string): void {
    this.#id = id;
    this.roll();
  }

  /**
   * Writes and syncs the batch at position `at`, and returns its segment. After a failed write or sync, the file's
   * contents beyond `at` are undefined. So a sync is never retried: the next call rewrites the whole batch to a new
   * segment.
   */
  async write(
    batch: FrameBatch,
    { at, segmentBytes }: { readonly at: number; readonly segmentBytes: number },
  ): Promise<Segment> {
    const shouldRoll = this.#shouldRoll || at - (this.segment?.base ?? at) >= segmentBytes;
    this.#shouldRoll = false;
    if (shouldRoll) await this.close();
    this.#open ??= await this.#create(at);
    const { segment, file } = this.#open;
    const offset = at - segment.base;
    try {
      await file.write([batch.seal({ offset, seed: seedOf(segment.name) })], offset);
      await file.sync();
      return segment;
    } catch (error) {
      // Best effort, only to free the space. Readers end a segment where the next one starts.
      await file.truncate(offset).catch(() => undefined);
      await this.close();
      throw error;
    }
  }

  /** Closes the active segment. Never rejects, because its data is already synced. */
  async close(): Promise<void> {
    const file = this.#open?.file;
    this.#open = undefined;
    await file?.close().catch(() => undefined);
  }

  async #create(base: number): Promise<{ readonly segment: Segment; readonly file: DiskFile }> {
    const { disk, folder } = this.#location;
    const segment = newSegment({ id: this.#id, base });
    // The folder may have been deleted while the agent runs.
    await disk.makeFolder(folder);
    const file = await disk.open(join(folder, segment.name), { create: true });
    try {
      await disk.syncFolder(folder);
      return { segment, file };
    } catch (error) {
      await file.close();
      throw error;
    }
  }
}
