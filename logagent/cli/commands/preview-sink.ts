import { once } from "node:events";
import type { Writable } from "node:stream";
import { printable, printableLines } from "../../../base/text/printable.ts";
import type { Delivery, Sink, TopicStatus } from "../../outputs/port.ts";

const LF = Buffer.from("\n");

export interface PreviewOptions {
  readonly output: Writable;
  /** `output` is a terminal, so control characters are escaped. A pipe gets the exact bytes. */
  readonly isTerminal: boolean;
  /** For records of which more may come. */
  readonly notes: Writable;
  /** `<path>:<offset>` and a tab before each line. */
  readonly offsets: boolean;
  /** Lines after which `onEnough` is called and no more are written. */
  readonly linesMax: number;
  readonly onEnough: () => void;
}

/** Writes lines for a person to read; each counts as acknowledged once it is written. */
export class PreviewSink implements Sink {
  readonly inFlightBytes = 0;
  lines = 0;
  readonly #options: PreviewOptions;
  /** The last record so far of a file whose held end is shown; undefined: none is. */
  #last: Buffer | undefined;

  constructor(options: PreviewOptions) {
    this.#options = options;
  }

  async deliver(delivery: Delivery, options: { readonly signal: AbortSignal }): Promise<void> {
    options.signal.throwIfAborted();
    const { spans, file } = delivery;
    const { output, isTerminal, offsets, linesMax, onEnough } = this.#options;
    const positions = spans.positions ?? spans.starts;
    const parts: Buffer[] = [];
    const path = isTerminal ? printable(file.path) : file.path;
    for (let i = 0; i < spans.count && this.lines < linesMax; i++) {
      const start = spans.starts[i] as number;
      const place = offsets ? `${path}:${spans.base + (positions[i] as number)}\t` : "";
      const record = Buffer.concat([Buffer.from(place), spans.bytes.subarray(start, spans.ends[i]), LF]);
      // One that another one follows is complete.
      const complete = this.#last ?? record;
      if (this.#last !== undefined) this.#last = record;
      if (complete.length === 0) continue;
      parts.push(complete);
      this.lines += 1;
    }
    // Copied: the chunk belongs to the reader again as soon as this resolves.
    const bytes = Buffer.concat(parts);
    if (!output.write(isTerminal ? printableLines(bytes.toString()) : bytes))
      await once(output, "drain", { signal: options.signal });
    file.acked(spans.from, spans.to, spans.count);
    if (this.lines >= linesMax) onEnough();
  }

  /** What comes while `ship` runs is the held end of a file: of its last record more may come, so that it goes to the notes. */
  async showEnd(ship: () => Promise<void>): Promise<void> {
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
