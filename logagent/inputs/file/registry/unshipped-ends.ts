import { unlessSystemError } from "../../../../base/errors.ts";
import { beginsWithHash, TAIL_BYTES } from "../../../files/hash.ts";
import { bytesAt } from "../../../files/probe.ts";
import type { Checkpoint } from "../../../state/checkpoints/checkpoint.ts";
import { HEAD_BYTES, type HeadAndRest } from "./buffer-folder.ts";
import type { OpenFile } from "./open-file.ts";

/** The memory for all files of a sink. */
const UNFINISHED_BYTES_MAX = 4 * 1024 * 1024;
const BACKLOGS_BYTES_MAX = 8 * 1024 * 1024;
/** For one file. */
const BACKLOG_BYTES_MAX = 1024 * 1024;

/** Latin-1 strings, because a small buffer would keep its whole pool alive. */
interface End {
  readonly head: string;
  readonly from: number;
  readonly rest: string;
  readonly mtimeMs: number;
  readonly isPreferred: boolean;
}

/**
 * The bytes of active files that `job > log` would destroy: a last line or record while the agent waits for its rest, and a job's
 * whole output while it waits for the sink.
 */
export class UnshippedEnds {
  readonly #unfinished = new Ends(UNFINISHED_BYTES_MAX);
  readonly #backlogs = new Ends(BACKLOGS_BYTES_MAX);
  /** A backlog that was dropped is not read again, or the files would take turns for as long as the outage lasts. */
  readonly #hadBacklog = new WeakSet<Checkpoint>();

  /** Call this when a file is read to its end. `bytes` start at `base`, and include the known bytes before the cursor. */
  noteUnfinished(file: OpenFile, bytes: Buffer, base: number): void {
    const { checkpoint, cursor } = file;
    const from = cursor.offset - cursor.tail.length;
    if (cursor.offset >= base + bytes.length) this.#unfinished.delete(checkpoint.id);
    else
      this.#unfinished.set(file, { from, rest: bytes.toString("latin1", from - base), isPreferred: false });
  }

  /** Reads what is not acknowledged, or what has been added since the last call. Call this right after a poll. */
  keepBacklog(file: OpenFile): void {
    const { fd, checkpoint, size } = file;
    const known = this.#backlogs.get(checkpoint.id);
    if (known === undefined && this.#hadBacklog.has(checkpoint)) return;
    const { from, rest } = known ?? { from: Math.max(0, checkpoint.offset - TAIL_BYTES), rest: "" };
    const to = from + rest.length;
    if (size < to || size - from > BACKLOG_BYTES_MAX + TAIL_BYTES) this.#backlogs.delete(checkpoint.id);
    else if (size > to) {
      const added = unlessSystemError(() => bytesAt(fd, to, size - to).toString("latin1"));
      if (added === undefined || file.hasChanged()) return;
      this.#hadBacklog.add(checkpoint);
      // In an outage all logs have a backlog, and a job is likeliest to overwrite one that it has overwritten before.
      this.#backlogs.set(file, {
        from,
        rest: rest + added,
        isPreferred: checkpoint.followsTruncation === true,
      });
    }
  }

  /** Call this when all whole lines of a stream are acknowledged, or its file has left its path. */
  endBacklog(checkpoint: Checkpoint): void {
    if (this.#hadBacklog.delete(checkpoint)) this.#backlogs.delete(checkpoint.id);
  }

  /** Whether it has the whole stream. */
  hasAll({ id, seen }: Checkpoint): boolean {
    const backlog = this.#backlogs.get(id);
    return backlog?.from === 0 && backlog.rest.length === seen;
  }

  /** Undefined unless an end has all of the stream that is seen and not acknowledged. */
  of({ id, offset, tail, seen, fingerprint }: Checkpoint): HeadAndRest | undefined {
    const end = [this.#unfinished.get(id), this.#backlogs.get(id)].find(
      (one) => one !== undefined && one.from <= offset - tail.length && one.from + one.rest.length === seen,
    );
    if (end === undefined || offset >= seen) return undefined;
    const { head, from, rest, mtimeMs } = end;
    // The head was read later than the rest, so it may be that of the next stream.
    if (!beginsWithHash(Buffer.from(head + rest, "latin1"), fingerprint)) return undefined;
    return { head: Buffer.from(head, "latin1"), from, rest: Buffer.from(rest, "latin1"), mtimeMs };
  }

  delete(id: string): void {
    this.#unfinished.delete(id);
    this.#backlogs.delete(id);
  }
}

/** Ends within a limit on their memory. The oldest are dropped first, and preferred ones last. One that has only grown keeps its age. */
class Ends {
  readonly #bytesMax: number;
  /** By checkpoint ID, oldest first. */
  readonly #ends = new Map<string, End>();
  #bytes = 0;

  constructor(bytesMax: number) {
    this.#bytesMax = bytesMax;
  }

  get(id: string): End | undefined {
    return this.#ends.get(id);
  }

  set(
    { fd, checkpoint: { id }, mtimeMs }: OpenFile,
    { from, rest, isPreferred }: Omit<End, "head" | "mtimeMs">,
  ): void {
    const known = this.#ends.get(id);
    const headBytes = Math.min(HEAD_BYTES, from);
    const head =
      known?.head.length === headBytes
        ? known.head
        : unlessSystemError(() => bytesAt(fd, 0, headBytes).toString("latin1"));
    if (known?.from !== from) this.delete(id);
    if (head === undefined) return;
    const end = { head, from, rest, mtimeMs, isPreferred };
    this.#bytes += bytesOf(end) - bytesOf(this.#ends.get(id));
    this.#ends.set(id, end);
    this.#evict((one) => !one.isPreferred);
    this.#evict(() => true);
  }

  delete(id: string): void {
    this.#bytes -= bytesOf(this.#ends.get(id));
    this.#ends.delete(id);
  }

  #evict(mayGo: (end: End) => boolean): void {
    for (const [id, end] of this.#ends) {
      if (this.#bytes <= this.#bytesMax) return;
      if (mayGo(end)) this.delete(id);
    }
  }
}

function bytesOf(end: End | undefined): number {
  return end === undefined ? 0 : end.head.length + end.rest.length;
}
