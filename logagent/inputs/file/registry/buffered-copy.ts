import { setImmediate as nextTurn } from "node:timers/promises";
import type { ByteRange } from "../../../../base/byte-ranges.ts";
import { mayExist } from "../../../../base/fs/file-stats.ts";
import { type Content, holdsBefore } from "../../../files/hash.ts";
import { bytesAt } from "../../../files/probe.ts";
import { type Checkpoint, hashesOf } from "../../../state/checkpoints/checkpoint.ts";
import { compare } from "../stream/compare.ts";
import {
  BLOCK_BYTES,
  type ChecksummedFile,
  findDamagedBlock,
  hasChecksumBefore,
} from "./buffer-checksums.ts";

const NEWLINE = 10;
/** A search for the end of the damage lets other work run after this many bytes. */
const BYTES_PER_TURN = 64 * BLOCK_BYTES;

/** Finds the damaged lines of an open copy in the disk buffer. Its methods throw disk errors. */
export class BufferedCopy {
  /** The damage before this offset has a loss record. */
  reportedTo = 0;
  readonly #file: ChecksummedFile;
  /** Without trailing zeros. */
  readonly #size: number;
  readonly #seen: number;
  readonly #hadLoss: boolean;

  constructor(file: ChecksummedFile, size: number, { seen, account }: Checkpoint) {
    this.#file = file;
    this.#size = size;
    this.#seen = seen;
    this.#hadLoss = account.lost > 0;
  }

  /** Whether it has bytes of the checkpoint's stream. */
  isOf(checkpoint: Checkpoint, fileSize: number): boolean {
    // The fingerprint of a small file may have grown since it was copied. Then only the copy's name and checksums can vouch for it.
    const isBeforeAllHashes = hashesOf(checkpoint).every(({ to }) => to > fileSize);
    if (isBeforeAllHashes && hasChecksumBefore(this.#file, fileSize)) return true;
    return compare(checkpoint, this.#content(fileSize)) !== "different";
  }

  /** A hash that fails because of a damaged block doesn't condemn the other blocks. */
  #content(fileSize: number): Content {
    const file = this.#file;
    return {
      size: fileSize,
      matches(expected, end) {
        if (holdsBefore(file.fd, expected, end)) return true;
        if (findDamagedBlock(file, [end - expected.length, end]) === undefined) return false;
        // If the copy has unverified bytes, another hash has to vouch for them.
        return hasChecksumBefore(file, fileSize) ? true : undefined;
      },
    };
  }

  /**
   * The first run of lines in a range that have damaged or missing bytes. It may end after the range. `unitBytes` is the size
   * of the encoding's code unit.
   */
  async findDamagedLines([from, to]: ByteRange, unitBytes: number): Promise<ByteRange | undefined> {
    const damage = findDamagedBlock(this.#file, [from, to]) ?? this.#tornEndBefore(to);
    if (damage === undefined) return undefined;
    const start = this.#lineEnds([from, damage[0]], unitBytes).at(-1) ?? from;
    const end = await this.#nextIntactLine(damage[1], unitBytes);
    return start < end ? [start, end] : undefined;
  }

  /** Whether the copying was interrupted, and the checkpoint is too old to say how much is missing. */
  hasUnknownEnd(): boolean {
    if (this.#size <= this.#seen) return false;
    return mayExist(this.#file.checksumsPath) && !hasChecksumBefore(this.#file, this.#size);
  }

  /** An empty range at the end of the copy, if the stream went on after that end. */
  #tornEndBefore(to: number): ByteRange | undefined {
    const size = this.#size;
    if (to < size) return undefined;
    // An earlier run may have recorded the missing end as lost, which lowers the seen size.
    const isTorn =
      size < this.#seen || this.hasUnknownEnd() || (this.#hadLoss && !hasChecksumBefore(this.#file, size));
    return isTorn ? [size, size] : undefined;
  }

  /** The offset after the next newline in an intact block. */
  async #nextIntactLine(from: number, unitBytes: number): Promise<number> {
    for (let at = from; at < this.#size; at += BLOCK_BYTES) {
      if (at % BYTES_PER_TURN === 0) await nextTurn();
      const block: ByteRange = [at, at + BLOCK_BYTES];
      if (findDamagedBlock(this.#file, block) !== undefined) continue;
      const [end] = this.#lineEnds(block, unitBytes);
      if (end !== undefined) return end;
    }
    return this.#size;
  }

  /** U+0A00 is unassigned, so the byte order of UTF-16 doesn't matter. */
  #lineEnds([from, to]: ByteRange, unitBytes: number): readonly number[] {
    const bytes = bytesAt(this.#file.fd, from, Math.max(0, to - from));
    const ends: number[] = [];
    for (let at = bytes.indexOf(NEWLINE); at !== -1; at = bytes.indexOf(NEWLINE, at + 1)) {
      const unit = at - ((from + at) % unitBytes);
      if (unitBytes === 1 || bytes[unit] === 0 || bytes[unit + 1] === 0) ends.push(from + unit + unitBytes);
    }
    return ends;
  }
}
