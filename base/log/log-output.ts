import { errorCode } from "../errors.ts";

/** The backlog for a full disk or a stalled reader. Further lines are dropped and counted. */
export const LOG_BACKLOG_BYTES_MAX = 1024 * 1024;
const RETRY_MS = 100;
/** At exit, the process waits up to this many times RETRY_MS for a slow reader. */
const LAST_TRIES_MAX = 50;

interface LogOutputParts {
  /** Like `writeSync`: returns the bytes written, or throws. */
  readonly write: (bytes: Buffer) => number;
  /** Called once the output has recovered, with the number of dropped lines. */
  readonly onDropped: (lines: number) => void;
}

/** The destination of a process's own log. Writes synchronously if it can and buffers otherwise. Never throws. */
export class LogOutput {
  readonly #parts: LogOutputParts;
  readonly #backlog: Buffer[] = [];
  #bytes = 0;
  #dropped = 0;
  #retry: NodeJS.Timeout | undefined;

  constructor(parts: LogOutputParts) {
    this.#parts = parts;
  }

  write(line: string): void {
    if (this.#bytes >= LOG_BACKLOG_BYTES_MAX) this.#dropped += 1;
    else {
      const bytes = Buffer.from(line);
      this.#backlog.push(bytes);
      this.#bytes += bytes.byteLength;
    }
    this.#drain();
  }

  /** Blocks until the backlog is written. Call it at exit, because the last line often gives the reason. */
  flush(): void {
    const never = new Int32Array(new SharedArrayBuffer(4));
    for (let tries = 0; tries < LAST_TRIES_MAX && this.#drain() === "EAGAIN"; tries += 1)
      Atomics.wait(never, 0, 0, RETRY_MS);
  }

  /** Returns the code of the error that interrupted it, if any. */
  #drain(): string | undefined {
    clearTimeout(this.#retry);
    try {
      for (let next = this.#backlog[0]; next !== undefined; next = this.#backlog[0]) {
        const taken = this.#parts.write(next);
        this.#bytes -= taken;
        if (taken < next.byteLength) this.#backlog[0] = next.subarray(taken);
        else this.#backlog.shift();
      }
    } catch (error) {
      if (errorCode(error) !== "EPIPE") this.#retry = setTimeout(() => this.#drain(), RETRY_MS).unref();
      return errorCode(error);
    }
    const dropped = this.#dropped;
    this.#dropped = 0;
    if (dropped > 0) this.#parts.onDropped(dropped);
    return undefined;
  }
}
