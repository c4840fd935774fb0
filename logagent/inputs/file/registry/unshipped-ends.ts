import { unlessSystemError } from "../../../../base/errors.ts";
import { beginsWithHash, TAIL_BYTES } from "../../../files/hash.ts";
import { bytesAt } from "../../../files/probe.ts";
import type { Checkpoint } from "../../../state/checkpoints/checkpoint.ts";
import { HEAD_BYTES, type HeadAndRest } from "./buffer-folder.ts";
import type { OpenFile } from "./open-file.ts";

/** The memory for all files of a sink. The ends that were read longest ago are dropped first. */
const ENDS_BYTES_MAX = 4 * 1024 * 1024;
const BACKLOG_BYTES_MAX = 1024 * 1024;

/** Latin-1 strings, because a small buffer would keep its whole pool alive. */
interface UnshippedEnd {
  readonly head: string;
  readonly from: number;
  readonly rest: string;
  readonly mtimeMs: number;
}

/**
 * The bytes of active files that `job > log` would destroy: a last line or record while the agent waits for its rest, and a job's
 * whole output while it waits for the sink.
 */
export class UnshippedEnds {
  /** By checkpoint ID, oldest first. */
  readonly #ends = new Map<string, UnshippedEnd>();
  /** The size at which a stream's backlog was read. One that is dropped is not read again, or the files would take turns forever. */
  readonly #backlogReadAt = new WeakMap<Checkpoint, number>();
  #bytes = 0;

  /** Call this when a file is read to its end. `bytes` start at `base`, and include the known bytes before the cursor. */
  noteUnfinished(file: OpenFile, bytes: Buffer, base: number): void {
    const { checkpoint, cursor } = file;
    const from = cursor.offset - cursor.tail.length;
    this.#backlogReadAt.delete(checkpoint);
    if (cursor.offset >= base + bytes.length) this.delete(checkpoint.id);
    else this.#set(file, from, bytes.subarray(from - base));
  }

  /** Reads all that is not acknowledged. Call this right after a poll. Idempotent. */
  noteBacklog(file: OpenFile): void {
    const { fd, checkpoint, size } = file;
    const from = Math.max(0, checkpoint.offset - TAIL_BYTES);
    if (size - checkpoint.offset > BACKLOG_BYTES_MAX || this.#backlogReadAt.get(checkpoint) === size) return;
    const rest = unlessSystemError(() => bytesAt(fd, from, size - from));
    if (rest === undefined || file.hasChanged()) return;
    this.#backlogReadAt.set(checkpoint, size);
    this.#set(file, from, rest);
  }

  /** Undefined unless the end has all of the stream that is seen and not acknowledged. */
  of({ id, offset, tail, seen, fingerprint }: Checkpoint): HeadAndRest | undefined {
    const end = this.#ends.get(id);
    if (end === undefined || offset >= seen) return undefined;
    const { head, from, rest, mtimeMs } = end;
    if (from > offset - tail.length || from + rest.length !== seen) return undefined;
    // The head was read later than the rest, so it may be that of the next stream.
    if (!beginsWithHash(Buffer.from(head + rest, "latin1"), fingerprint)) return undefined;
    return { head: Buffer.from(head, "latin1"), from, rest: Buffer.from(rest, "latin1"), mtimeMs };
  }

  delete(id: string): void {
    const end = this.#ends.get(id);
    if (end === undefined) return;
    this.#ends.delete(id);
    this.#bytes -= end.head.length + end.rest.length;
  }

  #set({ fd, checkpoint, mtimeMs }: OpenFile, from: number, rest: Buffer): void {
    const known = this.#ends.get(checkpoint.id)?.head ?? "";
    this.delete(checkpoint.id);
    const headBytes = Math.min(HEAD_BYTES, from);
    const head =
      known.length === headBytes
        ? known
        : unlessSystemError(() => bytesAt(fd, 0, headBytes).toString("latin1"));
    if (head === undefined) return;
    this.#ends.set(checkpoint.id, { head, from, rest: rest.toString("latin1"), mtimeMs });
    this.#bytes += head.length + rest.length;
    for (const id of this.#ends.keys()) {
      if (this.#bytes <= ENDS_BYTES_MAX) return;
      this.delete(id);
    }
  }
}
