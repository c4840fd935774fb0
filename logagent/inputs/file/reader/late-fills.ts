// A file can grow before all of its data is there: an NFS client writes its pages back in any order, and so do programs
// that use pwrite(2) from several threads. Until then, the missing range reads as a hole.

import { findHole, type Hole, isZeros } from "../../../files/holes.ts";
import { bytesAt } from "../../../files/probe.ts";
import type { Checkpoint } from "../../../state/checkpoints/checkpoint.ts";
import type { OpenFile } from "../registry/open-file.ts";

/** The reader waits this long at a new hole. */
export const FILL_WAIT_MS = 5_000;
/** Polls probe this many of a stream's skipped holes. */
const PROBED_HOLES_MAX = 8;
const PROBE_BYTES = 512;

/** Only streams with a hole have an entry. It outlasts the descriptor, because files may take turns to be open. */
const ofStreams = new WeakMap<Checkpoint, LateFills>();

export function lateFillsOf(checkpoint: Checkpoint): LateFills {
  return ofStreams.getOrInsertComputed(checkpoint, () => new LateFills());
}

/** Whether the file has a hole that is not old enough to be skipped. `nowMs` is monotonic. */
export function awaitsFill({ checkpoint }: OpenFile, nowMs: number): boolean {
  return ofStreams.get(checkpoint)?.isWaiting(nowMs) === true;
}

/** The offsets of the skipped holes that have got text since the last call. Throws what `read` throws. */
export function takeFilledHoles({ checkpoint, fd }: OpenFile): readonly number[] {
  return ofStreams.get(checkpoint)?.takeFilled(fd) ?? [];
}

/** The holes of one stream that text may still replace. Times are monotonic milliseconds. */
class LateFills {
  /** Holes that start before this offset have had their time. */
  #settledTo = 0;
  /** One wait covers all holes before `to`, so a file with many of them is not delayed by each. */
  #wait: { readonly to: number; readonly untilMs: number } | undefined;
  #skipped: readonly Hole[] = [];

  isWaiting(nowMs: number): boolean {
    return this.#wait !== undefined && nowMs < this.#wait.untilMs;
  }

  /** The index of the first hole to wait at, in bytes that were read from the file offset `base` at `nowMs`. */
  awaitedIn(
    bytes: Buffer,
    { base, offset, size, nowMs }: Readonly<Record<"base" | "offset" | "size" | "nowMs", number>>,
  ): number | undefined {
    if (this.#wait !== undefined && !this.isWaiting(nowMs)) {
      this.#settledTo = this.#wait.to;
      this.#wait = undefined;
    }
    const first = Math.max(offset, this.#settledTo) - base;
    let hole = findHole(bytes, first);
    // `copytruncate` leaves a hole at offset 0. Text there would change the fingerprint, and the file would be read again.
    // The last byte before a new hole can be a zero too: the second half of a UTF-16 newline.
    if (hole !== undefined && (hole.from < first - 1 || base + hole.from === 0))
      hole = findHole(bytes, hole.to);
    if (hole === undefined) return undefined;
    const at = Math.max(first, hole.from);
    if (this.#wait === undefined || base + at >= this.#wait.to)
      this.#wait = { to: Math.max(size, base + bytes.length), untilMs: nowMs + FILL_WAIT_MS };
    return at;
  }

  /** `hole` has file offsets. */
  skipped(hole: Hole): void {
    this.#skipped = [...this.#skipped, hole].slice(-PROBED_HOLES_MAX);
  }

  takeFilled(fd: number): readonly number[] {
    const filled = this.#skipped.filter(
      ({ from, to }) => !isZeros(bytesAt(fd, from, Math.min(PROBE_BYTES, to - from))),
    );
    this.#skipped = this.#skipped.filter((hole) => !filled.includes(hole));
    return filled.map(({ from }) => from);
  }
}
