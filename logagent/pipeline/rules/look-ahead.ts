// Finds the later parts of a split record, by framing the rest of the chunk a second time. The result depends only on the
// file's bytes and on timeouts, not on where a read or a run ends, so a replay gets the same result.
import type { Flush, LineSpans, PartMark } from "../framing/types.ts";
import type { PipelineInput, PipelineOutput } from "./types.ts";

/** `include` and `exclude` see the parts that start within this many bytes of the file from the record's start. */
export const LOOK_AHEAD_BYTES = 1024 * 1024;
/** A wrong `multiline` pattern makes one group of a whole file, and one match must not decide about all the rest. */
export const GROUP_PARTS_MAX = 16;

const CR = 13;
const NEWLINE = Buffer.from("\n");

export interface LaterParts {
  /** In UTF-8. */
  readonly text: Buffer;
  /** The record ends with `text`, or goes on beyond the look-ahead or a timeout, or its next part has not been read yet. */
  readonly rest: "none" | "unknown" | "awaited";
}

type Framed = Pick<PipelineOutput, "spans" | "unfinished">;

interface Part {
  readonly offset: number;
  readonly stream: number;
  readonly mark: PartMark;
  readonly text: Buffer;
  /** A timeout has ended the part. */
  readonly isUnfinished: boolean;
}

interface LookAheadOptions {
  readonly decode?: (raw: Buffer) => Buffer;
  /** If the chunk ends a rotated container log: a stream's first text in the next file. */
  readonly followingText?: ((stream: number) => Buffer) | undefined;
}

export class LookAhead {
  /** Whether a result has included text of the next file. */
  hasUsedFollowing = false;
  readonly #followingText: LookAheadOptions["followingText"];
  readonly #runs: Iterator<Framed>;
  readonly #flush: Flush;
  readonly #decode: (raw: Buffer) => Buffer;
  readonly #parts: Part[] = [];
  /** The parts before this index belong to records that were asked for already. */
  #first = 0;
  /** The file offset up to which `#parts` is complete. */
  #to = 0;

  /** `runs` are framed without record rules, and only on demand. */
  constructor(
    runs: Iterator<Framed>,
    flush: Flush,
    { decode = (raw) => raw, followingText }: LookAheadOptions = {},
  ) {
    this.#followingText = followingText;
    this.#runs = runs;
    this.#flush = flush;
    this.#decode = decode;
  }

  /** What follows the first part at this file offset. Ask for ascending offsets. */
  after(offset: number): LaterParts {
    const limit = offset + LOOK_AHEAD_BYTES;
    const texts: Buffer[] = [];
    const result = (rest: LaterParts["rest"]) => ({ text: Buffer.concat(texts), rest });
    let last = this.#partAt(this.#first, limit);
    while (last !== undefined && last.offset < offset) last = this.#partAt(++this.#first, limit);
    if (last?.offset !== offset) return result("unknown");
    const isGroup = last.mark.of === "group";
    for (let index = this.#first + 1; !last.mark.isLast; index++) {
      const following = isGroup ? undefined : this.#restInNextFile(last.stream, index, limit);
      if (following !== undefined) {
        texts.push(following.text);
        return result(following.rest);
      }
      if (last.isUnfinished || (isGroup && last.mark.part === GROUP_PARTS_MAX)) return result("unknown");
      index = this.#nextIndexOf(last.stream, index, limit);
      const next = this.#partAt(index, limit);
      if (next === undefined) {
        const { final, partialLine, group } = this.#flush;
        const isFlushed = final || (isGroup ? group : partialLine);
        return result(isFlushed || this.#to >= limit ? "unknown" : "awaited");
      }
      if (next.mark.part !== last.mark.part + 1) return result("unknown");
      if (isGroup) texts.push(NEWLINE);
      texts.push(next.text);
      last = next;
    }
    return result("none");
  }

  /** The rest of the stream's open line, if this file has no part of it from `index` on. */
  #restInNextFile(stream: number, index: number, limit: number): LaterParts | undefined {
    if (this.#followingText === undefined) return undefined;
    const hasNextPart = this.#nextIndexOf(stream, index, limit) < this.#parts.length;
    if (hasNextPart || this.#to >= limit) return undefined;
    const text = this.#followingText(stream);
    if (text.length === 0) return undefined;
    this.hasUsedFollowing = true;
    const newline = text.indexOf(NEWLINE);
    if (newline === -1) return { text: this.#decode(text), rest: "unknown" };
    const end = text[newline - 1] === CR ? newline - 1 : newline;
    return { text: this.#decode(text.subarray(0, end)), rest: "none" };
  }

  /** Skips the parts of other streams. */
  #nextIndexOf(stream: number, from: number, limit: number): number {
    let index = from;
    while ((this.#partAt(index, limit)?.stream ?? stream) !== stream) index += 1;
    return index;
  }

  /** Undefined unless the chunk has that part, and it starts before the offset `limit`. */
  #partAt(index: number, limit: number): Part | undefined {
    while (index >= this.#parts.length && this.#to < limit) {
      const run = this.#runs.next();
      if (run.done) break;
      this.#add(run.value.spans, run.value.unfinished);
    }
    const part = this.#parts[index];
    return part !== undefined && part.offset < limit ? part : undefined;
  }

  #add(spans: LineSpans, unfinished: Framed["unfinished"]): void {
    const { bytes, base, starts, ends, positions = starts, parts = [], stamps, to } = spans;
    for (const mark of parts)
      this.#parts.push({
        offset: base + positions[mark.record]!,
        stream: stamps?.streams[mark.record] ?? 0,
        mark,
        // A copy, because the next run overwrites the text of a container log.
        text: this.#decode(Buffer.from(bytes.subarray(starts[mark.record], ends[mark.record]))),
        isUnfinished: unfinished?.has(mark.record) ?? false,
      });
    this.#to = to;
  }
}

/** Frames all of a chunk, without touching the arrays of `input`. */
export function* framedRuns(
  input: PipelineInput,
  capacity: number,
  frame: (input: PipelineInput) => PipelineOutput,
): Generator<Framed> {
  let next = { ...input, starts: new Uint32Array(capacity), ends: new Uint32Array(capacity) };
  for (;;) {
    const output = frame(next);
    if (output.spans.to === output.spans.from) return;
    yield output;
    next = { ...next, from: output.spans.to - input.base, position: output.position };
  }
}
