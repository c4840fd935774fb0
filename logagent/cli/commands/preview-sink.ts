import { once } from "node:events";
import type { Writable } from "node:stream";
import { printable, printableLines } from "../../../base/text/printable.ts";
import type { Delivery, Sink, TopicStatus } from "../../outputs/output.ts";

const LF = Buffer.from("\n");

export interface PreviewOptions {
  readonly output: Writable;
  /** `output` is a terminal, so control characters are escaped. A pipe gets the exact bytes. */
  readonly isTerminal: boolean;
  /** Receives records that may be incomplete. */
  readonly notes: Writable;
  /** `<path>:<offset>` and a tab before each line. */
  readonly offsets: boolean;
  /** Replaces the text of each record. */
  readonly format?: ((delivery: Delivery, index: number) => Buffer) | undefined;
  /** After this many lines, output stops and `onLimit` is called. */
  readonly linesMax: number;
  readonly onLimit: () => void;
}

/** Prints records for a person to read, and acknowledges them once written. */
export class PreviewSink implements Sink {
  readonly inFlightBytes = 0;
  lines = 0;
  readonly #options: PreviewOptions;
  /** During `showIncomplete()`, the latest record, which is held back. Otherwise undefined. */
  #last: Buffer | undefined;

  constructor(options: PreviewOptions) {
    this.#options = options;
  }

  async deliver(delivery: Delivery, options: { readonly signal: AbortSignal }): Promise<void> {
    options.signal.throwIfAborted();
    const { spans, file } = delivery;
    const { output, isTerminal, offsets, format, linesMax, onLimit } = this.#options;
    const positions = spans.positions ?? spans.starts;
    const parts: Buffer[] = [];
    const path = isTerminal ? printable(file.path) : file.path;
    for (let i = 0; i < spans.count && this.lines < linesMax; i++) {
      const start = spans.starts[i] as number;
      const place = offsets ? `${path}:${spans.base + (positions[i] as number)}\t` : "";
      const text = format?.(delivery, i) ?? spans.bytes.subarray(start, spans.ends[i]);
      const record = Buffer.concat([Buffer.from(place), text, LF]);
      // A record is complete once another follows it.
      const complete = this.#last ?? record;
      if (this.#last !== undefined) this.#last = record;
      if (complete.length === 0) continue;
      parts.push(complete);
      this.lines += 1;
    }
    // Copy, because the reader reuses the chunk as soon as this resolves.
    const bytes = Buffer.concat(parts);
    if (!output.write(isTerminal ? printableLines(bytes.toString()) : bytes))
      await once(output, "drain", { signal: options.signal });
    file.acked(spans.from, spans.to, spans.count);
    if (this.lines >= linesMax) onLimit();
  }

  /** Runs `ship` for the unterminated end of a file. Its last record may be incomplete, so it goes to `notes`. */
  async showIncomplete(ship: () => Promise<void>): Promise<void> {
    this.#last = Buffer.alloc(0);
    await ship();
    this.#options.notes.write(printableLines(this.#last.toString()));
    this.#last = undefined;
  }

  flush(): Promise<void> {
    return Promise.resolve();
  }

  topic(): TopicStatus {
    return { kind: "ready", warnings: [] };
  }

  close(): Promise<void> {
    return Promise.resolve();
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close();
  }
}
