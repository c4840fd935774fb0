import { join } from "node:path";
import type { DiskFile } from "../../../../base/fs/disk.ts";
import { type FrameBatch, seedOf } from "./frame.ts";
import { type BufferPlace, newSegment, type Segment } from "./segments.ts";

/** Appends to the newest segment, one write at a time. It never writes to a segment of an earlier run. */
export class SegmentWriter {
  readonly #place: BufferPlace;
  #id: string;
  #isSegmentOver = false;
  #open: { readonly segment: Segment; readonly file: DiskFile } | undefined;

  constructor(place: BufferPlace, id: string) {
    this.#place = place;
    this.#id = id;
  }

  /** The one that the next write goes to. */
  get segment(): Segment | undefined {
    return this.#open?.segment;
  }

  /** The next write begins a segment. */
  endSegment(): void {
    this.#isSegmentOver = true;
  }

  /** The next write begins a segment with this id. */
  changeId(id: string): void {
    this.#id = id;
    this.endSegment();
  }

  /**
   * Writes and syncs the batch at the position `at`, and returns its segment. After a failure nobody knows what the file holds behind
   * `at`. So no sync is repeated: the next call writes all of the batch again, into a new segment.
   */
  async write(
    batch: FrameBatch,
    { at, segmentBytes }: { readonly at: number; readonly segmentBytes: number },
  ): Promise<Segment> {
    const isOver = this.#isSegmentOver || at - (this.segment?.base ?? at) >= segmentBytes;
    this.#isSegmentOver = false;
    if (isOver) await this.close();
    this.#open ??= await this.#create(at);
    const { segment, file } = this.#open;
    const offset = at - segment.base;
    try {
      await file.write([batch.seal({ offset, seed: seedOf(segment.name) })], offset);
      await file.sync();
      return segment;
    } catch (error) {
      // It only gives the room back. Readers end a segment where the next one begins.
      await file.truncate(offset).catch(() => undefined);
      await this.close();
      throw error;
    }
  }

  /** Ends the segment at once. Never rejects: what counts is synced. */
  async close(): Promise<void> {
    const file = this.#open?.file;
    this.#open = undefined;
    await file?.close().catch(() => undefined);
  }

  async #create(base: number): Promise<{ readonly segment: Segment; readonly file: DiskFile }> {
    const { disk, folder } = this.#place;
    const segment = newSegment({ id: this.#id, base });
    // Somebody may have removed the folder while the agent runs.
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
